package s3

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/api/s3api"
	"hive/awsd/protocol"
	"hive/fsm"
)

// operations has the operations of the model. The test calls them by name, without HTTP.
type operations struct {
	t        *testing.T
	api      *protocol.API
	handlers protocol.Handlers
}

func operationsOf(r *rig) operations {
	return operations{r.t.(*testing.T), s3api.API(), s3api.Bind(r.Service)}
}

// about returns the operations on buckets or objects whose names have this prefix.
func (o operations) about(prefix string) (names []string) {
	all, err := o.api.Operations()
	if err != nil {
		o.t.Fatal(err)
	}
	for _, op := range all {
		if strings.HasPrefix(op.Name, prefix) {
			names = append(names, op.Name)
		}
	}
	return names
}

// input returns an operation's input for the object "k" of a bucket and, if it needs one, the id "i".
func (o operations) input(name string) reflect.Value {
	in := reflect.New(o.api.Operation(name).InputType())
	for field, value := range map[string]string{"Bucket": "bucket", "Key": "k", "Id": "i"} {
		if f := in.Elem().FieldByName(field); f.IsValid() {
			f.Set(reflect.ValueOf(&value))
		}
	}
	return in
}

func (o operations) call(name string, in reflect.Value) (any, error) {
	handler := o.handlers[name]
	if handler == nil {
		return nil, protocol.Errorf(501, "NotImplemented", "%s is functionality that is not implemented.", name)
	}
	return handler(context.Background(), alice, in.Interface())
}

// TestReadsOfWhatIsNotConfiguredAnswerSo reads every possible configuration of a new bucket with one object.
func TestReadsOfWhatIsNotConfiguredAnswerSo(t *testing.T) {
	r := newRig(t, 1)
	r.bucket("bucket")
	r.put("bucket", "k", "text")
	ops := operationsOf(r)
	want := map[string]string{
		"GetBucketAnalyticsConfiguration":          "NoSuchConfiguration",
		"GetBucketCors":                            "NoSuchCORSConfiguration",
		"GetBucketEncryption":                      "ServerSideEncryptionConfigurationNotFoundError",
		"GetBucketIntelligentTieringConfiguration": "NoSuchConfiguration",
		"GetBucketInventoryConfiguration":          "NoSuchConfiguration",
		"GetBucketLifecycleConfiguration":          "NoSuchLifecycleConfiguration",
		"GetBucketMetadataConfiguration":           "MetadataConfigurationNotFound",
		"GetBucketMetadataTableConfiguration":      "MetadataConfigurationNotFound",
		"GetBucketMetricsConfiguration":            "NoSuchConfiguration",
		"GetBucketPolicy":                          "NoSuchBucketPolicy",
		"GetBucketPolicyStatus":                    "NoSuchBucketPolicy",
		"GetBucketReplication":                     "ReplicationConfigurationNotFoundError",
		"GetBucketTagging":                         "NoSuchTagSet",
		"GetBucketWebsite":                         "NoSuchWebsiteConfiguration",
		"GetObjectAnnotation":                      "NotImplemented",
		"GetObjectLegalHold":                       "InvalidRequest",
		"GetObjectLockConfiguration":               "ObjectLockConfigurationNotFoundError",
		"GetObjectRetention":                       "InvalidRequest",
		"GetObjectTorrent":                         "NotImplemented",
	}
	for _, name := range slices.Concat(ops.about("Get"), ops.about("ListBucket")) {
		_, err := ops.call(name, ops.input(name))
		if got := codeOf(err); got != want[name] {
			t.Errorf("%s: answered %v, want code %q", name, err, want[name])
		}
	}
}

