package actions

import (
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// Rules has the code that a service adds to its rows. It is in the service's package, with the records that it reads.
type Rules struct {
	Service    string            // signing name
	Operations map[string]Rule   // those whose row says "go"
	Finders    map[string]Finder // by type of resource
	// ByARN returns the resource that the Tagging API names, if the type in its ARN is not enough for that. It may be nil.
	ByARN func(r *Request, arn string) Target
	// ByName returns the resource that another service's request names. It may be nil.
	ByName func(r *Request, name string) Target
}

// ruleFor returns the rule of a row that says "go", or the zero value.
func (n *Needs) ruleFor(row *Row) Rule {
	if own := n.own[row.Service]; own != nil {
		return own.Operations[row.Operation]
	}
	return rules[row.Service+" "+row.Operation]
}

func (r *Request) byName(service, name string) Target {
	if own := r.needs.own[service]; own != nil && own.ByName != nil {
		return own.ByName(r, name)
	}
	return Everything
}

// In returns what a rule needs for an action in a view that the caller has opened.
func (n *Needs) In(v *fsm.View, c *principal.Caller, action string, run func(*Request)) []protocol.Access {
	r := &Request{env: &env{needs: n, View: v, Caller: c}, Action: action}
	run(r)
	return r.out
}

// Kind returns a service's type of resource.
func (r *Request) Kind(service, name string) *Kind { return r.needs.kind(service, name) }

// Region returns the cluster's region.
func (r *Request) Region() string { return r.needs.region }

// Named returns the resource with a name or an id, and its record. "" stands for all of the type.
func (r *Request) Named(k *Kind, name string) Target { return k.named(r.env, name) }

// Exactly returns the resource with an ARN, and its record.
func (r *Request) Exactly(k *Kind, arn string) Target { return k.exactly(r.env, arn) }
