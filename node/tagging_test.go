//go:build system

package node_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	tagging "github.com/aws/aws-sdk-go-v2/service/resourcegroupstaggingapi"
	"github.com/aws/aws-sdk-go-v2/service/resourcegroupstaggingapi/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	control "github.com/aws/aws-sdk-go-v2/service/s3control/types"
	"github.com/aws/smithy-go"

	"hive/fsm"
	"hive/node"
	"hive/node/admin"
	"hive/service/iam/actions"
	"hive/test/compat"
)

// taggableFiles returns the scenarios that create tagged resources, of this package and of the services' folders.
func taggableFiles() (texts []string) {
	for _, name := range append(must(filepath.Glob("../service/*/testdata/taggable.txt")), "testdata/taggable.txt") {
		texts = append(texts, string(must(os.ReadFile(name))))
	}
	return texts
}

// readTaggable reads their lines "# tagged TYPE TAG-ACTION UNTAG-ACTION" and "# exempt TYPES REASON".
func readTaggable() (taggable map[string][2]string, exempt map[string]bool) {
	taggable, exempt = map[string][2]string{}, map[string]bool{"tag": true}
	for line := range strings.Lines(strings.Join(taggableFiles(), "")) {
		if f := strings.Fields(line); strings.HasPrefix(line, "# tagged ") {
			taggable[f[2]] = [2]string{f[3], f[4]}
		} else if strings.HasPrefix(line, "# exempt ") {
			for kind := range strings.SplitSeq(f[2], ",") {
				exempt[kind] = true
			}
		}
	}
	return taggable, exempt
}

func TestNoKindIsMissingFromTheTaggingAPI(t *testing.T) {
	taggable, covered := readTaggable()
	for kind := range taggable {
		service, _, _ := strings.Cut(kind, ":")
		covered[service], covered[strings.ToLower(strings.ReplaceAll(kind, "log-group", "loggroup"))] = true, true
	}
	for _, r := range fsm.Resources() { // those of EC2 share one table of tags
		if r.Service != "ec2" && !covered[r.Service+":"+strings.ReplaceAll(r.Type, "-", "")] {
			t.Errorf("%s:%s is missing from taggable", r.Service, r.Type)
		}
	}
	for _, s := range node.Services() {
		for _, row := range actions.Rows(s.API.Service.Name) {
			if row.Level == actions.Tagging && !covered[cmp.Or(s.API.Service.Actions, row.Service)] {
				t.Errorf("%s has %s, but no type in taggable", row.Service, row.Operation)
			}
		}
	}
}

// createTaggable creates one resource of each type, with the tag env=prod.
func (r *accessRig) createTaggable() {
	ctx, key, value := r.t.Context(), aws.String("env"), aws.String("prod")
	signer, err := rsa.GenerateKey(rand.Reader, 2048)
	r.ok(signer, err)
	world := &compat.World{
		Provider: signer,
		Region:   r.root.Region, Clock: time.Now, Endpoint: func() string { return *r.root.BaseEndpoint },
		Account: func(ctx context.Context) (compat.Account, error) {
			k, err := r.root.Credentials.Retrieve(ctx)
			return compat.Account{ID: r.account, Root: compat.Credentials{ID: k.AccessKeyID, Secret: k.SecretAccessKey}}, err
		},
	}
	for _, text := range taggableFiles() {
		scenarios := must(compat.Parse("taggable.txt", text))
		r.ok(nil, compat.Run(ctx, world, &compat.SDK{HTTP: http.DefaultClient, Clock: time.Now}, &scenarios[0]))
	}
	r.ok(r.jobs.CreateAccessPoint(ctx, &s3control.CreateAccessPointInput{
		AccountId: &r.account, Name: key, Bucket: aws.String("data"), Tags: []control.Tag{{Key: key, Value: value}},
	}))
	op := control.JobOperation{S3DeleteObjectTagging: &control.S3DeleteObjectTaggingOperation{}}
	r.create(op, control.JobManifestGeneratorFilter{}, func(in *s3control.CreateJobInput) {
		in.Tags = []control.S3Tag{{Key: key, Value: value}}
	})
}

func (r *accessRig) tagged(cfg aws.Config, kinds ...string) (all []types.ResourceTagMapping) {
	in := &tagging.GetResourcesInput{ResourceTypeFilters: kinds, ResourcesPerPage: aws.Int32(4)}
	for pages := tagging.NewGetResourcesPaginator(tagging.NewFromConfig(cfg), in); pages.HasMorePages(); {
		out, err := pages.NextPage(r.t.Context())
		r.ok(out, err)
		all = append(all, out.ResourceTagMappingList...)
	}
	return all
}

// tag and untag also return the failure of the single resource as an error.
func (r *accessRig) tag(cfg aws.Config, arn string, keys ...string) (any, error) {
	in := &tagging.TagResourcesInput{ResourceARNList: []string{arn}, Tags: map[string]string{}}
	for _, key := range keys {
		in.Tags[key] = "v"
	}
	out, err := tagging.NewFromConfig(cfg).TagResources(r.t.Context(), in)
	if err != nil {
		return nil, err
	}
	return out, tagFailure(out.FailedResourcesMap[arn])
}

