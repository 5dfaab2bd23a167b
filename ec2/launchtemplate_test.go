package ec2

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
)

// template makes a launch template and returns its id.
func (r *rig) template(name string, data types.RequestLaunchTemplateData) string {
	r.T.Helper()
	out, err := r.Client.CreateLaunchTemplate(r.T.Context(), &sdk.CreateLaunchTemplateInput{LaunchTemplateName: &name, LaunchTemplateData: &data})
	if err != nil {
		r.T.Fatal(err)
	}
	return *out.LaunchTemplate.LaunchTemplateId
}

// versions returns the numbers that a listing answers.
func (r *rig) versions(in *sdk.DescribeLaunchTemplateVersionsInput) string {
	r.T.Helper()
	out, err := r.Client.DescribeLaunchTemplateVersions(r.T.Context(), in)
	if err != nil {
		return err.Error()
	}
	var got []string
	for _, x := range out.LaunchTemplateVersions {
		got = append(got, fmt.Sprint(*x.VersionNumber))
	}
	return strings.Join(got, " ")
}

func TestALaunchTemplateHasVersions(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	id := r.template("web", types.RequestLaunchTemplateData{InstanceType: "t3.nano", KeyName: str("key")})
	for _, typ := range []types.InstanceType{"t3.micro", "t3.small"} {
		out, err := r.Client.CreateLaunchTemplateVersion(ctx, &sdk.CreateLaunchTemplateVersionInput{
			LaunchTemplateName: str("web"), SourceVersion: str("$Latest"), VersionDescription: str("as " + string(typ)), LaunchTemplateData: &types.RequestLaunchTemplateData{InstanceType: typ},
		})
		if err != nil || *out.LaunchTemplateVersion.LaunchTemplateData.KeyName != "key" || out.LaunchTemplateVersion.LaunchTemplateData.InstanceType != typ || *out.LaunchTemplateVersion.DefaultVersion {
			t.Fatalf("%+v, %v", out, err)
		}
	}
	changed, err := r.Client.ModifyLaunchTemplate(ctx, &sdk.ModifyLaunchTemplateInput{LaunchTemplateId: &id, DefaultVersion: str("2")})
	if err != nil || *changed.LaunchTemplate.DefaultVersionNumber != 2 || *changed.LaunchTemplate.LatestVersionNumber != 3 {
		t.Errorf("%+v, %v", changed, err)
	}
	for want, in := range map[string]*sdk.DescribeLaunchTemplateVersionsInput{
		"3 2 1": {LaunchTemplateId: &id}, "3 2": {LaunchTemplateId: &id, MinVersion: str("2")}, "2 1": {LaunchTemplateId: &id, MaxVersion: str("$Default")},
		"3 1": {LaunchTemplateName: str("web"), Versions: []string{"1", "$Latest", "3"}}, "2": {Versions: []string{"$Default"}},
		"1": {LaunchTemplateId: &id, Filters: []types.Filter{{Name: str("instance-type"), Values: []string{"*.nano"}}}},
	} {
		if got := r.versions(in); got != want {
			t.Errorf("versions %s, want %s", got, want)
		}
	}
	gone, err := r.Client.DeleteLaunchTemplateVersions(ctx, &sdk.DeleteLaunchTemplateVersionsInput{LaunchTemplateId: &id, Versions: []string{"3", "2", "7"}})
	if err != nil || len(gone.SuccessfullyDeletedLaunchTemplateVersions) != 1 || len(gone.UnsuccessfullyDeletedLaunchTemplateVersions) != 2 ||
		gone.UnsuccessfullyDeletedLaunchTemplateVersions[1].ResponseError.Code != types.LaunchTemplateErrorCodeLaunchTemplateVersionDoesNotExist {
		t.Errorf("%+v, %v", gone, err)
	}
	next, err := r.Client.CreateLaunchTemplateVersion(ctx, &sdk.CreateLaunchTemplateVersionInput{LaunchTemplateId: &id, LaunchTemplateData: &types.RequestLaunchTemplateData{UserData: str("aGk=")}})
	if err != nil || *next.LaunchTemplateVersion.VersionNumber != 4 || next.LaunchTemplateVersion.LaunchTemplateData.KeyName != nil {
		t.Errorf("a deleted number is used again: %+v, %v", next, err)
	}
	if _, err := r.Client.DeleteLaunchTemplate(ctx, &sdk.DeleteLaunchTemplateInput{LaunchTemplateName: str("web")}); err != nil {
		t.Error(err)
	}
	_, err = r.Client.DescribeLaunchTemplates(ctx, &sdk.DescribeLaunchTemplatesInput{LaunchTemplateIds: []string{id}})
	ec2test.WantAnswer(t, "deleted", err, "InvalidLaunchTemplateId.NotFound", "The specified launch template, with template ID "+id+", does not exist.")
}

