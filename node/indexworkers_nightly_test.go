//go:build nightly

package node_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/node/admin"
)

//hive:test cluster 1m
func TestBackgroundWorkReachesRemoteIndexGroups(t *testing.T) {
	c := startPlaced(t)
	away := nodeID(c.other(c.settle(nil)[0].Nodes...))
	c.AwaitVoters(t)
	c.stop(away)
	keys := numbered("key", 40)
	put(t, s3client(t, c.Cluster, c.via), placedBucket, keys...)
	c.via.Wait("pending shards", func(s admin.Status) bool { return s.Repair.OwedTo[away] > 0 })
	c.do("POST", "/v1/index/split", admin.IndexSplit{Group: "index-0"}, nil)
	c.restart()
	groups := c.settle(nil)
	c.via = c.other(slices.Concat(groups[0].Nodes, groups[1].Nodes)...)

	client, deleted := s3client(t, c.Cluster, c.via), []string{slices.Min(keys), slices.Max(keys)}
	for _, key := range deleted {
		in := &s3.DeleteObjectInput{Bucket: aws.String(placedBucket), Key: &key}
		if _, err := client.DeleteObject(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}
	c.via.Wait("handoff and garbage collection", func(s admin.Status) bool {
		return s.Repair.Owed+s.Repair.Garbage+len(s.Repair.Uncounted) == 0
	})
	for _, n := range c.Nodes {
		var s admin.Scrub
		if err := n.Admin.Do(t.Context(), "POST", "/v1/scrub", nil, &s); err != nil || s.Missing+s.Orphans > 0 {
			t.Errorf("%s: %+v, %v", n.Name, s, err)
		}
	}
	events, err := c.via.Admin.Read(t.Context(), "/v1/events?from=0&once=true")
	created, removed := bytes.Count(events, []byte("Object Created")), bytes.Count(events, []byte("Object Deleted"))
	if err != nil || created != len(keys) || removed != len(deleted) {
		t.Errorf("events of %d new and %d deleted objects, %v", created, removed, err)
	}
}
