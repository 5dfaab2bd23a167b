package node

import (
	"context"
	"crypto/rand"

	"hive/awsd/api/s3api"
	"hive/awsd/api/s3controlapi"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/s3"
	"hive/s3/batch"
	"hive/service/iam/actions"
)

// batchJobs answers for the jobs of S3 Batch Operations, and runs them while this node leads the control group.
func (n *Node) batchJobs(objects *s3.Service) *batch.Service {
	return batch.New(batch.Config{
		Region: n.cfg.Region, Control: n.control, API: s3controlapi.API().Service, Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
		Assume: n.who.tokens.AsService,
		Do:     n.asCaller(objects), May: n.mayAct, Scan: objects.Scan, Leads: n.control.IsLeader,
		Replicate: n.initiateReplication(objects), Eligible: objects.Replicates,
	})
}

// asCaller returns a function that calls an operation of S3 if the caller may do that, as the front door does for a request.
func (n *Node) asCaller(objects *s3.Service) func(ctx context.Context, c *principal.Caller, operation string, in any) (any, error) {
	service, handlers, needs := s3api.API().Service, objects.Handlers(), actions.New(n.cfg.Region, n.control.View).Access("s3")
	return func(ctx context.Context, c *principal.Caller, operation string, in any) (any, error) {
		caller := *c // the authorizer writes to it
		if err := n.who.authorizer.Authorize(ctx, service, &caller, needs(&caller, operation, in)); err != nil {
			return nil, err
		}
		return handlers[operation](ctx, &caller, in)
	}
}

// initiateReplication returns a function that has a version copied as the replication rules of its bucket say.
func (n *Node) initiateReplication(objects *s3.Service) func(ctx context.Context, c *principal.Caller, bucket, key, version string) error {
	return func(ctx context.Context, c *principal.Caller, bucket, key, version string) error {
		if err := n.mayAct(ctx, c, "s3:InitiateReplication", "arn:aws:s3:::"+bucket+"/"+key); err != nil {
			return err
		}
		return objects.ReplicateVersion(ctx, fsm.BucketName(bucket), key, version)
	}
}

// mayAct returns an error if a caller may not do an action on a resource. A denial has the wording of S3.
func (n *Node) mayAct(ctx context.Context, c *principal.Caller, action, resource string) error {
	caller := *c
	return n.who.authorizer.Authorize(ctx, s3api.API().Service, &caller, []protocol.Access{{Action: action, Resource: resource}})
}
