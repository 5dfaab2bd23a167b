package node

import (
	"context"
	"errors"

	"hive/awsd/api/ec2api"
	"hive/awsd/auth/principal"
	"hive/ec2"
	"hive/fsm"
)

// assumeLinkedRole returns a session of a service-linked role. It creates the default role if that is missing: an
// older release may have stored the resource, or the role was deleted.
func (n *Node) assumeLinkedRole(ctx context.Context, by principal.Service, role, name string) (*principal.Caller, error) {
	if role == principal.LinkedRoleARN(by.SourceAccount, by.Name) {
		if err := n.who.users.EnsureLinkedRole(ctx, fsm.AccountID(by.SourceAccount), by.Name); err != nil {
			return nil, err
		}
	}
	return n.who.tokens.AsService(ctx, by, role, name)
}

// permittedEC2 returns the operations of EC2 if the caller may do one of them, as the front door decides for a request.
func (n *Node) permittedEC2(ctx context.Context, c *principal.Caller, operation string, in any) (*ec2.Service, error) {
	compute := n.compute.Load()
	if compute == nil {
		return nil, errors.New("the services of this node do not run yet")
	}
	return compute, n.who.authorizer.Authorize(ctx, ec2api.API().Service, c, n.who.needs.Of("ec2", operation)(c, in))
}

// allowed calls an operation of EC2 if the caller may do that.
func allowed[I, O any](
	ctx context.Context, n *Node, c *principal.Caller, in I, operation string,
	call func(*ec2.Service, context.Context, *principal.Caller, I) (O, error),
) error {
	compute, err := n.permittedEC2(ctx, c, operation, in)
	if err == nil {
		_, err = call(compute, ctx, c, in)
	}
	return err
}
