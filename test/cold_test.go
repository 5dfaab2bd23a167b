//go:build system

package test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/test/rig"
)

// TestALifecycleRuleMovesObjectsToAWiderProfile has eight nodes, which is the least for cold places.
func TestALifecycleRuleMovesObjectsToAWiderProfile(t *testing.T) {
	t.Parallel()
	c := form(t, 8, func(o *rig.Options) { o.Zones = 1 })
	first, client := c.Nodes[0].Dir, s3Client(c.Nodes[0], root(c))
	bucket(t, client, "archive")
	const objects, size = 2, 32 << 20 // more than sockets hold of a download that waits
	for i := range objects {
		key := fmt.Sprint(i)
		_, err := client.PutObject(soon(t), &s3.PutObjectInput{Bucket: aws.String("archive"), Key: &key, Body: bytes.NewReader(noise(key, size))})
		must(t, err)
	}
	takes := func(least, most float64) {
		t.Helper()
		waitFor(t, "the shards to take their room", func() error {
			used, err := shardBytes(t.Context(), c)
			if each := used / (objects * size); err == nil && (each < least || each > most) {
				err = fmt.Errorf("%.2f bytes for each byte, want %.2f to %.2f", each, least, most)
			}
			return err
		})
	}
	takes(1.66, 1.69)
	if out := mustHive(t, "placement", "status", "--hive-dir", first); !strings.Contains(out, "There are enough nodes for RS(6,2)") {
		t.Errorf("cold places are not offered:\n%s", out)
	}
	mustHive(t, "placement", "cold", "--yes", "--hive-dir", first)
	out, err := hive(t, "placement", "cold", "--yes", "--hive-dir", first)
	refused(t, out, err, "already")
	out, err = hive(t, "placement", "apply", "--without", "node8", "--yes", "--hive-dir", first)
	refused(t, out, err, "requires 8 nodes")

	_, err = client.PutBucketLifecycleConfiguration(soon(t), &s3.PutBucketLifecycleConfigurationInput{
		Bucket: aws.String("archive"), LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{{
			Status: "Enabled", Filter: &types.LifecycleRuleFilter{}, Transitions: []types.Transition{{Days: aws.Int32(1), StorageClass: "GLACIER_IR"}},
		}}},
	})
	must(t, err)
	slow, err := client.GetObject(soon(t), &s3.GetObjectInput{Bucket: aws.String("archive"), Key: aws.String("0")})
	must(t, err)
	finish := trickle(slow.Body)
	mustHive(t, "cluster", "settings", "s3.day=1s", "--hive-dir", first)
	takes(1.33, 1.36)
	data, err := finish()
	if err = errors.Join(err, slow.Body.Close()); err != nil || !bytes.Equal(data, noise("0", size)) {
		t.Errorf("a download whose shards were deleted meanwhile has %d bytes: %v", len(data), err)
	}
	must(t, c.Voters(soon(t)))
	must(t, c.Nodes[6].Kill())
	must(t, c.Nodes[7].Kill())
	for i := range objects {
		key := fmt.Sprint(i)
		var got *s3.GetObjectOutput
		waitFor(t, "an answer, which may need a new leader", func() (err error) {
			got, err = client.GetObject(soon(t), &s3.GetObjectInput{Bucket: aws.String("archive"), Key: &key})
			return err
		})
		data, err := io.ReadAll(got.Body)
		must(t, err)
		must(t, got.Body.Close())
		if got.StorageClass != "GLACIER_IR" || !bytes.Equal(data, noise(key, size)) {
			t.Errorf("%s has %d bytes in %s", key, len(data), got.StorageClass)
		}
	}
	must(t, c.Nodes[6].Start())
	must(t, c.Nodes[7].Start())
	must(t, c.Ready(soon(t)))
}

// trickle reads slowly, but so that the server does not give its client up. finish reads the rest and returns everything.
func trickle(r io.Reader) (finish func() ([]byte, error)) {
	var got bytes.Buffer
	hurry, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		var err error
		for err == nil {
			select {
			case <-tick.C:
			case <-hurry:
			}
			_, err = io.CopyN(&got, r, 64<<10)
		}
		ended <- err
	}()
	return func() ([]byte, error) {
		close(hurry)
		if err := <-ended; !errors.Is(err, io.EOF) {
			return got.Bytes(), err
		}
		return got.Bytes(), nil
	}
}

var usedGauge = regexp.MustCompile(`(?m)^hive_shard_used_bytes\S* (\S+)$`)

// shardBytes returns the size of the live shards on all nodes.
func shardBytes(ctx context.Context, c *rig.Cluster) (sum float64, err error) {
	for _, n := range c.Nodes {
		page, err := n.Admin().Read(ctx, "/v1/metrics")
		if err != nil {
			return 0, err
		}
		found := usedGauge.FindSubmatch(page)
		if found == nil {
			return 0, fmt.Errorf("%s does not tell the size of its shards", n.Name)
		}
		used, err := strconv.ParseFloat(string(found[1]), 64)
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}
