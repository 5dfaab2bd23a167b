package access

import (
	"maps"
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
	trusted, unknown := NamedPrincipals(v, doc)
	if unknown != "" {
		return nil, &policy.MalformedError{Message: "Policy contains a statement with one or more invalid principals.", Detail: unknown}
	}
	return trusted, nil
}

// readKeys reads the policies of the KMS keys in a question. A key's policy must allow a request. If it allows the whole account,
// the caller's own policies decide.
func (a *Authorizer) readKeys(ask *question) error {
	return a.group.View(func(v *fsm.View) error {
		for _, n := range ask.need {
			i := strings.LastIndex(n.Resource, ":key/")
			if i < 0 || ask.keys[n.Resource] != nil {
				continue
			}
			x, ok := fsm.CustomerKeys.Get(v, fsm.CustomerKeyID(n.Resource[i+len(":key/"):]))
			if !ok || x.Account != fsm.AccountID(ask.caller.Account) {
				continue
			}
			doc, err := a.docs.parse(x.PolicyNow(v), policy.Key)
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

// KeyPolicyAllows tells whether the caller would have a permission on a key if the key had this policy.
func (a *Authorizer) KeyPolicyAllows(v *fsm.View, c *principal.Caller, text string, n protocol.Access) (bool, error) {
	doc, err := a.docs.parse(text, policy.Key)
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
	keys := c.Delivery.Keys()
	maps.Copy(keys, n.Context)
	all := policy.Policies{Resource: []*policy.Document{ask.keys[n.Resource]}, ResourceAccount: c.Account}
	return policy.Decide(&all, &policy.Request{
		Action: n.Action, Resource: n.Resource, Caller: &principal.Caller{Secure: true, Region: c.Region},
		Service: c.Delivery.Name, Now: a.clock(), Context: keys,
	}).Effect, nil
}
