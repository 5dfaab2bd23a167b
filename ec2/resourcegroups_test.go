package ec2

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	groups "github.com/aws/aws-sdk-go-v2/service/resourcegroupstaggingapi"
	grouptypes "github.com/aws/aws-sdk-go-v2/service/resourcegroupstaggingapi/types"

	"hive/awsd/catalogue/cataloguetest"
	"hive/awsd/protocol"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/s3"
	"hive/service"
	"hive/service/iam"
	"hive/service/tagging"
)

// entities is IAM over the same state.
func entities(r *rig) *iam.Service {
	return iam.New(iam.Config{Group: r.Group, Clock: r.Now, Rand: rand.Reader, Log: slog.New(slog.DiscardHandler)})
}

func TestTaggedResourcesAreFoundByTagAndType(t *testing.T) {
	r := newRig(t)
	tagging := taggingAPI(r, entities(r))
	volume := func(tags ...types.Tag) string {
		out, err := r.Client.CreateVolume(t.Context(), &sdk.CreateVolumeInput{AvailabilityZone: str("us-test-1a"), Size: aws.Int32(1),
			TagSpecifications: []types.TagSpecification{{ResourceType: types.ResourceTypeVolume, Tags: tags}}})
		if err != nil {
			t.Fatal(err)
		}
		return "arn:aws:ec2:" + ec2test.Region + ":" + string(ec2test.AliceID) + ":volume/" + *out.VolumeId
	}
	tag := func(k, v string) types.Tag { return types.Tag{Key: &k, Value: &v} }
	a, b, c := volume(tag("env", "prod"), tag("team", "x")), volume(tag("env", "dev")), volume(tag("team", "x"))
	find := func(in *groups.GetResourcesInput) (arns []string) {
		for {
			out, err := tagging.GetResources(t.Context(), ec2test.Alice, in)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range out.ResourceTagMappingList {
				arns = append(arns, *m.ResourceARN)
			}
			if in.PaginationToken = out.PaginationToken; *out.PaginationToken == "" {
				return arns
			}
		}
	}
	filter := func(key string, values ...string) []grouptypes.TagFilter {
		return []grouptypes.TagFilter{{Key: &key, Values: values}}
	}
	for what, tt := range map[string]struct {
		in   *groups.GetResourcesInput
		want []string
	}{
		"all, one a page":   {&groups.GetResourcesInput{ResourcesPerPage: aws.Int32(1)}, []string{a, b, c}},
		"a key":             {&groups.GetResourcesInput{TagFilters: filter("team")}, []string{a, c}},
		"values":            {&groups.GetResourcesInput{TagFilters: filter("env", "dev", "test")}, []string{b}},
		"two filters":       {&groups.GetResourcesInput{TagFilters: append(filter("env"), filter("team", "x")...)}, []string{a}},
		"a type":            {&groups.GetResourcesInput{ResourceTypeFilters: []string{"ec2:volume"}}, []string{a, b, c}},
		"a service":         {&groups.GetResourcesInput{ResourceTypeFilters: []string{"ec2"}}, []string{a, b, c}},
		"another type":      {&groups.GetResourcesInput{ResourceTypeFilters: []string{"ec2:instance"}}, nil},
		"by ARN":            {&groups.GetResourcesInput{ResourceARNList: []string{b}}, []string{b}},
		"another's account": {&groups.GetResourcesInput{ResourceARNList: []string{"arn:aws:ec2:r:999999999999:volume/vol-1"}}, nil},
	} {
		slices.Sort(tt.want)
		if got := find(tt.in); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, want %v", what, got, tt.want)
		}
	}
	if out, err := tagging.GetResources(t.Context(), ec2test.Bob, &groups.GetResourcesInput{}); err != nil || len(out.ResourceTagMappingList) != 0 {
		t.Errorf("another account: %v %v", out, err)
	}
	keys, err := tagging.GetTagKeys(t.Context(), ec2test.Alice, &groups.GetTagKeysInput{})
	if err != nil || fmt.Sprint(keys.TagKeys) != "[env team]" {
		t.Errorf("keys %v %v", keys, err)
	}
	values, err := tagging.GetTagValues(t.Context(), ec2test.Alice, &groups.GetTagValuesInput{Key: str("env")})
	if err != nil || fmt.Sprint(values.TagValues) != "[dev prod]" {
		t.Errorf("values %v %v", values, err)
	}
}

