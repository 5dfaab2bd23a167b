//go:build system && nightly

package test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ebs/types"

	"hive/test/rig"
)

// TestTenNodesThroughTheirYears lets a cluster of the first release be upgraded, grow to ten nodes, be upgraded again, shrink, lose a
// node and lose power, while clients write objects and the blocks of a volume. Whatever was acknowledged is read at the end.
//
//hive:test cluster 15m
func TestTenNodesThroughTheirYears(t *testing.T) {
	installed := filepath.Join(shortDir(t), "hive")
	install(t, release(t, "0.1.0"), installed)
	c := form(t, 3, func(o *rig.Options) { o.Bin = installed })
	first := c.Nodes[0].Dir
	objects, blocks := newLoad(t, c, "years"), newBlocks(t, c)
	objects.pause = blockPause
	objects.start(t, 3)
	blocks.start(t)
	step := func(what string) {
		t.Helper()
		objects.progress(t, 40)
		blocks.progress(t, 10)
		t.Logf("%s: %s; %d objects and %d blocks", time.Now().Format(time.TimeOnly), what, objects.count(), blocks.count())
	}
	step("three nodes of the first release")

	// The first node is restarted by hand, the others by a command, because their version cannot restart itself.
	install(t, program(t), installed)
	restart := func(n *rig.Node) {
		t.Helper()
		must(t, n.Stop(soon(t)))
		must(t, n.Start())
		must(t, c.Ready(soon(t)))
	}
	restart(c.Nodes[0])
	if out, err := hive(t, "upgrade", "apply", "--yes", "--hive-dir", first); err == nil || !strings.Contains(out, "--with") {
		t.Errorf("nodes of the first release restart themselves: %v\n%s", err, out)
	}
	for _, n := range c.Nodes[1:] {
		restart(n)
	}
	waitFor(t, "the new version's features", func() error {
		_, err := tryAWS(t, c.Nodes[1], root(c), "kms", "create-key")
		return err
	})
	step("upgraded")

	add(t, c, 7)
	mustHive(t, "placement", "apply", "--yes", "--hive-dir", first)
	step("ten nodes")
	settled(t, first, 10*time.Minute)
	step("spread")

	install(t, program(t), installed)
	mustHive(t, "upgrade", "apply", "--yes", "--hive-dir", first)
	step("all ten restarted one by one")

	for _, n := range slices.Clone(c.Nodes[3:6]) {
		mustHive(t, "node", "drain", n.Name, "--yes", "--hive-dir", first)
		mustHive(t, "node", "remove", n.Name, "--yes", "--hive-dir", first)
		must(t, n.Kill())
		c.Nodes = slices.DeleteFunc(c.Nodes, func(x *rig.Node) bool { return x == n })
		step(n.Name + " drained and removed")
	}
	dead := c.Nodes[5]
	must(t, dead.Kill())
	mustHive(t, "node", "remove", dead.Name, "--yes", "--force", "--hive-dir", first)
	c.Nodes = slices.DeleteFunc(c.Nodes, func(x *rig.Node) bool { return x == dead })
	step(dead.Name + " killed and removed")
	settled(t, first, 10*time.Minute)
	objects.stop()
	blocks.stop()
	for _, n := range c.Nodes {
		must(t, n.Kill())
	}
	for _, n := range c.Nodes {
		must(t, n.Start())
	}
	must(t, c.Ready(soon(t)))
	objects.verify(t, s3Client(c.Nodes[1], root(c)), s3Client(c.Nodes[4], root(c)))
	blocks.verify(t)
}

// blocks writes the blocks of a snapshot, which go through the log of a volume, and remembers which were acknowledged.
type blocks struct {
	c        *rig.Cluster
	k        key
	snapshot string

	mu     sync.Mutex // guards the fields below
	acked  map[int32]bool
	cancel context.CancelFunc
	done   chan struct{}
}

const (
	blockSize  = 512 << 10
	blockPause = 200 * time.Millisecond
)

