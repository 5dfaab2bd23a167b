package access

import (
	"strings"

	"hive/awsd/auth/policy"
	"hive/fsm"
)

const secretActions = "secretsmanager:"

// ReadResourcePolicy parses and checks the policy of a secret. It returns the users and roles that the policy names.
// Errors: *policy.MalformedError.
func ReadResourcePolicy(v *fsm.View, text string) (*policy.Document, []fsm.Trusted, error) {
	doc, err := policy.Parse([]byte(text), policy.Attached)
	if err != nil {
		return nil, nil, err
	}
	trusted, unknown := NamedPrincipals(v, doc)
	if unknown != "" {
		return nil, nil, &policy.MalformedError{
			Message: "This resource policy contains an unsupported principal.", Detail: unknown,
		}
	}
	return doc, trusted, nil
}

// readAttached reads the policies of the secrets in a question. Such a policy can allow a request instead of the
// caller's own policies, and can deny it.
func (a *Authorizer) readAttached(ask *question) error {
	return a.group.View(func(v *fsm.View) error {
		for _, n := range ask.need {
			if !strings.HasPrefix(n.Action, secretActions) {
				continue
			}
			x, ok := fsm.SecretByARN(v, fsm.AccountID(ask.caller.Account), n.Resource)
			if !ok || x.Policy == "" {
				continue
			}
			doc, err := a.docs.parse(x.PolicyNow(v), policy.Attached)
			if err != nil {
				return err
			}
			if ask.attached == nil {
				ask.attached = map[string]*policy.Document{}
			}
			ask.attached[n.Resource] = doc
		}
		return nil
	})
}