func TestTagsGoToResourcesByARNAndFailuresAreToldForEach(t *testing.T) {
	r := newRig(t)
	tagging := taggingAPI(r, entities(r))
	made, err := r.Client.CreateVolume(t.Context(), &sdk.CreateVolumeInput{AvailabilityZone: str("us-test-1a"), Size: aws.Int32(1)})
	if err != nil {
		t.Fatal(err)
	}
	arn := "arn:aws:ec2:" + ec2test.Region + ":" + string(ec2test.AliceID) + ":volume/"
	out, err := tagging.TagResources(t.Context(), ec2test.Alice, &groups.TagResourcesInput{
		ResourceARNList: []string{arn + *made.VolumeId, arn + "vol-0123456789abcdef0", "arn:aws:sqs:r:1:q"}, Tags: map[string]string{"k": "v"},
	})
	if err != nil || len(out.FailedResourcesMap) != 2 || out.FailedResourcesMap["arn:aws:sqs:r:1:q"].ErrorCode != grouptypes.ErrorCodeInvalidParameterException {
		t.Errorf("%+v %v", out, err)
	}
	has := func() (tags []fsm.Tag) {
		r.View(func(v *fsm.View) { tags = fsm.TagsOf(v, *made.VolumeId) })
		return tags
	}
	if got := has(); len(got) != 1 || got[0] != (fsm.Tag{Key: "k", Value: "v"}) {
		t.Errorf("%v", got)
	}
	// Another account cannot.
	stolen, err := tagging.UntagResources(t.Context(), ec2test.Bob, &groups.UntagResourcesInput{ResourceARNList: []string{arn + *made.VolumeId}, TagKeys: []string{"k"}})
	if err != nil || len(stolen.FailedResourcesMap) != 1 || len(has()) != 1 {
		t.Errorf("%+v %v %v", stolen, err, has())
	}
	if out, err := tagging.UntagResources(t.Context(), ec2test.Alice, &groups.UntagResourcesInput{ResourceARNList: []string{arn + *made.VolumeId}, TagKeys: []string{"k"}}); err != nil || len(out.FailedResourcesMap) != 0 || len(has()) != 0 {
		t.Errorf("%+v %v %v", out, err, has())
	}
	for i, bad := range []func() error{
		func() error {
			_, err := tagging.TagResources(t.Context(), ec2test.Alice, &groups.TagResourcesInput{})
			return err
		},
		func() error {
			_, err := tagging.TagResources(t.Context(), ec2test.Alice, &groups.TagResourcesInput{ResourceARNList: []string{arn}, Tags: map[string]string{"aws:x": "y"}})
			return err
		},
		func() error {
			_, err := tagging.UntagResources(t.Context(), ec2test.Alice, &groups.UntagResourcesInput{ResourceARNList: []string{arn}})
			return err
		},
		func() error {
			_, err := tagging.GetResources(t.Context(), ec2test.Alice, &groups.GetResourcesInput{ResourcesPerPage: aws.Int32(101)})
			return err
		},
		func() error {
			_, err := tagging.GetResources(t.Context(), ec2test.Alice, &groups.GetResourcesInput{ResourceARNList: []string{arn}, TagFilters: []grouptypes.TagFilter{{Key: str("k")}}})
			return err
		},
		func() error {
			_, err := tagging.GetResources(t.Context(), ec2test.Alice, &groups.GetResourcesInput{ResourceARNList: []string{arn}, TagsPerPage: aws.Int32(100)})
			return err
		},
		func() error {
			_, err := tagging.GetResources(t.Context(), ec2test.Alice, &groups.GetResourcesInput{ResourceARNList: []string{arn}, PaginationToken: str("x")})
			return err
		},
	} {
		refusal, err := (*protocol.Error)(nil), bad()
		if !errors.As(err, &refusal) || refusal.Code != "InvalidParameterException" || refusal.Status != http.StatusBadRequest {
			t.Errorf("%d: %v", i, err)
		}
		cataloguetest.Error(t, "tagging", err)
	}
}

