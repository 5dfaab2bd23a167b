package actions

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestEveryRowCanBeRead(t *testing.T) {
	if _, err := build("us-test-1", nil, ServiceRules); err != nil {
		t.Fatal(err)
	}
	for _, s := range Services() {
		if len(Rows(s)) == 0 {
			t.Errorf("%s has no rows", s)
		}
	}
	if Rows("lambda") != nil {
		t.Error("a service without a file has rows")
	}
}

func TestLookupTellsOfEveryRow(t *testing.T) {
	n := New("us-test-1", nil)
	for _, s := range Services() {
		for _, want := range Rows(s) {
			row, ok := Lookup(s, want.Operation)
			if !ok || row.Level != want.Level || row.Operation != want.Operation || row.Service != s {
				t.Errorf("%s %s: %+v, %v", s, want.Operation, row, ok)
			}
			if whole, ok := n.Row(s, want.Operation); !ok || len(whole.Needs) != len(want.Needs) {
				t.Errorf("%s %s: %+v, %v", s, want.Operation, whole, ok)
			}
		}
	}
	for _, x := range [][2]string{{"ec2", "resource"}, {"ec2", "all"}, {"ec2", "let"}, {"ec2", "#"}, {"ec2", ""}, {"ec2", "Describe"}, {"lambda", "Invoke"}, {"s3", "RunInstances"}} {
		if row, ok := Lookup(x[0], x[1]); ok {
			t.Errorf("%v: %+v", x, row)
		}
		if row, ok := n.Row(x[0], x[1]); ok {
			t.Errorf("%v: %+v", x, row)
		}
	}
}

func TestEveryRuleInGoHasARow(t *testing.T) {
	n := New("us-test-1", nil)
	names := slices.Collect(maps.Keys(rules))
	for _, own := range ServiceRules {
		for op := range own.Operations {
			names = append(names, own.Service+" "+op)
		}
	}
	for _, name := range names {
		service, op, _ := strings.Cut(name, " ")
		if row, _ := n.Row(service, op); !row.inGo {
			t.Errorf("the row of %s does not say go", name)
		}
	}
}

func TestAccessLevelsAreSane(t *testing.T) {
	reading := []string{"Describe", "List", "Get", "BatchGet", "Head", "Search", "Lookup", "Select", "Simulate", "Filter", "TestMetricFilter"}
	for _, s := range Services() {
		for _, r := range Rows(s) {
			reads := slices.ContainsFunc(reading, func(p string) bool { return strings.HasPrefix(r.Operation, p) })
			switch r.Operation {
			case "GenerateCredentialReport", "GenerateServiceLastAccessedDetails", "GenerateOrganizationsAccessReport",
				"ReceiveMessage", "DownloadDBLogFilePortion":
				reads = true // AWS counts these as reading
			case "GetWebIdentityToken", "GetDelegatedAccessToken":
				reads = false // and these not
			}
			if reads == r.Mutating() {
				t.Errorf("%s %s is %s", s, r.Operation, r.Level)
			}
			tags := strings.Contains(strings.ToLower(strings.TrimSuffix(r.Operation, "Stage")), "tag") && !reads
			if tags != (r.Level == Tagging) {
				t.Errorf("%s %s is %s", s, r.Operation, r.Level)
			}
			if s != "autoscaling" && s != "dlm" && !strings.HasSuffix(r.Operation, "RetentionPolicy") && r.Level != Permissions && (strings.Contains(r.Operation, "Policy") || strings.Contains(r.Operation, "Boundary")) && !reads && r.Operation != "UpdateAccountPasswordPolicy" && r.Level != Tagging {
				t.Errorf("%s %s is %s", s, r.Operation, r.Level)
			}
		}
	}
}
