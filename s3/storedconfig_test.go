package s3

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
)

// keptKinds has a configuration of each kind that a bucket may have many of.
var keptKinds = map[string]any{
	"Analytics": &types.AnalyticsConfiguration{Id: str("i"), StorageClassAnalysis: &types.StorageClassAnalysis{}, Filter: &types.AnalyticsFilterMemberPrefix{Value: "logs/"}},
	"Metrics":   &types.MetricsConfiguration{Id: str("i"), Filter: &types.MetricsFilterMemberTag{Value: types.Tag{Key: str("team"), Value: str("blue")}}},
	"IntelligentTiering": &types.IntelligentTieringConfiguration{Id: str("i"), Status: types.IntelligentTieringStatusEnabled,
		Tierings: []types.Tiering{{AccessTier: types.IntelligentTieringAccessTierArchiveAccess, Days: int32p(90)}}},
	"Inventory": &types.InventoryConfiguration{Id: str("i"), IsEnabled: boolp(true), IncludedObjectVersions: types.InventoryIncludedObjectVersionsAll,
		Schedule:       &types.InventorySchedule{Frequency: types.InventoryFrequencyWeekly},
		OptionalFields: []types.InventoryOptionalField{types.InventoryOptionalFieldSize, types.InventoryOptionalFieldETag},
		Destination:    &types.InventoryDestination{S3BucketDestination: &types.InventoryS3BucketDestination{Bucket: str("arn:aws:s3:::reports"), Format: types.InventoryFormatCsv}}},
}

func int32p(n int32) *int32 { return &n }
func boolp(b bool) *bool    { return &b }

func TestConfigurationsOfWhichABucketHasManyComeBack(t *testing.T) {
	for kind, told := range keptKinds {
		t.Run(kind, func(t *testing.T) {
			r := newRig(t, 1)
			r.bucket("bucket")
			ops, name := operationsOf(r), "Bucket"+kind+"Configuration"
			put := ops.input("Put" + name)
			_, err := ops.call("Put"+name, put)
			wantCode(t, err, "MalformedXML")
			put.Elem().FieldByName(kind + "Configuration").Set(reflect.ValueOf(told))
			for range 2 { // the second replaces the first
				if _, err := ops.call("Put"+name, put); err != nil {
					t.Fatal(err)
				}
			}
			got, err := ops.call("Get"+name, ops.input("Get"+name))
			if err != nil || !reflect.DeepEqual(reflect.ValueOf(got).Elem().FieldByName(kind+"Configuration").Interface(), told) {
				t.Errorf("got %+v, %v", got, err)
			}
			all, err := ops.call("List"+name+"s", ops.input("List"+name+"s"))
			if err != nil {
				t.Fatal(err)
			}
			if list := reflect.ValueOf(all).Elem().FieldByName(kind + "ConfigurationList"); list.Len() != 1 || !reflect.DeepEqual(list.Index(0).Addr().Interface(), told) {
				t.Errorf("listed %+v", list)
			}
			put.Elem().FieldByName("Id").Set(reflect.ValueOf(str("other")))
			_, err = ops.call("Put"+name, put)
			wantCode(t, err, "InvalidArgument")
			if _, err := ops.call("Delete"+name, ops.input("Delete"+name)); err != nil {
				t.Fatal(err)
			}
			_, err = ops.call("Get"+name, ops.input("Get"+name))
			wantCode(t, err, "NoSuchConfiguration")
		})
	}
}

func TestABucketHasAThousandConfigurationsOfAKind(t *testing.T) {
	r, ctx := newRig(t, 1), context.Background()
	r.bucket("bucket")
	put := func(id string) error {
		_, err := r.PutBucketMetricsConfiguration(ctx, alice, &sdk.PutBucketMetricsConfigurationInput{Bucket: str("bucket"), Id: &id, MetricsConfiguration: &types.MetricsConfiguration{Id: &id}})
		return err
	}
	wantCode(t, put("0000"), "")
	q := byID(str("bucket"), nil, "Metrics", str("0000"))
	if err := r.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		d := fsm.NewDraft(v)
		first, _ := fsm.BucketConfigs.Read(d, q.key())
		for n := 1; n < maxConfigured; n++ {
			id := fmt.Sprintf("%04d", n)
			fsm.BucketConfigs.Save(d, byID(str("bucket"), nil, "Metrics", &id).key(), fsm.BucketConfig{Owner: testAccount, Text: strings.ReplaceAll(first.Text, "0000", id)})
		}
		return d.Command(), nil
	}); err != nil {
		t.Fatal(err)
	}
	wantCode(t, put("more"), "TooManyConfigurations")
	wantCode(t, put("0500"), "")
	seen, in := 0, &sdk.ListBucketMetricsConfigurationsInput{Bucket: str("bucket")}
	for {
		page, err := r.ListBucketMetricsConfigurations(ctx, alice, in)
		if err != nil {
			t.Fatal(err)
		}
		for _, one := range page.MetricsConfigurationList {
			if want := fmt.Sprintf("%04d", seen); *one.Id != want {
				t.Fatalf("configuration %s, want %s", *one.Id, want)
			}
			seen++
		}
		if !*page.IsTruncated {
			break
		}
		in.ContinuationToken = page.NextContinuationToken
	}
	if seen != maxConfigured {
		t.Errorf("%d configurations were listed", seen)
	}
}

func TestAccelerationComesBack(t *testing.T) {
	r, ctx := newRig(t, 1), context.Background()
	r.bucket("bucket")
	r.bucket("with.dot")
	accelerate := func(bucket string, to types.BucketAccelerateStatus) error {
		_, err := r.PutBucketAccelerateConfiguration(ctx, alice, &sdk.PutBucketAccelerateConfigurationInput{Bucket: &bucket, AccelerateConfiguration: &types.AccelerateConfiguration{Status: to}})
		return err
	}
	wantCode(t, accelerate("with.dot", types.BucketAccelerateStatusEnabled), "InvalidRequest")
	for _, to := range []types.BucketAccelerateStatus{types.BucketAccelerateStatusEnabled, types.BucketAccelerateStatusSuspended} {
		wantCode(t, accelerate("bucket", to), "")
		if got, err := r.GetBucketAccelerateConfiguration(ctx, alice, &sdk.GetBucketAccelerateConfigurationInput{Bucket: str("bucket")}); err != nil || got.Status != to {
			t.Errorf("%+v, %v", got, err)
		}
	}
}
