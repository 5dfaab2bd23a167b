package s3

import (
	"cmp"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// Terraform uses this listing to empty a bucket with force_destroy.
func TestBucketIsEmptiedByTheListingOfItsVersions(t *testing.T) {
	r := newRig(t, 2)
	r.bucket("bucket")
	for _, k := range []string{"a b", "c", "d", "e/1", "e/2"} {
		r.put("bucket", k, "x")
	}
	ctx, in := t.Context(), &sdk.ListObjectVersionsInput{Bucket: str("bucket"), MaxKeys: aws.Int32(2)}
	var pages []int
	for more := true; more; {
		out, err := r.ListObjectVersions(ctx, alice, in)
		if err != nil {
			t.Fatal(err)
		}
		pages, more = append(pages, len(out.Versions)), *out.IsTruncated
		var gone []types.ObjectIdentifier
		for _, v := range out.Versions {
			if *v.VersionId != "null" || !*v.IsLatest || *v.Size != 1 || v.Owner == nil || v.LastModified == nil {
				t.Errorf("%+v", v)
			}
			gone = append(gone, types.ObjectIdentifier{Key: v.Key, VersionId: v.VersionId})
		}
		deleted, err := r.DeleteObjects(ctx, alice, &sdk.DeleteObjectsInput{Bucket: str("bucket"), Delete: &types.Delete{Objects: gone}})
		if err != nil || len(deleted.Errors) > 0 {
			t.Fatalf("%+v, %v", deleted, err)
		}
		in.KeyMarker, in.VersionIdMarker = out.NextKeyMarker, out.NextVersionIdMarker
	}
	if !slices.Equal(pages, []int{2, 2, 1}) {
		t.Errorf("pages of %v", pages)
	}
	if _, err := r.DeleteBucket(ctx, alice, &sdk.DeleteBucketInput{Bucket: str("bucket")}); err != nil {
		t.Error(err)
	}
}

func TestVersionsAreListedBehindTheirMarkers(t *testing.T) {
	r := newRig(t, 1)
	r.bucket("bucket")
	for _, k := range []string{"a", "e/1", "e/2", "f g"} {
		r.put("bucket", k, "x")
	}
	ctx, in := t.Context(), &sdk.ListObjectVersionsInput{Bucket: str("bucket"), MaxKeys: aws.Int32(2), Delimiter: str("/"), EncodingType: types.EncodingTypeUrl}
	one, err := r.ListObjectVersions(ctx, alice, in)
	if err != nil || len(one.Versions) != 1 || len(one.CommonPrefixes) != 1 || *one.NextKeyMarker != "e/" || one.NextVersionIdMarker != nil {
		t.Fatalf("%+v, %v", one, err)
	}
	in.KeyMarker = one.NextKeyMarker
	two, err := r.ListObjectVersions(ctx, alice, in)
	if err != nil || len(two.Versions) != 1 || *two.Versions[0].Key != "f+g" || *two.IsTruncated || two.NextKeyMarker != nil {
		t.Fatalf("%+v, %v", two, err)
	}
	for _, bad := range []*sdk.ListObjectVersionsInput{{VersionIdMarker: str("null")}, {KeyMarker: str("a"), VersionIdMarker: str("x")}} {
		bad.Bucket = str("bucket")
		_, err := r.ListObjectVersions(ctx, alice, bad)
		wantCode(t, err, "InvalidArgument")
	}
}

func TestAListingContinuesAfterADeletedNullVersion(t *testing.T) {
	const on, off = types.BucketVersioningStatusEnabled, types.BucketVersioningStatusSuspended
	for name, c := range map[string]struct {
		history   []types.BucketVersioningStatus // while each version is written
		deleteAll bool                           // otherwise only the null version
		ownMarker bool                           // the client takes the marker from the last entry
	}{
		"between others":  {history: []types.BucketVersioningStatus{on, on, off, on}},
		"the newest":      {history: []types.BucketVersioningStatus{on, on, off}},
		"the oldest":      {history: []types.BucketVersioningStatus{"", on, on}},
		"with all others": {history: []types.BucketVersioningStatus{on, off, on}, deleteAll: true},
		"own markers":     {history: []types.BucketVersioningStatus{on, off, on}, deleteAll: true, ownMarker: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 2)
			r.bucket("bucket")
			var want, got []string
			for _, status := range c.history {
				if status != "" {
					r.versioning("bucket", status)
				}
				want = slices.Insert(want, 0, cmp.Or(r.putVersion("bucket", "k", "x"), "null"))
			}
			r.put("bucket", "last", "x")
			in, kept := &sdk.ListObjectVersionsInput{Bucket: str("bucket"), MaxKeys: aws.Int32(1)}, false
			for range len(want) + 1 {
				page, err := r.ListObjectVersions(t.Context(), alice, in)
				if err != nil {
					t.Fatal(err)
				}
				v := page.Versions[0]
				if *v.Key == "last" {
					break
				}
				if got = append(got, *v.VersionId); *v.IsLatest == kept {
					t.Errorf("%s: IsLatest is %v", *v.VersionId, *v.IsLatest)
				}
				if c.deleteAll || *v.VersionId == "null" {
					r.remove("bucket", "k", *v.VersionId)
				} else {
					kept = true
				}
				if in.KeyMarker, in.VersionIdMarker = page.NextKeyMarker, page.NextVersionIdMarker; c.ownMarker {
					in.VersionIdMarker = v.VersionId
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("listed %q, want %q", got, want)
			}
		})
	}
}
