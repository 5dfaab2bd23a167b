package node_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cloudwatchtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3controltypes "github.com/aws/aws-sdk-go-v2/service/s3control/types"
)

func TestAnAlarmDoesNotLendEC2Permissions(t *testing.T) {
	t.Parallel()
	r := startAccess(t)
	put := func(cfg aws.Config) (any, error) {
		return cloudwatch.NewFromConfig(cfg).PutMetricAlarm(t.Context(), &cloudwatch.PutMetricAlarmInput{
			AlarmName: aws.String("a"), Namespace: aws.String("n"), MetricName: aws.String("m"), Statistic: "Sum",
			Period: aws.Int32(60), EvaluationPeriods: aws.Int32(1), Threshold: aws.Float64(1),
			ComparisonOperator: "LessThanThreshold", OKActions: []string{"arn:aws:automate:" + cfg.Region + ":ec2:terminate"},
			Dimensions: []cloudwatchtypes.Dimension{{Name: aws.String("InstanceId"), Value: aws.String("i-1")}},
		})
	}
	alarms := statement("Allow", "cloudwatch:*")
	r.fails("AccessDenied")(put(r.user(alarms)))
	r.fails("AccessDenied")(put(r.except("ec2:TerminateInstances")))
	role := statement("Allow", "iam:CreateServiceLinkedRole", when("StringLike", "iam:AWSServiceName", "events.*"))
	r.fails("ValidationError")(put(r.user(alarms, role))) // it is authorized, and there is no such instance
}

func TestATrustPolicySeesTheSourceOfAService(t *testing.T) {
	t.Parallel()
	r := startAccess(t)
	r.put("data", "k", "x")
	for condition, want := range map[string]s3controltypes.JobStatus{
		when("StringEquals", "aws:SourceAccount", r.account):                 "Complete",
		when("ArnLike", "aws:SourceArn", "arn:aws:s3:*:"+r.account+":job/*"): "Complete",
		when("StringNotEquals", "aws:SourceAccount", r.account):              "Failed",
	} {
		r.ok(r.iam.UpdateAssumeRolePolicy(t.Context(), &iam.UpdateAssumeRolePolicyInput{
			RoleName: aws.String("jobs"), PolicyDocument: policyWith(`{"Effect":"Allow","Action":"sts:AssumeRole",
				"Principal":{"Service":"batchoperations.s3.amazonaws.com"},` + condition + `}`),
		}))
		op := s3controltypes.JobOperation{S3DeleteObjectTagging: &s3controltypes.S3DeleteObjectTaggingOperation{}}
		r.wait(r.create(op, s3controltypes.JobManifestGeneratorFilter{}, nil), want)
	}
}

// bucketPolicy gives the bucket "data" a policy with one statement on its objects.
func (r *accessRig) bucketPolicy(statement string) {
	r.t.Helper()
	text := policyWith(strings.Replace(statement, `"Resource":"*"`, `"Resource":"arn:aws:s3:::data/*"`, 1))
	r.ok(r.s3.PutBucketPolicy(r.t.Context(), &s3.PutBucketPolicyInput{Bucket: aws.String("data"), Policy: text}))
}

func TestAnImportReadsOnlyWhatItsCallerMay(t *testing.T) {
	t.Parallel()
	r, ctx := startAccess(t), t.Context()
	r.ok(r.s3.PutObject(ctx, &s3.PutObjectInput{
		Bucket: aws.String("data"), Key: aws.String("k"), Body: strings.NewReader("disk"),
		ServerSideEncryption: "aws:kms", SSEKMSKeyId: r.key, Tagging: aws.String("a=b"),
	}))
	try := func(cfg aws.Config) (any, error) {
		return ec2.NewFromConfig(cfg).ImportSnapshot(ctx, &ec2.ImportSnapshotInput{
			DryRun:        aws.Bool(true),
			DiskContainer: &ec2types.SnapshotDiskContainer{Format: aws.String("RAW"), Url: aws.String("s3://data/k")},
		})
	}
	admin := r.user(statement("Allow", "*"))
	r.fails("DryRunOperation")(try(admin))
	r.fails("InvalidParameter")(try(r.except("kms:Decrypt")))
	r.fails("UnauthorizedOperation")(try(r.except("s3:*", when("StringEquals", "s3:ExistingObjectTag/a", "b"))))
	r.bucketPolicy(statement("Deny", "s3:GetObject", `"Principal":"*"`))
	r.fails("UnauthorizedOperation")(try(admin))
}

func TestAFlowLogNeedsTheConsentOfItsBucket(t *testing.T) {
	t.Parallel()
	r, ctx := startAccess(t), t.Context()
	vpc, err := ec2.NewFromConfig(r.root).CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16")})
	r.ok(vpc, err)
	try := func(cfg aws.Config) (any, error) {
		return ec2.NewFromConfig(cfg).CreateFlowLogs(ctx, &ec2.CreateFlowLogsInput{
			ResourceType: "VPC", ResourceIds: []string{*vpc.Vpc.VpcId}, TrafficType: "ALL", DryRun: aws.Bool(true),
			LogDestinationType: "s3", LogDestination: aws.String("arn:aws:s3:::data"),
		})
	}
	r.fails("DryRunOperation")(try(r.user(statement("Allow", "*"))))
	r.fails("UnauthorizedOperation")(try(r.except("logs:*")))
	r.fails("UnauthorizedOperation")(try(r.except("s3:*")))
	r.bucketPolicy(statement("Allow", "s3:PutObject", `"Principal":{"Service":"delivery.logs.amazonaws.com"}`,
		when("StringEquals", "aws:SourceAccount", r.account)))
	r.fails("DryRunOperation")(try(r.except("s3:*")))
}