func (b *blocks) client(i int) *ebs.Client {
	n := b.c.Nodes[i%len(b.c.Nodes)]
	return ebs.New(ebs.Options{Region: rig.Region, BaseEndpoint: aws.String("http://" + n.IP + ":9999"), Credentials: credentials.NewStaticCredentialsProvider(b.k.id, b.k.secret, "")})
}

func newBlocks(t *testing.T, c *rig.Cluster) *blocks {
	t.Helper()
	b := &blocks{c: c, k: root(c), acked: map[int32]bool{}, done: make(chan struct{})}
	out, err := b.client(0).StartSnapshot(soon(t), &ebs.StartSnapshotInput{VolumeSize: aws.Int64(8), Timeout: aws.Int32(4320)})
	must(t, err)
	b.snapshot = *out.SnapshotId
	return b
}

func (b *blocks) start(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	b.cancel = cancel
	go func() {
		defer close(b.done)
		for i := int32(0); ctx.Err() == nil; i = (i + 1) % (8 << 30 / blockSize) {
			time.Sleep(blockPause)
			for !b.write(ctx, i) { // a block in doubt would make the number of blocks uncertain
				time.Sleep(100 * time.Millisecond)
			}
		}
	}()
	t.Cleanup(b.stop)
}

func (b *blocks) write(ctx context.Context, i int32) (acked bool) {
	data := noise(fmt.Sprint("block ", i), blockSize)
	sum := sha256.Sum256(data)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	_, err := b.client(0).PutSnapshotBlock(ctx, &ebs.PutSnapshotBlockInput{
		SnapshotId: &b.snapshot, BlockIndex: &i, BlockData: bytes.NewReader(data), DataLength: aws.Int32(blockSize),
		Checksum: aws.String(base64.StdEncoding.EncodeToString(sum[:])), ChecksumAlgorithm: types.ChecksumAlgorithmChecksumAlgorithmSha256,
	})
	if err != nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.acked[i] = true
	return true
}

func (b *blocks) stop() {
	b.cancel()
	<-b.done
}

func (b *blocks) count() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.acked)
}

func (b *blocks) progress(t *testing.T, n int) {
	t.Helper()
	want := b.count() + n
	waitFor(t, fmt.Sprintf("%d more acknowledged blocks", n), func() error {
		if have := b.count(); have < want {
			return fmt.Errorf("%d of %d", have, want)
		}
		return nil
	})
}

// verify completes the snapshot and reads every block that was acknowledged.
func (b *blocks) verify(t *testing.T) {
	t.Helper()
	waitFor(t, "the snapshot to complete", func() error {
		out, err := b.client(1).CompleteSnapshot(soon(t), &ebs.CompleteSnapshotInput{SnapshotId: &b.snapshot, ChangedBlocksCount: aws.Int32(int32(b.count()))})
		if err == nil && out.Status != types.StatusCompleted {
			err = fmt.Errorf("it is %s", out.Status)
		}
		return err
	})
	tokens := map[int32]string{}
	pages := ebs.NewListSnapshotBlocksPaginator(b.client(1), &ebs.ListSnapshotBlocksInput{SnapshotId: &b.snapshot})
	for pages.HasMorePages() {
		page, err := pages.NextPage(soon(t))
		must(t, err)
		for _, x := range page.Blocks {
			tokens[*x.BlockIndex] = *x.BlockToken
		}
	}
	for i := range b.acked {
		out, err := b.client(int(i)).GetSnapshotBlock(soon(t), &ebs.GetSnapshotBlockInput{SnapshotId: &b.snapshot, BlockIndex: &i, BlockToken: aws.String(tokens[i])})
		must(t, err)
		data, err := io.ReadAll(out.BlockData)
		must(t, errors.Join(err, out.BlockData.Close()))
		if !bytes.Equal(data, noise(fmt.Sprint("block ", i), blockSize)) {
			t.Fatalf("block %d is not what was written", i)
		}
	}
}
