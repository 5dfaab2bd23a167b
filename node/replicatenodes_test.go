package node_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/node/admin"
	"hive/node/testcluster"
)

// versions returns the versions of a bucket, the delete markers among them.
func (s *site) versions(bucket string) (out []string, err error) {
	in := &s3.ListObjectVersionsInput{Bucket: &bucket}
	for {
		page, err := s.ListObjectVersions(s.t.Context(), in)
		if err != nil {
			return nil, err
		}
		for _, v := range page.Versions {
			out = append(out, fmt.Sprint(*v.Key, " ", *v.VersionId, " ", *v.IsLatest, " ", *v.ETag, " ", v.LastModified.UnixMilli()))
		}
		for _, m := range page.DeleteMarkers {
			out = append(out, fmt.Sprint(*m.Key, " ", *m.VersionId, " ", *m.IsLatest, " deleted ", m.LastModified.UnixMilli()))
		}
		if !aws.ToBool(page.IsTruncated) {
			slices.Sort(out)
			return out, nil
		}
		in.KeyMarker, in.VersionIdMarker = page.NextKeyMarker, page.NextVersionIdMarker
	}
}

// same waits until a bucket has the versions of another one, and no others.
func (s *site) same(bucket string, other *site, copies string) (versions []string) {
	s.t.Helper()
	testcluster.Eventually(s.t, copies+" has what "+bucket+" has", func() error {
		want, err := s.versions(bucket)
		if err != nil {
			return err
		}
		got, err := other.versions(copies)
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("%d versions, not %d: %q, not %q", len(got), len(want), got, want)
		}
		versions = want
		return err
	})
	return versions
}

// TestVersionsArriveOnceWhenTheNodeThatCopiesEnds stops the node that has copied so far while objects are written, and starts it again.
func TestVersionsArriveOnceWhenTheNodeThatCopiesEnds(t *testing.T) {
	t.Parallel()
	a, b := newSiteOf(t, 3, "here"), newSite(t, "far")
	a.AwaitVoters(t)
	a.register(b, "far")
	a.replicate("here", "far")

	written, half := make(chan string, 1000), make(chan struct{})
	var writers sync.WaitGroup
	for w := range 4 {
		writers.Go(func() {
			for i := range 40 {
				if w == 0 && i == 10 {
					close(half)
				}
				key := fmt.Sprint("k", (w*40+i)%23)
				out, err := a.PutObject(t.Context(), &s3.PutObjectInput{Bucket: aws.String("here"), Key: &key, Body: strings.NewReader(fmt.Sprint(w, i))})
				if err != nil {
					t.Error(err)
					return
				}
				written <- key + " " + *out.VersionId
			}
		})
	}
	<-half
	a.Nodes[0].Stop()
	writers.Wait()
	a.Nodes[0].Start()
	a.Nodes[0].WaitServing()
	close(written)
	have := a.same("here", b, "far")
	for version := range written {
		if !slices.ContainsFunc(have, func(x string) bool { return strings.HasPrefix(x, version+" ") }) {
			t.Errorf("%s is missing", version)
		}
	}
}

// resync asks for copies of what a bucket has, and waits until the search has ended.
func (s *site) resync(bucket string, again bool) (found int64) {
	s.t.Helper()
	if err := s.Nodes[0].Admin.Do(s.t.Context(), "POST", "/v1/replication/resync", admin.ReplicationResync{Bucket: "here", Again: again}, nil); err != nil {
		s.t.Fatal(err)
	}
	return s.searched(bucket)
}

func (s *site) searched(bucket string) (found int64) {
	s.t.Helper()
	testcluster.Eventually(s.t, "the search ends", func() error {
		var all []admin.Replication
		err := s.Nodes[0].Admin.Do(context.Background(), "GET", "/v1/replication", nil, &all)
		i := slices.IndexFunc(all, func(r admin.Replication) bool { return string(r.Bucket) == bucket })
		if err != nil || i < 0 || all[i].Resync == nil || !all[i].Resync.Done || len(all[i].Due) > 0 {
			return fmt.Errorf("%+v, %w", all, err)
		}
		found = all[i].Resync.Found
		return nil
	})
	return found
}

// TestExistingObjectsAreCopied proves that a bucket's older versions get copies by ExistingObjectReplication and by a resync, also when
// the node starts again in between.
func TestExistingObjectsAreCopied(t *testing.T) {
	t.Parallel()
	a := newSite(t, "here", "near", "second")
	for i := range 5 {
		a.put("here", fmt.Sprint("k", i%3), fmt.Sprint(i))
	}
	if _, err := a.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: aws.String("here"), Key: aws.String("k0")}); err != nil {
		t.Fatal(err)
	}
	a.replicate("here", "near")
	a.put("here", "new", "x")
	testcluster.Eventually(t, "only the new object has a copy", func() error {
		if got, err := a.versions("near"); err != nil || len(got) != 1 {
			return fmt.Errorf("%q, %w", got, err)
		}
		return nil
	})
	if found := a.resync("here", false); found != 6 {
		t.Errorf("the search has found %d versions", found)
	}
	a.same("here", a, "near")
	if found := a.resync("here", false); found != 0 {
		t.Errorf("%d versions lack a copy", found)
	}

	// A copy that was removed comes back only if all are asked for.
	if _, err := a.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: aws.String("near"), Key: aws.String("new"), VersionId: aws.String(a.newest("near", "new"))}); err != nil {
		t.Fatal(err)
	}
	if err := a.Nodes[0].Admin.Do(t.Context(), "POST", "/v1/replication/resync", admin.ReplicationResync{Bucket: "here", Again: true}, nil); err != nil {
		t.Fatal(err)
	}
	a.Nodes[0].Stop()
	a.Nodes[0].Start()
	a.Nodes[0].WaitServing()
	if found := a.searched("here"); found != 7 {
		t.Errorf("%d versions were copied again", found)
	}
	a.same("here", a, "near")

	rule := types.ReplicationRule{
		Status: types.ReplicationRuleStatusEnabled, Priority: aws.Int32(1), Filter: &types.ReplicationRuleFilter{},
		DeleteMarkerReplication:   &types.DeleteMarkerReplication{Status: types.DeleteMarkerReplicationStatusEnabled},
		ExistingObjectReplication: &types.ExistingObjectReplication{Status: types.ExistingObjectReplicationStatusEnabled},
		Destination:               &types.Destination{Bucket: aws.String("arn:aws:s3:::second")},
	}
	if _, err := a.PutBucketReplication(t.Context(), &s3.PutBucketReplicationInput{Bucket: aws.String("here"), ReplicationConfiguration: &types.ReplicationConfiguration{Role: &a.role, Rules: []types.ReplicationRule{rule}}}); err != nil {
		t.Fatal(err)
	}
	a.same("here", a, "second")
}

func (s *site) newest(bucket, key string) string {
	s.t.Helper()
	out, err := s.HeadObject(s.t.Context(), &s3.HeadObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		s.t.Fatal(err)
	}
	return *out.VersionId
}
