package awspolicy

import "testing"

func TestDamagedDataOfAWSPoliciesIsRefused(t *testing.T) {
	for _, data := range []string{"{", `{"Name":"x","Document":{]}`, "\n"} {
		if _, err := readManaged([]byte(data)); err == nil {
			t.Errorf("%q is read", data)
		}
	}
}
