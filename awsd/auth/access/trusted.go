package access

import (
	"strings"

	"hive/awsd/auth/policy"
	"hive/fsm"
)

// NamedPrincipals returns the users and roles that a policy names, if their account is in this cluster. unknown is the first one
// that does not exist in its account.
func NamedPrincipals(v *fsm.View, doc *policy.Document) (out []fsm.Trusted, unknown string) {
	for _, p := range doc.Principals() {
		parts := strings.SplitN(p.Value, ":", 6)
		if p.Kind != "AWS" || len(parts) < 6 || parts[2] != "iam" || parts[5] == "root" {
			continue
		}
		if _, here := fsm.AccountOf(v, fsm.AccountID(parts[4])); !here {
			continue
		}
		e, ok := fsm.EntityByARN(v, p.Value)
		if !ok {
			return nil, p.Value
		}
		out = append(out, fsm.Trusted{ARN: p.Value, ID: e.ID})
	}
	return out, ""
}
