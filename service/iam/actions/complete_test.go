package actions_test

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/api/autoscalingapi"
	"hive/awsd/api/cloudtrailapi"
	"hive/awsd/api/dlmapi"
	"hive/awsd/api/ebsapi"
	"hive/awsd/api/ec2api"
	"hive/awsd/api/elbapi"
	"hive/awsd/api/iamapi"
	"hive/awsd/api/instanceconnectapi"
	"hive/awsd/api/kmsapi"
	"hive/awsd/api/rbinapi"
	"hive/awsd/api/route53api"
	"hive/awsd/api/s3api"
	"hive/awsd/api/s3controlapi"
	"hive/awsd/api/ssmapi"
	"hive/awsd/api/stsapi"
	"hive/awsd/api/taggingapi"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/ec2"
	"hive/fsm"
	"hive/s3"
	"hive/service/autoscaling"
	"hive/service/cloudtrail"
	"hive/service/dlm"
	"hive/service/ebsdirect"
	"hive/service/elb"
	"hive/service/iam"
	"hive/service/iam/actions"
	"hive/service/instanceconnect"
	"hive/service/kms"
	"hive/service/rbin"
	"hive/service/route53"
	"hive/service/ssm"
	"hive/service/sts"
)

// models returns all services with their handlers.
func models() map[string]struct {
	api      *protocol.API
	handlers protocol.Handlers
} {
	type model = struct {
		api      *protocol.API
		handlers protocol.Handlers
	}
	return map[string]model{
		"ec2":                  {ec2api.Every(), ec2api.Bind(&ec2.Service{})},
		"ebs":                  {ebsapi.Every(), ebsapi.Bind(&ebsdirect.Service{})},
		"s3":                   {s3api.Every(), s3api.Bind(&s3.Service{})},
		"iam":                  {iamapi.Every(), iamapi.Bind(&iam.Service{})},
		"sts":                  {stsapi.Every(), stsapi.Bind(&sts.Service{})},
		"tagging":              {taggingapi.Every(), taggingapi.Bind(&ec2.Tagging{})},
		"route53":              {route53api.Every(), route53api.Bind(&route53.Service{})},
		"ssm":                  {ssmapi.Every(), ssmapi.Bind(&ssm.Service{})},
		"kms":                  {kmsapi.Every(), kmsapi.Bind(&kms.Service{})},
		"autoscaling":          {autoscalingapi.Every(), autoscalingapi.Bind(&autoscaling.Service{})},
		"dlm":                  {dlmapi.Every(), dlmapi.Bind(&dlm.Service{})},
		"rbin":                 {rbinapi.Every(), rbinapi.Bind(&rbin.Service{})},
		"ec2-instance-connect": {instanceconnectapi.Every(), instanceconnectapi.Bind(&instanceconnect.Service{})},
		"cloudtrail":           {cloudtrailapi.Every(), cloudtrailapi.Bind(&cloudtrail.Trail{})},
		"elasticloadbalancing": {elbapi.Every(), elbapi.Bind(&elb.Service{})},
	}
}

func TestEveryOperationThatIsAnsweredHasARow(t *testing.T) {
	seen := 0
	for service, m := range models() {
		if m.api.Service.Name != service {
			t.Errorf("%s signs as %s", service, m.api.Service.Name)
		}
		for op := range m.handlers {
			seen++
			if _, ok := actions.Lookup(service, op); !ok {
				t.Errorf("%s %s has a handler and no row", service, op)
			}
		}
	}
	if seen < 140 {
		t.Errorf("%d operations are bound", seen)
	}
}

func TestEveryOperationOfTheSmallModelsHasARow(t *testing.T) {
	for _, service := range []string{"iam", "sts", "s3", "ebs"} {
		ops, err := models()[service].api.Operations()
		if err != nil {
			t.Fatal(err)
		}
		for _, op := range ops {
			if _, ok := actions.Lookup(service, op.Name); !ok {
				t.Errorf("%s %s has no row", service, op.Name)
			}
		}
	}
}

func TestEveryRowFitsItsOperationsInput(t *testing.T) {
	for service, m := range models() {
		var names []string
		for _, row := range actions.Rows(service) {
			names = append(names, row.Operation)
			op := m.api.Operation(row.Operation)
			if op == nil && service == "s3" {
				op = s3controlapi.Every().Operation(strings.Replace(row.Operation, "AccountPublic", "Public", 1)) // see ControlRow
			}
			if op == nil {
				t.Errorf("%s has no operation %s", service, row.Operation)
				continue
			}
			if err := actions.Compile(service, row.Operation, op.InputType()); err != nil {
				t.Errorf("%s: %v", service, err)
			}
		}
		slices.Sort(names)
		if len(slices.Compact(names)) != len(actions.Rows(service)) {
			t.Errorf("%s: an operation has two rows", service)
		}
	}
}

func TestEveryAnsweredOperationOfS3NamesItsBucket(t *testing.T) {
	access := actions.New("us-test-1", noState).Access("s3")
	caller := &principal.Caller{Account: "123456789012", ARN: "arn:aws:iam::123456789012:user/x", UserName: "x"}
	m := models()["s3"]
	for name := range m.handlers {
		in := reflect.New(m.api.Operation(name).InputType())
		for field, value := range map[string]string{"Bucket": "bucket", "Key": "key", "CopySource": "from/there"} {
			if f := in.Elem().FieldByName(field); f.IsValid() {
				f.Set(reflect.ValueOf(&value))
			}
		}
		if del, ok := in.Interface().(*sdk.DeleteObjectsInput); ok {
			del.Delete = &types.Delete{Objects: []types.ObjectIdentifier{{Key: del.Bucket}}}
		}
		need := access(caller, name, in.Interface())
		last := need[len(need)-1]
		if last.Action == "iam:PassRole" { // also needed for the role of a replication
			last = need[0]
		}
		if name != "ListBuckets" && !strings.HasPrefix(last.Resource, "arn:aws:s3:::bucket") || !strings.HasPrefix(last.Action, "s3:") {
			t.Errorf("%s needs %v", name, need)
		}
	}
}

// TestAnUnreadableResourceIsLikeAMissingOne: the handler and the Authorizer read again, and say why they cannot.
func TestAnUnreadableResourceIsLikeAMissingOne(t *testing.T) {
	get := actions.New("us-test-1", noState).Of("iam", "GetUser")
	name := "bob"
	need := get(&principal.Caller{Account: "123456789012"}, &awsiam.GetUserInput{UserName: &name})
	if len(need) != 1 || need[0].Resource != "arn:aws:iam::123456789012:user/bob" {
		t.Errorf("%v", need)
	}
}

func noState(func(*fsm.View) error) error { return errors.New("no state") }
