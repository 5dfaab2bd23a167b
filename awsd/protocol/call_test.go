package protocol_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	awsec2 "github.com/aws/aws-sdk-go-v2/service/ec2"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/api/ec2api"
	"hive/awsd/api/s3api"
)

func TestACallHasTheMembersOfTheSDKWhereverTheyTravel(t *testing.T) {
	api := s3api.API()
	op := api.Operation("PutObjectRetention")
	in, err := api.ReadCall(op, []byte(`{"Bucket":"b","Key":"k","VersionId":"3","BypassGovernanceRetention":true,
		"Retention":{"Mode":"GOVERNANCE","RetainUntilDate":"2027-01-02T03:04:05Z"}}`))
	if err != nil {
		t.Fatal(err)
	}
	got, ok := in.(*awss3.PutObjectRetentionInput)
	if !ok || *got.Bucket != "b" || *got.Key != "k" || *got.VersionId != "3" || !*got.BypassGovernanceRetention ||
		!got.Retention.RetainUntilDate.Equal(time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)) {
		t.Errorf("the input is %+v", in)
	}
}

func TestACallWithAWrongMemberIsRefused(t *testing.T) {
	api := ec2api.API()
	for doc, want := range map[string]string{
		`{"VpcIDs":["vpc-1"]}`: `no member "VpcIDs"`,
		`{"VpcIds":"vpc-1"}`:   "must be an array",
		`{"VpcIds":`:           "not JSON",
		`[]`:                   "must be an object",
	} {
		if _, err := api.ReadCall(api.Operation("DescribeVpcs"), []byte(doc)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", doc, err, want)
		}
	}
	if _, err := s3api.API().ReadCall(s3api.API().Operation("HeadObject"), []byte(`{"Bucket":"b","Key":""}`)); err == nil {
		t.Error("an empty key is taken")
	}
	if err := s3api.API().Callable(s3api.API().Operation("GetObject")); err == nil {
		t.Error("a stream is taken")
	}
}

// What a call answers can be read by the names of the SDK's own struct.
func TestTheAnswerOfACallHasEveryMember(t *testing.T) {
	api := ec2api.API()
	op := api.Operation("DescribeInstances")
	out := &awsec2.DescribeInstancesOutput{}
	(&filler{nesting: map[reflect.Type]int{}, skip: map[string]bool{"ResultMetadata": true}}).fill(reflect.ValueOf(out).Elem())
	doc, err := api.WriteCall(op, out)
	if err != nil {
		t.Fatal(err)
	}
	var back awsec2.DescribeInstancesOutput
	if err := json.Unmarshal(doc, &back); err != nil {
		t.Fatal(err)
	}
	again, err := api.WriteCall(op, &back)
	if err != nil {
		t.Fatal(err)
	}
	if string(again) != string(doc) || len(back.Reservations) == 0 || *back.Reservations[0].Instances[0].InstanceId == "" {
		t.Errorf("the answer is %.300s\nand then %.300s", doc, again)
	}
}

func TestShapesTellWhatACallTakes(t *testing.T) {
	api := ec2api.API()
	in, out, err := api.Shapes(api.Operation("CreateKeyPair"))
	if err != nil {
		t.Fatal(err)
	}
	required := map[string]bool{}
	for _, m := range in.Members {
		required[m.Name] = m.Required
	}
	if need, known := required["KeyName"]; !known || !need || required["KeyType"] || out.Type != "structure" {
		t.Errorf("the input is %+v", in)
	}
}
