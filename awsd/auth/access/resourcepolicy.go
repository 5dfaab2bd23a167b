package access

import (
	"strings"

	"hive/awsd/auth/policy"
	"hive/awsd/protocol"
	"hive/fsm"
)

// attachedPolicies find the policy of an account's resource by its ARN, for the prefix of each service's actions. They
// return "" if there is none.
var attachedPolicies = map[string]func(v *fsm.View, owner fsm.AccountID, arn string) string{
	"secretsmanager": func(v *fsm.View, owner fsm.AccountID, arn string) string {
		x, _ := fsm.SecretByARN(v, owner, arn)
		return x.PolicyNow(v)
	},
	"sqs": func(v *fsm.View, owner fsm.AccountID, arn string) string {
		x, _ := fsm.Queues.Get(v, fsm.QueueKey(owner, arn[strings.LastIndexByte(arn, ':')+1:]))
		return x.PolicyNow(v)
	},
}

func serviceOf(action string) string {
	service, _, _ := strings.Cut(action, ":")
	return service
}

func hasAttachedPolicy(n protocol.Access) bool { return attachedPolicies[serviceOf(n.Action)] != nil }

// ReadResourcePolicy parses and checks the policy of a secret or a queue. It returns the users and roles that the policy names.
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

// readAttached reads the policies of the secrets and queues in a question. Such a policy can allow a request instead of the
// caller's own policies, and can deny it.
func (a *Authorizer) readAttached(ask *question) error {
	return a.group.View(func(v *fsm.View) error {
		for _, n := range ask.need {
			if !hasAttachedPolicy(n) || foreign(ask.caller, n.Resource) {
				continue
			}
			text := attachedPolicies[serviceOf(n.Action)](v, fsm.AccountID(ask.caller.Account), n.Resource)
			if text == "" {
				continue
			}
			doc, err := a.docs.parse(text, policy.Attached)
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
