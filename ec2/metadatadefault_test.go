package ec2

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
)

func TestAnAccountHasMetadataDefaults(t *testing.T) {
	r := newRig(t)
	ami := r.Image()
	before := r.run(ami, "t3.nano", 1)[0]
	set := func(in *sdk.ModifyInstanceMetadataDefaultsInput) {
		t.Helper()
		if _, err := r.Client.ModifyInstanceMetadataDefaults(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}
	options := func(id string) *types.InstanceMetadataOptionsResponse { return describe(t, r, id)[0].MetadataOptions }
	set(&sdk.ModifyInstanceMetadataDefaultsInput{HttpTokens: "required", HttpPutResponseHopLimit: aws.Int32(3), InstanceMetadataTags: "enabled"})
	out, err := r.Client.GetInstanceMetadataDefaults(t.Context(), &sdk.GetInstanceMetadataDefaultsInput{})
	if err != nil {
		t.Fatal(err)
	}
	if d := out.AccountLevel; d.HttpTokens != "required" || *d.HttpPutResponseHopLimit != 3 || d.InstanceMetadataTags != "enabled" || d.HttpEndpoint != "" {
		t.Errorf("%+v", d)
	}
	if o := options(before); o.HttpTokens != "optional" {
		t.Errorf("an instance that was there before: %+v", o)
	}
	if o := options(r.run(ami, "t3.nano", 1)[0]); o.HttpTokens != "required" || *o.HttpPutResponseHopLimit != 3 || o.InstanceMetadataTags != "enabled" {
		t.Errorf("a new instance: %+v", o)
	}
	launch := &sdk.RunInstancesInput{
		ImageId: &ami, InstanceType: "t3.nano", MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		MetadataOptions: &types.InstanceMetadataOptionsRequest{HttpTokens: "optional"},
	}
	made, err := r.Client.RunInstances(t.Context(), launch)
	if err != nil {
		t.Fatal(err)
	}
	if o := made.Instances[0].MetadataOptions; o.HttpTokens != "optional" || *o.HttpPutResponseHopLimit != 3 {
		t.Errorf("an instance that asks for something else: %+v", o)
	}
	set(&sdk.ModifyInstanceMetadataDefaultsInput{HttpTokensEnforced: "enabled"})
	launch.ClientToken = nil // the SDK has made one
	_, err = r.Client.RunInstances(t.Context(), launch)
	ec2test.WantCode(t, err, "UnsupportedOperation")
	_, err = r.Client.ModifyInstanceMetadataOptions(t.Context(), &sdk.ModifyInstanceMetadataOptionsInput{InstanceId: &before, HttpPutResponseHopLimit: aws.Int32(2)})
	ec2test.WantCode(t, err, "UnsupportedOperation")
	set(&sdk.ModifyInstanceMetadataDefaultsInput{
		HttpTokens: "no-preference", HttpTokensEnforced: "no-preference", HttpPutResponseHopLimit: aws.Int32(-1), InstanceMetadataTags: "no-preference",
	})
	if o := options(r.run(ami, "t3.nano", 1)[0]); o.HttpTokens != "optional" || *o.HttpPutResponseHopLimit != 1 {
		t.Errorf("without defaults: %+v", o)
	}
	_, err = r.Client.ModifyInstanceMetadataDefaults(t.Context(), &sdk.ModifyInstanceMetadataDefaultsInput{HttpPutResponseHopLimit: aws.Int32(65)})
	ec2test.WantCode(t, err, "InvalidParameterValue")
}

func TestTheSourceCheckIsReset(t *testing.T) {
	r := newRig(t)
	id := r.run(r.Image(), "t3.nano", 1)[0]
	_, err := r.Client.ModifyInstanceAttribute(t.Context(), &sdk.ModifyInstanceAttributeInput{
		InstanceId: &id, SourceDestCheck: &types.AttributeBooleanValue{Value: aws.Bool(false)},
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Client.ResetInstanceAttribute(t.Context(), &sdk.ResetInstanceAttributeInput{InstanceId: &id, Attribute: "sourceDestCheck"}); err != nil {
		t.Fatal(err)
	}
	if i := describe(t, r, id)[0]; !*i.SourceDestCheck {
		t.Error("the check is still off")
	}
	_, err = r.Client.ResetInstanceAttribute(t.Context(), &sdk.ResetInstanceAttributeInput{InstanceId: &id, Attribute: "kernel"})
	ec2test.WantCode(t, err, "UnsupportedOperation")
}
