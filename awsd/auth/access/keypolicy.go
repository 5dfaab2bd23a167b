package access

import (
	"strings"

	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// ReadKeyPolicy parses and checks the policy of a key. It returns the users and roles that the policy names. Errors:
// *policy.MalformedError.
func ReadKeyPolicy(v *fsm.View, text string) ([]fsm.Trusted, error) {
	doc, err := policy.Parse([]byte(text), policy.Key)
	if err != nil {
		return nil, err
	}
	// Configurations name the service-linked role of Auto Scaling before their first group creates it.
	trusted, unknown := namedPrincipals(v, doc, principal.IsLinkedRole)
	if unknown != "" {
		return nil, &policy.MalformedError{Message: "Policy contains a statement with one or more invalid principals.", Detail: unknown}
	}
	return trusted, nil
}

// keyIn returns the id in the ARN of a KMS key, or "".
func keyIn(arn string) fsm.CustomerKeyID {
	if i := strings.LastIndex(arn, ":key/"); i >= 0 {
		return fsm.CustomerKeyID(arn[i+len(":key/"):])
	}
	return ""
}

// readKeys reads the policies of the KMS keys in a question. A key's policy must allow a request. If it allows the whole account,
// the caller's own policies decide.
func (a *Authorizer) readKeys(ask *question) error {
	return a.group.View(func(v *fsm.View) error {
		for _, n := range ask.need {
			id := keyIn(n.Resource)
			if id == "" || ask.keys[n.Resource] != nil {
				continue
			}
			x, ok := fsm.CustomerKeys.Get(v, id)
			if !ok || x.Account != fsm.AccountID(ask.caller.Account) {
				continue
			}
			text := x.PolicyNow(v)
			if n.Action == actionRetireGrant { // as in AWS, the account can always retire its grants
				text = policy.DefaultForKey(ask.caller.Account)
			}
			doc, err := a.docs.parse(text, policy.Key)
			if err != nil {
				return err
			}
			if ask.keys == nil {
				ask.keys = map[string]*policy.Document{}
			}
			ask.keys[n.Resource] = doc
		}
		return nil
	})
}

// WouldAllow tells whether the caller would have a permission on a resource if that had this policy.
func (a *Authorizer) WouldAllow(v *fsm.View, c *principal.Caller, text string, kind policy.Kind, n protocol.Access) (bool, error) {
	doc, err := a.docs.parse(text, kind)
	if err != nil {
		return false, err
	}
	have, err := a.StandingIn(v, c)
	if err != nil {
		return false, err
	}
	have.Policies.Resource = []*policy.Document{doc}
	return satisfies(policy.Decide(&have.Policies, &policy.Request{
		Action: n.Action, Resource: n.Resource, Caller: c, Now: a.clock(), Context: have.Context(n.Context),
	}), n), nil
}

// DeliveryKeyEffect evaluates a key's policy for the service principal in c.Delivery.
func (a *Authorizer) DeliveryKeyEffect(c *principal.Caller, n protocol.Access) (policy.Effect, error) {
	ask := &question{caller: c, need: []protocol.Access{n}}
	if err := a.readKeys(ask); err != nil || ask.keys == nil {
		return policy.ImplicitDeny, err
	}
	return a.deliveryDecision(c, n, ask.keys[n.Resource]).Effect, nil
}