func TestLaunchTemplatesAreRefusedAsInEC2(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	id := r.template("web", types.RequestLaunchTemplateData{InstanceType: "t3.nano"})
	_, err := r.Client.CreateLaunchTemplate(ctx, &sdk.CreateLaunchTemplateInput{LaunchTemplateName: str("web"), LaunchTemplateData: &types.RequestLaunchTemplateData{InstanceType: "t3.nano"}})
	ec2test.WantAnswer(t, "a name twice", err, "InvalidLaunchTemplateName.AlreadyExistsException", "Launch template name already in use.")
	_, err = r.Client.CreateLaunchTemplate(ctx, &sdk.CreateLaunchTemplateInput{LaunchTemplateName: str("b" + strings.Repeat("x", 5)), LaunchTemplateData: &types.RequestLaunchTemplateData{UserData: str("%")}})
	ec2test.WantCode(t, err, "InvalidUserData.Malformed")
	_, err = r.Client.DescribeLaunchTemplates(ctx, &sdk.DescribeLaunchTemplatesInput{LaunchTemplateNames: []string{"none"}})
	ec2test.WantCode(t, err, "InvalidLaunchTemplateName.NotFoundException")
	_, err = r.Client.DescribeLaunchTemplateVersions(ctx, &sdk.DescribeLaunchTemplateVersionsInput{LaunchTemplateId: &id, Versions: []string{"2"}})
	ec2test.WantAnswer(t, "no version", err, "InvalidLaunchTemplateId.VersionNotFound", "Could not find the specified version 2 for the launch template with ID "+id+".")
	_, err = r.Client.DescribeLaunchTemplateVersions(ctx, &sdk.DescribeLaunchTemplateVersionsInput{Versions: []string{"2"}})
	ec2test.WantCode(t, err, "InvalidParameterValue")
	_, err = r.Client.ModifyLaunchTemplate(ctx, &sdk.ModifyLaunchTemplateInput{LaunchTemplateId: &id, LaunchTemplateName: str("web"), DefaultVersion: str("1")})
	ec2test.WantCode(t, err, "InvalidParameterCombination")
	_, err = r.Bob.DeleteLaunchTemplate(ctx, &sdk.DeleteLaunchTemplateInput{LaunchTemplateId: &id})
	ec2test.WantCode(t, err, "InvalidLaunchTemplateId.NotFound")
}

func TestInstancesAreLaunchedFromATemplate(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	ami := r.Image()
	id := r.template("web", types.RequestLaunchTemplateData{
		ImageId: &ami, InstanceType: "t3.nano", UserData: str("aGk="),
		TagSpecifications: []types.LaunchTemplateTagSpecificationRequest{{ResourceType: "instance", Tags: []types.Tag{{Key: str("Name"), Value: str("web")}}}},
	})
	in := &sdk.RunInstancesInput{MinCount: aws.Int32(1), MaxCount: aws.Int32(1), InstanceType: "t3.micro", ClientToken: str("once"), LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateId: &id, Version: str("$Latest")}}
	out, err := r.Client.RunInstances(ctx, in)
	if err != nil {
		t.Fatal(err)
	}
	i := out.Instances[0]
	var tags []string
	for _, x := range i.Tags {
		tags = append(tags, *x.Key+"="+*x.Value)
	}
	slices.Sort(tags)
	if want := []string{"Name=web", "aws:ec2launchtemplate:id=" + id, "aws:ec2launchtemplate:version=1"}; i.InstanceType != "t3.micro" || *i.ImageId != ami || !slices.Equal(tags, want) {
		t.Errorf("%s of %s with tags %q, want %q", i.InstanceType, *i.ImageId, tags, want)
	}
	if _, err := r.Client.CreateLaunchTemplateVersion(ctx, &sdk.CreateLaunchTemplateVersionInput{LaunchTemplateId: &id, LaunchTemplateData: &types.RequestLaunchTemplateData{ImageId: &ami}}); err != nil {
		t.Fatal(err)
	}
	if again, err := r.Client.RunInstances(ctx, in); err != nil || *again.Instances[0].InstanceId != *i.InstanceId {
		t.Errorf("sent again after a new version: %+v, %v", again, err)
	}

	got, err := r.Client.GetLaunchTemplateData(ctx, &sdk.GetLaunchTemplateDataInput{InstanceId: i.InstanceId})
	if err != nil || got.LaunchTemplateData.InstanceType != "t3.micro" || *got.LaunchTemplateData.UserData != "aGk=" || len(got.LaunchTemplateData.BlockDeviceMappings) != 1 {
		t.Errorf("%+v, %v", got, err)
	}
}

// TestATemplateKeepsWhatOnlyALaunchRefuses: the answer warns of it.
func TestATemplateKeepsWhatOnlyALaunchRefuses(t *testing.T) {
	r := newRig(t)
	ami := r.Image()
	out, err := r.Client.CreateLaunchTemplate(t.Context(), &sdk.CreateLaunchTemplateInput{LaunchTemplateName: str("later"), LaunchTemplateData: &types.RequestLaunchTemplateData{
		ImageId: &ami, InstanceType: "t3.nano", KernelId: str("aki-1"),
	}})
	if err != nil || out.Warning == nil || !strings.Contains(*out.Warning.Errors[0].Message, "KernelId") {
		t.Fatalf("%+v, %v", out, err)
	}
	_, err = r.Client.RunInstances(t.Context(), &sdk.RunInstancesInput{MinCount: aws.Int32(1), MaxCount: aws.Int32(1), LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateName: str("later")}})
	if ec2test.WantCode(t, err, "UnsupportedOperation"); err == nil || !strings.Contains(err.Error(), "KernelId") {
		t.Error(err)
	}
}
