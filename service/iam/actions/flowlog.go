package actions

import (
	pathpkg "path"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
)

func createFlowLogs(r *request, in *sdk.CreateFlowLogsInput) {
	r.need(r.any("vpc-flow-log"), tagsFor("vpc-flow-log", in.TagSpecifications))
	for _, id := range in.ResourceIds {
		r.need(r.byID(id))
	}
	for _, arn := range given(in.DeliverLogsPermissionArn) {
		r.needPassRole(arn, "vpc-flow-logs.amazonaws.com")
	}
	if to, ok := strings.CutPrefix(aws.ToString(in.LogDestination), bucketPrefix); ok {
		r.needLogDelivery(to, aws.ToBool(valueOf(in.DestinationOptions).HiveCompatiblePartitions))
	}
	r.needTagging(in.TagSpecifications)
}

// needLogDelivery adds what the delivery of flow logs to BUCKET/FOLDER needs: the bucket's policy admits the service,
// or the caller could change it. Source: "Amazon S3 bucket permissions for flow logs" in the VPC user guide.
func (r *request) needLogDelivery(to string, partitioned bool) {
	r.needAction("logs:CreateLogDelivery", everything)
	name, folder, _ := strings.Cut(to, "/")
	account := either(partitioned, "aws-account-id=", "") + r.caller.Account
	objects := pathpkg.Join(strings.Trim(folder, "/"), "AWSLogs", account, "*")
	if admits := r.needs.AdmitsFlowLogs; r.view != nil && admits != nil && admits(r.view, r.account(), name, objects) {
		return
	}
	bucket := r.needs.kind("s3", "bucket").named(r.env, name)
	r.needAction("s3:GetBucketPolicy", bucket)
	r.needAction("s3:PutBucketPolicy", bucket)
}
