package access

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	"hive/awsd/auth/policy"
	"hive/awsd/protocol"
	"hive/fsm"
)

// byEndpoint finds the VPC endpoint by which a request has come and records it in the caller. It refuses what the endpoint's policy does
// not permit.
func (a *Authorizer) byEndpoint(ctx context.Context, ask *question) error {
	c := ask.caller
	from, err := netip.ParseAddr(c.SourceIP)
	if c.VPC == "" || err != nil || fsm.AccountID(c.Account).Managed() { // a tenant's policy must not stop backups
		return nil
	}
	var endpoint fsm.Endpoint
	err = a.group.View(func(v *fsm.View) error {
		vpc := fsm.VPCID(c.VPC[strings.LastIndexByte(c.VPC, '/')+1:])
		if endpoint = endpointAt(v, vpc, c.DialedIP); endpoint.Service != ask.service.Name {
			endpoint, _ = fsm.EndpointFor(v, vpc, from, ask.service.Name)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("read VPC endpoints: %w", err)
	}
	if c.Endpoint = string(endpoint.ID); endpoint.Policy == "" {
		return nil
	}
	doc, err := a.docs.parse(endpoint.Policy, policy.Endpoint)
	if err != nil {
		return err
	}
	need, err := a.endpointNeeds(ctx, ask, doc)
	if err != nil {
		return err
	}
	for _, n := range need {
		decision := doc.Permit(&policy.Request{Action: n.Action, Resource: n.Resource, Caller: c, Now: a.clock(), Context: n.Context})
		if satisfies(decision, n) {
			continue
		}
		if c.Anonymous {
			return stranger()
		}
		return a.denied(&refused{caller: c, service: ask.service, need: n, all: ask.need, decision: decision})
	}
	return nil
}

// endpointAt returns the interface endpoint that has an address, or the zero value.
func endpointAt(v *fsm.View, vpc fsm.VPCID, address string) (out fsm.Endpoint) {
	if address == fsm.APIAddress || address == fsm.SixAPIAddress {
		return out
	}
	for subnet := range fsm.Subnets.KeysBy(v, fsm.ByVPC, string(vpc)) {
		if id, ok := fsm.AddressTaken(v, subnet, address); ok {
			n, _ := fsm.Interfaces.Get(v, id)
			out, _ = fsm.Endpoints.Get(v, fsm.EndpointID(n.Manager))
			break
		}
	}
	return out
}

// endpointNeeds returns what an endpoint's policy must permit, with the tags of the caller and of objects.
func (a *Authorizer) endpointNeeds(ctx context.Context, ask *question, doc *policy.Document) ([]protocol.Access, error) {
	have, err := a.Standing(ask.caller)
	if err != nil {
		return nil, err
	}
	endpoint := policy.Policies{Resource: []*policy.Document{doc}}
	var need []protocol.Access
	for _, n := range ask.need {
		n.Context = have.Context(n.Context)
		if n.ObjectTags && endpoint.AskForObjectTags() {
			if n.Context, err = a.withObjectTags(ctx, n.Resource, n.Context); err != nil {
				return nil, err
			}
		}
		if point := ask.pointOf(&n); point != nil { // the endpoint must permit both
			n.Context = withPoint(point, n.Context)
			need = append(need, n, behind(point, n))
		} else {
			need = append(need, n)
		}
	}
	return need, nil
}