// TestWhatIsNotThereCanBeDeleted deletes every configuration of a new bucket, twice.
func TestWhatIsNotThereCanBeDeleted(t *testing.T) {
	r := newRig(t, 1)
	r.bucket("bucket")
	ops := operationsOf(r)
	for _, name := range append(ops.about("DeleteBucket"), "DeletePublicAccessBlock") {
		if name == "DeleteBucket" {
			continue
		}
		for range 2 {
			if _, err := ops.call(name, ops.input(name)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	_, err := ops.call("GetBucketOwnershipControls", ops.input("GetBucketOwnershipControls"))
	wantCode(t, err, "OwnershipControlsNotFoundError")
}

// TestWhatAReadAnsweredCanBePut passes the result of every Get operation to the Put operation of the same name, twice.
func TestWhatAReadAnsweredCanBePut(t *testing.T) {
	r := newRig(t, 1)
	r.bucket("bucket")
	r.put("bucket", "k", "text")
	ops := operationsOf(r)
	setUp(r)
	put := 0
	for range 2 {
		for _, get := range ops.about("Get") {
			name := "Put" + strings.TrimPrefix(get, "Get")
			answer, err := ops.call(get, ops.input(get))
			if err != nil || get == "GetObject" || ops.api.Operation(name) == nil {
				continue
			}
			in := ops.input(name)
			giveBack(in.Elem(), reflect.ValueOf(answer).Elem())
			if _, err := ops.call(name, in); err != nil {
				t.Errorf("%s refuses what %s answered: %v", name, get, err)
			}
			again, err := ops.call(get, ops.input(get))
			if err != nil || !reflect.DeepEqual(again, answer) {
				t.Errorf("%s answers %+v after it was put back, %v; before %+v", get, again, err, answer)
			}
			put++
		}
	}
	if put < 2*13 {
		t.Errorf("%d answers were put back", put)
	}
}

// setUp sets everything that Hive supports on the bucket.
func setUp(r *rig) {
	r.t.Helper()
	ctx, yes := context.Background(), true
	_, err := r.PutBucketTagging(ctx, alice, &sdk.PutBucketTaggingInput{Bucket: str("bucket"), Tagging: &types.Tagging{TagSet: []types.Tag{{Key: str("team"), Value: str("blue")}}}})
	wantCode(r.t, err, "")
	_, err = r.PutPublicAccessBlock(ctx, alice, &sdk.PutPublicAccessBlockInput{Bucket: str("bucket"), PublicAccessBlockConfiguration: &types.PublicAccessBlockConfiguration{IgnorePublicAcls: &yes}})
	wantCode(r.t, err, "")
	_, err = r.PutBucketPolicy(ctx, alice, &sdk.PutBucketPolicyInput{Bucket: str("bucket"), Policy: str(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/*"}]}`)})
	wantCode(r.t, err, "")
	_, err = r.PutBucketVersioning(ctx, alice, &sdk.PutBucketVersioningInput{Bucket: str("bucket"), VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusSuspended}})
	wantCode(r.t, err, "")
}

// giveBack copies the members of a result to an input, where they have the same names, possibly one level deeper.
func giveBack(in, answer reflect.Value) {
	for i := range in.NumField() {
		f := in.Field(i)
		if !in.Type().Field(i).IsExported() || !f.IsZero() {
			continue
		}
		if same := answer.FieldByName(in.Type().Field(i).Name); same.IsValid() && same.Type().ConvertibleTo(f.Type()) {
			f.Set(same.Convert(f.Type()))
		} else if f.Kind() == reflect.Pointer && f.Type().Elem().Kind() == reflect.Struct {
			inner := reflect.New(f.Type().Elem())
			if holds(inner.Elem(), answer) {
				giveBack(inner.Elem(), answer)
				f.Set(inner)
			}
		}
	}
}

// holds reports whether a struct has one of the result's members.
func holds(v, answer reflect.Value) bool {
	for i := range v.NumField() {
		if v.Type().Field(i).IsExported() && answer.FieldByName(v.Type().Field(i).Name).IsValid() {
			return true
		}
	}
	return false
}

func TestWhatBucketsCannotDoIsRefused(t *testing.T) {
	r, ctx := newRig(t, 1), context.Background()
	r.bucket("bucket")
	r.put("bucket", "k", "text")
	for name, c := range map[string]struct {
		call func() error
		code string
	}{
		"tags that decide": {func() error {
			_, err := r.PutBucketAbac(ctx, alice, &sdk.PutBucketAbacInput{Bucket: str("bucket"), AbacStatus: &types.AbacStatus{Status: types.BucketAbacStatusEnabled}})
			return err
		}, "NotImplemented"},
		"a public bucket": {func() error {
			_, err := r.PutBucketAcl(ctx, alice, &sdk.PutBucketAclInput{Bucket: str("bucket"), ACL: types.BucketCannedACLPublicRead})
			return err
		}, "AccessControlListNotSupported"},
		"a public object": {func() error {
			_, err := r.PutObjectAcl(ctx, alice, &sdk.PutObjectAclInput{Bucket: str("bucket"), Key: str("k"), ACL: types.ObjectCannedACLPublicRead})
			return err
		}, "AccessControlListNotSupported"},
		"a grant to another": {func() error {
			_, err := r.PutBucketAcl(ctx, alice, &sdk.PutBucketAclInput{Bucket: str("bucket"), GrantRead: str("id=" + fsm.AccountID("999999999999").Canonical())})
			return err
		}, "AccessControlListNotSupported"},
		"no ACL": {func() error {
			_, err := r.PutBucketAcl(ctx, alice, &sdk.PutBucketAclInput{Bucket: str("bucket")})
			return err
		}, "MissingSecurityHeader"},
		"a private bucket": {func() error {
			_, err := r.PutBucketAcl(ctx, alice, &sdk.PutBucketAclInput{Bucket: str("bucket"), ACL: types.BucketCannedACLPrivate})
			return err
		}, "AccessControlListNotSupported"},
	} {
		t.Run(name, func(t *testing.T) { wantCode(t, c.call(), c.code) })
	}
}
