package access

import (
	"maps"
	"strings"

	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
)

// attachedPolicies find the policies of an account's resource by its ARN, for the prefix of each service's actions. ""
// stands for none.
var attachedPolicies = map[string]func(v *fsm.View, owner fsm.AccountID, arn string) []string{
	"logs": func(v *fsm.View, owner fsm.AccountID, arn string) []string {
		if arn == "*" { // so no policy can keep the account from changing its policies
			return nil
		}
		all := fsm.LogPoliciesOf(v, owner, "")
		if x, ok := fsm.LogGroupByARN(v, owner, arn); ok {
			all = append(all, fsm.LogPoliciesOf(v, owner, x.ID)...)
		}
		return operation.Each(all, func(x fsm.LogPolicy) string { return x.Now(v) })
	},
	"secretsmanager": func(v *fsm.View, owner fsm.AccountID, arn string) []string {
		x, _ := fsm.SecretByARN(v, owner, arn)
		return []string{x.PolicyNow(v)}
	},
	"sns": func(v *fsm.View, owner fsm.AccountID, arn string) []string {
		x, _ := fsm.Topics.Get(v, fsm.TopicKey(owner, arn[strings.LastIndexByte(arn, ':')+1:]))
		return []string{x.PolicyNow(v)}
	},
	"sqs": func(v *fsm.View, owner fsm.AccountID, arn string) []string {
		x, _ := fsm.Queues.Get(v, fsm.QueueKey(owner, arn[strings.LastIndexByte(arn, ':')+1:]))
		return []string{x.PolicyNow(v)}
	},
}

func serviceOf(action string) string {
	service, _, _ := strings.Cut(action, ":")
	return service
}

func hasAttachedPolicy(n protocol.Access) bool { return attachedPolicies[serviceOf(n.Action)] != nil }

// ReadResourcePolicy parses and checks one of these policies. It returns the users and roles that the policy names.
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
			for _, text := range attachedPolicies[serviceOf(n.Action)](v, fsm.AccountID(ask.caller.Account), n.Resource) {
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
		if d := a.deliveryDecision(ask.caller, n, ask.attached[n.Resource]...); d.Effect != policy.Allow {
			named := *ask.caller
			named.ARN = named.Delivery.Name
			return a.denied(&refused{caller: &named, service: ask.service, need: n, all: ask.need, decision: d})
		}
	}
	return nil
}
