package iam

import (
	"context"
	"strings"

	"hive/awsd/api/ec2api"
	"hive/awsd/api/iamapi"
	"hive/awsd/api/kmsapi"
	"hive/awsd/api/s3api"
	"hive/awsd/api/stsapi"
	"hive/awsd/auth/access"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
)

// Asked is an Authorizer that is asked for the service whose permissions are needed: that of the first action but for
// iam:PassRole and its like, which operations of other services need beside their own.
type Asked struct{ *access.Authorizer }

// Authorize is the Authorizer's.
func (a Asked) Authorize(ctx context.Context, c *principal.Caller, need []protocol.Access) error {
	service := iamapi.API().Service
	for _, n := range need {
		switch prefix, _, _ := strings.Cut(n.Action, ":"); prefix {
		case "s3":
			service = s3api.API().Service
		case "ec2":
			service = ec2api.API().Service
		case "kms":
			service = kmsapi.API().Service
		case "sts":
			service = stsapi.API().Service
		}
	}
	return a.Authorizer.Authorize(ctx, service, c, need)
}
