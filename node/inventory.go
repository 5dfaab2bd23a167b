package node

import (
	"context"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/auth/access"
	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/s3"
)

// inventories returns the worker that delivers the inventories of buckets while this node leads the control group.
func (n *Node) inventories(objects *s3.Service) *s3.Inventories {
	return &s3.Inventories{
		Objects: objects, Leads: n.control.IsLeader, Day: n.lifecycleDay,
		Changed: func() <-chan struct{} {
			return n.control.Changed(fsm.ClusterTable, fsm.BucketConfigs, fsm.BucketPolicies)
		},
		May: func(from, to fsm.BucketName, owner fsm.AccountID, key string) (bool, error) {
			return n.who.authorizer.ServiceMay(access.OnBehalf{
				Service: "s3.amazonaws.com", Action: "s3:PutObject", Resource: to.Resource() + "/" + key, Source: from.Resource(), Account: owner, ACL: "bucket-owner-full-control",
			})
		},
		Put: func(ctx context.Context, by principal.Service, owner fsm.AccountID, in *awss3.PutObjectInput) error {
			c := principal.RootOf(string(owner), n.cfg.Region)
			c.Delivery = &by
			_, err := objects.PutObject(ctx, c, in)
			return err
		},
	}
}
