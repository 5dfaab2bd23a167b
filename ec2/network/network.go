// Package network answers the operations of Amazon VPC: VPCs, subnets, security groups and network interfaces, and the default VPC
// that every account has. It never touches a network: it records what is wanted, and the nodes' agents make it so. It reads about
// instances in the state, and package ec2 builds on it, never the other way round.
//
// Each kind of resource has a file of its own here, and one in package fsm; see DESIGN.md.
package network

import (
	"context"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// Service answers the operations of VPC: one method for each. The service of package ec2 embeds it.
type Service struct {
	*base.Core
	endpointServices []endpointService
}

// New is a Service.
func New(core *base.Core) *Service {
	s := &Service{Core: core}
	s.OfferEndpoints([]string{"ec2", "s3"})
	return s
}

// change is Decide of the Core.
func (s *Service) change(ctx context.Context, dry *bool, choose func(*fsm.Draft) error) error {
	return s.Decide(ctx, dry, choose)
}

// owned reads a resource of the caller for a decision.
func owned[K ~string, V any](d *fsm.Draft, c *principal.Caller, t *fsm.Table[K, V], id K) (V, error) {
	x, ok := t.Read(d, id)
	if !ok || t.Owner(&x) != base.Account(c) {
		return x, base.NotFound(string(id))
	}
	return x, nil
}

// requested is like owned for a required ID parameter, which it validates first.
func requested[K ~string, V any](
	d *fsm.Draft, c *principal.Caller, t *fsm.Table[K, V], parameter string, value *string,
) (x V, err error) {
	id, err := base.RequiredID(t.Is.Prefix, parameter, value)
	if err != nil {
		return x, err
	}
	return owned(d, c, t, K(id))
}
