package node

import (
	"context"
	"crypto/rand"

	"hive/awsd/api/s3api"
	"hive/awsd/api/s3controlapi"
	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/s3"
	"hive/s3/batch"
)

// batchJobs answers for the jobs of S3 Batch Operations, and runs them while this node leads the control group.
func (n *Node) batchJobs(objects *s3.Service) *batch.Service {
	return batch.New(batch.Config{
		Region: n.cfg.Region, Control: n.control, API: s3controlapi.API().Service, Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
		Assume: n.who.tokens.AsService,
		Do:     n.who.client(s3api.API(), objects.Handlers()).Call,
		May:    n.who.mayAct, Scan: objects.Scan, Leads: n.control.IsLeader,
		Replicate: n.who.initiateReplication(objects), Eligible: objects.Replicates,
	})
}

// initiateReplication returns a function that has a version copied as the replication rules of its bucket say.
func (a *identity) initiateReplication(objects *s3.Service) func(ctx context.Context, c *principal.Caller, bucket, key, version string) error {
	return func(ctx context.Context, c *principal.Caller, bucket, key, version string) error {
		if err := a.mayAct(ctx, c, "s3:InitiateReplication", "arn:aws:s3:::"+bucket+"/"+key); err != nil {
			return err
		}
		return objects.ReplicateVersion(ctx, fsm.BucketName(bucket), key, version)
	}
}
