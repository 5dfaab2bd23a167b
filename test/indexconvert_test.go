//go:build system && nightly

package test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"

	"hive/node/admin"
	"hive/test/rig"
)

var convertedKeys = flag.Int("converted-keys", 10_000_000, "keys in the index of the last release; at least 300,000")

func convertedKey(i int) string { return fmt.Sprintf("%08d", i) } // as in testdata/recordkeys.go

// TestTheIndexOfTheSecondReleaseConvertsUnderLoad upgrades six nodes that each have the whole index. With default
// settings it must divide itself while clients use it, resume after all nodes are killed, and list every key afterward.
//
//hive:test cluster 45m
func TestTheIndexOfTheSecondReleaseConvertsUnderLoad(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	installed := filepath.Join(shortDir(t), "hive")
	install(t, release(t, "0.2.0"), installed)
	c := form(t, 6, func(o *rig.Options) { o.Bin = installed })
	c.ScanTime = 10 * time.Minute
	objects := newLoad(t, c, "many")
	recordKeys(ctx, t, c, objects.bucket)
	install(t, program(t), installed)
	began := time.Now()
	must(t, c.StartAll(ctx))
	t.Logf("the nodes started in %s", time.Since(began))

	began = time.Now()
	stop := useKeys(t, objects)
	awaitIndex(ctx, t, c, func(all []admin.IndexGroup) bool { return len(all) > 1 && all[1].Keys > 0 })
	stop()
	must(t, c.KillAll())
	must(t, c.StartAll(ctx))
	stop = useKeys(t, objects)
	all := awaitIndex(ctx, t, c, func(all []admin.IndexGroup) bool {
		return !slices.ContainsFunc(all, func(g admin.IndexGroup) bool {
			return g.State != admin.IndexReady || g.Keys > 4_000_000 || len(g.Nodes) == 0 || len(g.Nodes) > 5
		})
	})
	stop()
	t.Logf("converted in %s: %+v", time.Since(began), all)
	t.Logf("%d writes are in doubt", len(objects.doubt))
	clear(objects.doubt) // their keys may still have the empty object
	objects.verify(t)

	began = time.Now()
	var lists errgroup.Group
	for i, client := range objects.clients {
		n := len(objects.clients)
		lists.Go(func() error {
			return listsKeys(ctx, client, objects.bucket, *convertedKeys*i/n, *convertedKeys*(i+1)/n)
		})
	}
	must(t, lists.Wait())
	t.Logf("%d keys listed in %s", *convertedKeys, time.Since(began))
}

// recordKeys stops the cluster, and has the release's state machine write the keys. Requests would take hours.
func recordKeys(ctx context.Context, t *testing.T, c *rig.Cluster, bucket string) {
	t.Helper()
	must(t, c.SameStates(ctx))
	must(t, c.Stop(ctx))
	dir := func(n *rig.Node) string { return filepath.Join(n.Dir, "raft", "index-0") }
	first := dir(c.Nodes[0])
	recorder := release(t, "0.2.0", "test/testdata/recordkeys.go")
	record := exec.CommandContext(ctx, recorder, first, bucket, fmt.Sprint(*convertedKeys))
	record.Stderr = t.Output()
	must(t, record.Run())
	for _, n := range c.Nodes[1:] {
		must(t, os.RemoveAll(filepath.Join(dir(n), "snapshots")))
		sh(t, first, fmt.Sprintf("cp state.db %[1]s && cp -al snapshots %[1]s && sync %[1]s/state.db", dir(n)))
	}
}

// useKeys overwrites and reads keys all over the index until stop is called.
func useKeys(t *testing.T, l *load) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	var took []time.Duration
	for _, client := range l.clients {
		all.Go(func() {
			for pace := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-pace {
				began := time.Now()
				l.write(ctx, client, convertedKey(rand.IntN(*convertedKeys)), 4096)
				key := convertedKey(rand.IntN(*convertedKeys))
				_, err := client.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: &l.bucket, Key: &key})
				if code(err) == "NotFound" {
					t.Errorf("%s is missing", key)
				}
				l.mu.Lock()
				if took = append(took, time.Since(began)); err != nil {
					l.errs["HEAD "+code(err)]++
				}
				l.mu.Unlock()
			}
		})
	}
	stop = sync.OnceFunc(func() {
		cancel()
		all.Wait()
		slices.Sort(took)
		n := len(took)
		t.Logf("%d pairs of PUT and HEAD: median %s, p99 %s, longest %s", n, took[n/2], took[n*99/100], took[n-1])
	})
	t.Cleanup(stop)
	return stop
}

// awaitIndex polls slowly, because each answer counts all keys.
func awaitIndex(ctx context.Context, t *testing.T, c *rig.Cluster, done func([]admin.IndexGroup) bool) []admin.IndexGroup {
	t.Helper()
	for pace := time.Tick(10 * time.Second); ; <-pace {
		all, err := c.Nodes[0].IndexGroups(ctx)
		if err == nil && done(all) {
			return all
		}
		if ctx.Err() != nil {
			t.Fatalf("the index: %+v, %v", all, err)
		}
	}
}

// listsKeys checks that a listing has exactly the keys of a range, in order.
func listsKeys(ctx context.Context, client *s3.Client, bucket string, next, end int) error {
	pages := s3.NewListObjectsV2Paginator(client, &s3.ListObjectsV2Input{
		Bucket: &bucket, StartAfter: aws.String(convertedKey(next - 1)),
	})
	for next < end {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return fmt.Errorf("at key %d: %w", next, err)
		}
		for _, o := range page.Contents {
			if *o.Key != convertedKey(next) {
				return fmt.Errorf("%s is listed in place of %s", *o.Key, convertedKey(next))
			}
			next++
		}
	}
	return nil
}
