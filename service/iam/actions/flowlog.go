package actions

import (
	pathpkg "path"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
)

func createFlowLogs(r *Request, in *sdk.CreateFlowLogsInput) {
	r.Need(r.AnyEC2("vpc-flow-log"), tagsFor("vpc-flow-log", in.TagSpecifications))
	for _, id := range in.ResourceIds {
		r.Need(r.byID(id))
	}
	for _, arn := range Given(in.DeliverLogsPermissionArn) {
		r.NeedPassRole(arn, "vpc-flow-logs.amazonaws.com")
	}
	if to, ok := strings.CutPrefix(aws.ToString(in.LogDestination), bucketPrefix); ok {
		r.needLogDelivery(to, aws.ToBool(ValueOf(in.DestinationOptions).HiveCompatiblePartitions))
	}
	r.needTagging(in.TagSpecifications)
}

// needLogDelivery adds what the delivery of flow logs to BUCKET/FOLDER needs: the bucket's policy admits the service,
// or the caller could change it. Source: "Amazon S3 bucket permissions for flow logs" in the VPC user guide.
func (r *Request) needLogDelivery(to string, partitioned bool) {
	r.NeedAction("logs:CreateLogDelivery", Everything)
	name, folder, _ := strings.Cut(to, "/")
	account := either(partitioned, "aws-account-id=", "") + r.Caller.Account
	objects := pathpkg.Join(strings.Trim(folder, "/"), "AWSLogs", account, "*")
	if admits := r.needs.AdmitsFlowLogs; r.View != nil && admits != nil && admits(r.View, r.Account(), name, objects) {
		return
	}
	bucket := r.needs.kind("s3", "bucket").named(r.env, name)
	r.NeedAction("s3:GetBucketPolicy", bucket)
	r.NeedAction("s3:PutBucketPolicy", bucket)
}
