package access

import (
	"maps"
	"slices"
	"strings"

	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

func moduleOf(n protocol.Access) *fsm.Module {
	service, _, _ := strings.Cut(n.Action, ":")
	return fsm.ModuleOf(service)
}

func hasAttachedPolicy(n protocol.Access) bool {
	m := moduleOf(n)
	return m != nil && m.Policies != nil
}

// attachedTo returns the resource policies that count for a request of a user or a role. Those for services can only deny
// it.
func (ask *question) attachedTo(n protocol.Access, have policy.Policies, request *policy.Request) []*policy.Document {
	have.Resource = ask.attached[n.Resource]
	if m := moduleOf(n); have.Resource != nil && m != nil && m.DeliveryActions != nil &&
		policy.Decide(&have, request).Effect != policy.ExplicitDeny {
		return nil
	}
	return have.Resource
}

// ReadResourcePolicy parses and checks a policy for fsm.Module.Policies. It returns the users and roles that the policy names.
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

// readAttached reads the policies of the resources in a question. Such a policy can allow a request instead of the
// caller's own policies, and can deny it.
func (a *Authorizer) readAttached(ask *question) error {
	return a.group.View(func(v *fsm.View) error {
		for _, n := range ask.need {
			if !hasAttachedPolicy(n) || foreign(ask.caller, n.Resource) {
				continue
			}
			var docs []*policy.Document
			for _, text := range moduleOf(n).Policies(v, fsm.AccountID(ask.caller.Account), n.Resource) {
				if text == "" {
					continue
				}
				doc, err := a.docs.parse(text, policy.Attached)
				if err != nil {
					return err
				}
				if ask.attached == nil {
					ask.attached = map[string][]*policy.Document{}
				}
				docs = append(docs, doc)
				ask.attached[n.Resource] = docs
			}
		}
		return nil
	})
}

// deliveryDecision evaluates the policy of an account's resource for the service principal in c.Delivery.
func (a *Authorizer) deliveryDecision(c *principal.Caller, n protocol.Access, docs ...*policy.Document) policy.Decision {
	keys := c.Delivery.Keys()
	maps.Copy(keys, n.Context)
	return policy.Decide(&policy.Policies{Resource: docs, ResourceAccount: c.Account}, &policy.Request{
		Action: n.Action, Resource: n.Resource, Caller: &principal.Caller{Secure: true, Region: c.Region},
		Service: c.Delivery.Name, Now: a.clock(), Context: keys,
	})
}

// admitDelivery refuses a service's message unless the policy of the queue or topic allows it.
func (a *Authorizer) admitDelivery(ask *question) error {
	for _, n := range ask.need {
		docs := ask.attached[n.Resource]
		if m := moduleOf(n); m != nil && m.DeliveryActions != nil && !slices.Contains(m.DeliveryActions, n.Action) {
			docs = nil
		}
		if d := a.deliveryDecision(ask.caller, n, docs...); d.Effect != policy.Allow {
			named := *ask.caller
			named.ARN = named.Delivery.Name
			return a.denied(&refused{caller: &named, service: ask.service, need: n, all: ask.need, decision: d})
		}
	}
	return nil
}
