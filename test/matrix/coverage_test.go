//go:build matrix

package matrix

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"hive/test/compat"
)

// expectedErrors has the operations that cannot succeed here, each with an error code that only its handler returns.
var expectedErrors = map[string]string{
	// Hive has no organizations.
	"iam DisableOrganizationsRootCredentialsManagement": "OrganizationNotFoundException",
	"iam DisableOrganizationsRootSessions":              "OrganizationNotFoundException",
	"iam EnableOrganizationsRootCredentialsManagement":  "OrganizationNotFoundException",
	"iam EnableOrganizationsRootSessions":               "OrganizationNotFoundException",
	"iam ListOrganizationsFeatures":                     "OrganizationNotFoundException",
	// A scenario cannot encrypt the material. The tests of package kms import it.
	"kms ImportKeyMaterial": "InvalidCiphertextException",
	// A scenario has no endpoint that could get the token. The tests of package sns confirm.
	"sns ConfirmSubscription": "InvalidParameter",
	// These need a running PostgreSQL. The tests of package rds and the long tests call them.
	"rds RebootDBInstance":                "InvalidDBInstanceState",
	"rds StopDBInstance":                  "InvalidDBInstanceState",
	"rds StartDBInstance":                 "InvalidDBInstanceState",
	"rds CreateDBSnapshot":                "InvalidDBInstanceState",
	"rds DescribeDBSnapshotAttributes":    "DBSnapshotNotFound",
	"rds RestoreDBInstanceFromDBSnapshot": "DBSnapshotNotFound",
	"rds DeleteDBSnapshot":                "DBSnapshotNotFound",
	"rds DescribeDBLogFiles":              "DBInstanceNotFound",
	"rds DownloadDBLogFilePortion":        "DBInstanceNotFound",
	"rds RestoreDBInstanceToPointInTime":  "InvalidRestoreFault",
	"rds DeleteDBInstanceAutomatedBackup": "InvalidDBInstanceAutomatedBackupState",
	// Hive has no metadata tables.
	"s3 GetBucketMetadataConfiguration":      "MetadataConfigurationNotFound",
	"s3 GetBucketMetadataTableConfiguration": "MetadataConfigurationNotFound",
	// A cancellation would race with the end of the task, so the scenario cancels a completed one.
	"ec2 CancelExportTask": "IncorrectState",
	"ec2 CancelImportTask": "IncorrectState",
}

// signingNames has the services whose label in the metrics differs from their name in scenarios.
var signingNames = map[string]string{"cloudwatch": "monitoring", "s3control": "s3"}

func answered(t *testing.T) []string {
	t.Helper()
	ops, err := compat.Answered("../../docs/api.md")
	must(t, err)
	return ops
}

func TestEveryOperationHasAScenario(t *testing.T) {
	expected := map[outcome]bool{}
	for _, s := range scenarios(t) {
		for _, step := range s.Steps {
			expected[outcome{step.Service + " " + step.Op, step.Want.Code}] = true
		}
	}
	ops := answered(t)
	for _, op := range ops {
		if !expected[outcome{op, expectedErrors[op]}] {
			t.Errorf("no client reaches %s: add a successful call, `%[1]s {INPUT}`, to a scenario in "+
				"test/matrix/testdata. If it cannot succeed, expect its error there with `!> STATUS CODE`, and put "+
				"the code into expectedErrors in test/matrix/coverage_test.go", op)
		}
	}
	for op := range expectedErrors {
		if expected[outcome{op: op}] || !slices.Contains(ops, op) {
			t.Errorf("%s succeeds in a scenario or has no handler: remove it from expectedErrors", op)
		}
	}
}

// checkCoverage checks both ends for each operation: the client has parsed an answer, and its node has routed a
// request to that handler. The client alone would take the empty answer of another operation for a success.
func checkCoverage(t *testing.T, by *client) {
	metrics, err := by.node.Admin().Read(t.Context(), "/v1/metrics")
	must(t, err)
	ops, reached := answered(t), map[string]int{}
	var missing []string
	for _, op := range ops {
		status := "2xx"
		if expectedErrors[op] != "" {
			status = "4xx"
		}
		service, name, _ := strings.Cut(op, " ")
		series := fmt.Sprintf("hive_api_requests_total{operation=%q,service=%q,status=%q}",
			name, cmp.Or(signingNames[service], service), status)
		switch _, parsed := by.parsed.Load(outcome{op, expectedErrors[op]}); {
		case !parsed:
			missing = append(missing, op)
		case !strings.Contains(string(metrics), series):
			t.Errorf("%s got an answer to %s, but not from its handler: the node has no %s", by.name, op, series)
		default:
			reached[status]++
		}
	}
	if missing != nil {
		t.Errorf("%s did not reach %s: their scenarios have failed or are missing", by.name, strings.Join(missing, ", "))
	}
	t.Logf("%s: of %d operations, %d succeeded and %d returned their expected error",
		by.name, len(ops), reached["2xx"], reached["4xx"])
}
