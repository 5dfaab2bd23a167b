package compat

import (
	"testing"

	"hive/awsd/api/iamapi"
	"hive/awsd/api/stsapi"
	"hive/awsd/protocol"
	"hive/service/iam"
	"hive/service/sts"
)

const outside = "an account of Hive is in no organization"

// elsewhere lists the cases that no scenario can show, with the reason.
var elsewhere = map[string]string{
	"iam ListOrganizationsFeatures succeed":                     outside,
	"iam EnableOrganizationsRootCredentialsManagement succeed":  outside,
	"iam DisableOrganizationsRootCredentialsManagement succeed": outside,
	"iam EnableOrganizationsRootSessions succeed":               outside,
	"iam DisableOrganizationsRootSessions succeed":              outside,

	"sts AssumeRoleWithSAML succeed":         "a response is signed XML: iam's tests have a provider that makes it",
	"sts DecodeAuthorizationMessage succeed": "messages are EC2's: the whole-system tests decode one",
}

// TestEveryOperationHasScenarios checks that each operation with a handler has a scenario for its success and one for
// its refusal.
func TestEveryOperationHasScenarios(t *testing.T) {
	all := scenarios(t)
	if len(all) < 300 {
		t.Errorf("%d scenarios, want at least 300", len(all))
	}
	succeeds, refused := map[string]bool{}, map[string]bool{}
	for _, s := range all {
		for _, step := range s.Steps {
			if name := step.Service + " " + step.Op; step.Want.Status == 0 {
				succeeds[name] = true
			} else {
				refused[name] = true
			}
		}
	}
	for service, handlers := range map[string]protocol.Handlers{"iam": iamapi.Bind(&iam.Service{}), "sts": stsapi.Bind(&sts.Service{})} {
		for op := range handlers {
			name := service + " " + op
			for what, shown := range map[string]bool{name + " succeed": succeeds[name], name + " refused": refused[name]} {
				if reason := elsewhere[what]; shown == (reason != "") {
					t.Errorf("scenarios show %s: %v; reason why they do not: %q", what, shown, reason)
				}
			}
		}
	}
}