func TestWhatIAMHasIsTaggedByARN(t *testing.T) {
	r := newRig(t)
	users := entities(r)
	tagging := taggingAPI(r, users)
	const trust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"ec2.amazonaws.com"},"Action":"sts:AssumeRole"}]}`
	if _, err := users.CreateRole(t.Context(), ec2test.Alice, &awsiam.CreateRoleInput{RoleName: str("web"), Path: str("/svc/"), AssumeRolePolicyDocument: str(trust)}); err != nil {
		t.Fatal(err)
	}
	if _, err := users.CreateInstanceProfile(t.Context(), ec2test.Alice, &awsiam.CreateInstanceProfileInput{
		InstanceProfileName: str("web"), Tags: []iamtypes.Tag{{Key: str("env"), Value: str("prod")}}}); err != nil {
		t.Fatal(err)
	}
	const role, profile = "arn:aws:iam::" + ec2test.AliceID + ":role/svc/web", "arn:aws:iam::" + ec2test.AliceID + ":instance-profile/web"
	const elsewhere, group = "arn:aws:iam::" + ec2test.AliceID + ":role/web", "arn:aws:iam::" + ec2test.AliceID + ":group/web"
	out, err := tagging.TagResources(t.Context(), ec2test.Alice, &groups.TagResourcesInput{
		ResourceARNList: []string{role, profile, elsewhere, group}, Tags: map[string]string{"team": "x"},
	})
	if err != nil || len(out.FailedResourcesMap) != 2 || out.FailedResourcesMap[elsewhere].ErrorCode != "NoSuchEntity" ||
		out.FailedResourcesMap[elsewhere].StatusCode != http.StatusNotFound || out.FailedResourcesMap[group].ErrorCode != "InvalidInput" {
		t.Errorf("%+v %v", out, err)
	}
	if got, err := users.ListRoleTags(t.Context(), ec2test.Alice, &awsiam.ListRoleTagsInput{RoleName: str("web")}); err != nil || len(got.Tags) != 1 {
		t.Errorf("the role has %+v %v", got, err)
	}
	// Roles are tagged through this API and not listed by it.
	for _, types := range [][]string{nil, {"iam"}, {"iam:instance-profile"}} {
		found, err := tagging.GetResources(t.Context(), ec2test.Alice, &groups.GetResourcesInput{ResourceTypeFilters: types})
		if err != nil || len(found.ResourceTagMappingList) != 1 || *found.ResourceTagMappingList[0].ResourceARN != profile || len(found.ResourceTagMappingList[0].Tags) != 2 {
			t.Errorf("of types %v: %+v %v", types, found, err)
		}
	}
	stolen, err := tagging.UntagResources(t.Context(), ec2test.Bob, &groups.UntagResourcesInput{ResourceARNList: []string{profile}, TagKeys: []string{"env"}})
	if err != nil || len(stolen.FailedResourcesMap) != 1 {
		t.Errorf("another account: %+v %v", stolen, err)
	}
	taken, err := tagging.UntagResources(t.Context(), ec2test.Alice, &groups.UntagResourcesInput{ResourceARNList: []string{profile}, TagKeys: []string{"env", "team"}})
	if err != nil || len(taken.FailedResourcesMap) != 0 {
		t.Errorf("%+v %v", taken, err)
	}
	if keys, err := tagging.GetTagKeys(t.Context(), ec2test.Alice, &groups.GetTagKeysInput{}); err != nil || len(keys.TagKeys) != 0 {
		t.Errorf("%+v %v", keys, err)
	}
}

func taggingAPI(r *rig, users *iam.Service) *tagging.Service {
	env := service.Env{Region: ec2test.Region, Control: r.Group, Log: slog.New(slog.DiscardHandler)}
	return tagging.New(env, service.TagSources{"ec2": r.service, "iam": users, "s3": s3.NewControl(s3.New(s3.Config{}))})
}

func TestWhatIsNamedByARNComesOnOnePage(t *testing.T) {
	r := newRig(t)
	tagging := taggingAPI(r, entities(r))
	var arns []string
	for i := range 100 {
		name := fsm.BucketName(fmt.Sprintf("bucket-%03d", i))
		r.Must(&fsm.CreateBucket{Name: name, Owner: ec2test.AliceID, Region: ec2test.Region, Created: 1, Tags: []fsm.Tag{{Key: "k"}}})
		arns = append(arns, name.Resource())
	}
	out, err := tagging.GetResources(t.Context(), ec2test.Alice, &groups.GetResourcesInput{ResourceARNList: arns})
	if err != nil || len(out.ResourceTagMappingList) != 100 || *out.PaginationToken != "" {
		t.Errorf("%d, %v", len(out.ResourceTagMappingList), err)
	}
}