func (r *accessRig) untag(cfg aws.Config, arn string, keys ...string) (any, error) {
	in := &tagging.UntagResourcesInput{ResourceARNList: []string{arn}, TagKeys: keys}
	out, err := tagging.NewFromConfig(cfg).UntagResources(r.t.Context(), in)
	if err != nil {
		return nil, err
	}
	return out, tagFailure(out.FailedResourcesMap[arn])
}

func tagFailure(f types.FailureInfo) error {
	if f.ErrorCode == "" {
		return nil
	}
	return &smithy.GenericAPIError{Code: string(f.ErrorCode), Message: *f.ErrorMessage}
}

func TestTheTaggingAPIReachesEveryKind(t *testing.T) {
	t.Parallel()
	r := startAccess(t)
	r.createTaggable()
	taggable, _ := readTaggable()
	var key admin.RootKey
	r.ok(nil, r.cluster.Nodes[0].Admin.Do(t.Context(), "POST", "/v1/accounts", admin.NewAccount{Name: "other"}, &key))
	other, denied := r.root, r.fails("AccessDeniedException")
	other.Credentials = credentials.NewStaticCredentialsProvider(key.AccessKey, key.Secret, "")
	got := []int{len(r.tagged(r.root)), len(r.tagged(r.root, "s3")), len(r.tagged(r.root, "ec2")), len(r.tagged(other))}
	if !slices.Equal(got, []int{len(taggable), 3, 1, 0}) {
		t.Fatalf("resources in all, of S3, of EC2 and of another account: %v", got)
	}
	var fifty []string
	for i := range fsm.MaxResourceTags {
		fifty = append(fifty, fmt.Sprint("k", i))
	}
	for kind, action := range taggable {
		wantTags := func(n int) string {
			t.Helper()
			found := r.tagged(r.root, kind)
			if len(found) != 1 || len(found[0].Tags) != n || *found[0].Tags[0].Value != "prod" {
				t.Fatalf("%s: got %v, want one resource with %d tags", kind, found, n)
			}
			return *found[0].ResourceARN
		}
		rejected := func(_ any, err error) {
			t.Helper()
			if err == nil || strings.Contains(err.Error(), "Internal") {
				t.Errorf("%s: got %v, want a client error", kind, err)
			}
		}
		t.Log(kind)
		service, _, _ := strings.Cut(kind, ":")
		arn, add, remove := wantTags(1), service+":"+action[0], service+":"+action[1]
		denied(r.tag(r.except(add, when("StringEquals", "aws:RequestTag/k", "v")), arn, "k"))
		denied(r.untag(r.except(remove, when("ForAnyValue:StringEquals", "aws:TagKeys", "env")), arn, "env"))
		if kind != "s3:bucket" && !strings.HasPrefix(kind, "route53:") { // their own APIs have no such condition either
			denied(r.tag(r.except(add, when("StringEquals", "aws:ResourceTag/env", "prod")), arn, "k"))
		}
		rejected(r.tag(other, arn, "k"))
		rejected(r.untag(other, arn, "env"))
		rejected(r.tag(r.root, arn, fifty...))
		for _, misspelled := range []string{arn + "0", arn + " ", strings.Replace(arn, ":aws:", ":aws-cn:", 1)} {
			rejected(r.tag(r.root, misspelled, "k"))
		}
		user := r.user(statement("Allow", "tag:*"), statement("Allow", add), statement("Allow", remove))
		r.ok(r.tag(user, arn, "k"))
		wantTags(2)
		r.ok(r.untag(user, arn, "k"))
		wantTags(1)
	}
	r.fails("ValidationException")(r.tag(r.root, *r.tagged(r.root, "ssm")[0].ResourceARN, "!"))
	r.fails("InvalidParameterException")(r.untag(r.root, *r.key, "aws:reserved"))
}

func TestResourcePoliciesApplyToTheTaggingAPI(t *testing.T) {
	t.Parallel()
	r, ctx := startAccess(t), t.Context()
	const bucket, everyone = "arn:aws:s3:::data", `"Principal":{"AWS":"*"}`
	user := r.user(statement("Allow", "*"))
	r.ok(r.tag(user, *r.key, "k"))
	r.ok(r.tag(user, bucket, "k"))
	r.ok(r.kms.CreateAlias(ctx, &kms.CreateAliasInput{AliasName: aws.String("alias/a"), TargetKeyId: r.key}))
	policy := policyWith(statement("Allow", "kms:PutKeyPolicy", everyone))
	r.ok(r.kms.PutKeyPolicy(ctx, &kms.PutKeyPolicyInput{KeyId: r.key, Policy: policy}))
	policy = policyWith(strings.Replace(statement("Deny", "s3:PutBucketTagging", everyone), `e":"*`, `e":"`+bucket, 1))
	r.ok(r.s3.PutBucketPolicy(ctx, &s3.PutBucketPolicyInput{Bucket: aws.String("data"), Policy: policy}))
	r.fails("AccessDeniedException")(r.tag(user, *r.key, "k"))
	r.fails("AccessDeniedException")(r.tag(user, bucket, "k"))
	prefix, id, _ := strings.Cut(*r.key, "key/")
	for _, name := range []string{"alias/a", "key/alias/a", id} {
		r.fails("NotFoundException")(r.tag(user, prefix+name, "k"))
	}
}
