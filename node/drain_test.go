package node_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ebs/types"

	"hive/fsm"
	"hive/internal/awscall"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/testcluster"
)

const (
	snapshotBlock  = 512 << 10
	snapshotBlocks = 40 // that are written again and again
)

// blockOf returns the i-th block that the test writes.
func blockOf(i int) []byte { return bytes.Repeat([]byte(fmt.Sprintf("%07d\n", i)), snapshotBlock/8) }

func TestADrainedNodeIsRemovedWhileAVolumeIsWrittenAndNothingIsLost(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 4)
	file := map[string]string{"AWS_PROFILE": "default", "AWS_SHARED_CREDENTIALS_FILE": c.Init.Credentials}
	root, err := awscall.FromEnvironment(func(name string) string { return file[name] }, "")
	if err != nil {
		t.Fatal(err)
	}
	client := ebs.New(ebs.Options{
		Region: testcluster.Region, BaseEndpoint: aws.String("http://" + net.JoinHostPort(c.Nodes[0].IP, cluster.APIPort)),
		Credentials: credentials.NewStaticCredentialsProvider(root.AccessKey, root.SecretKey, ""),
	})
	snapshot, err := client.StartSnapshot(t.Context(), &ebs.StartSnapshotInput{VolumeSize: aws.Int64(1)})
	if err != nil {
		t.Fatal(err)
	}
	stop, written := make(chan struct{}), make(chan int, 1)
	go func() {
		n := 0
		defer func() { written <- min(n, snapshotBlocks) }()
		for ; ; n++ {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond): // leaves processor time for the rest
			}
			at := n % snapshotBlocks
			block := blockOf(at)
			sum := sha256.Sum256(block)
			_, err := client.PutSnapshotBlock(t.Context(), &ebs.PutSnapshotBlockInput{
				SnapshotId: snapshot.SnapshotId, BlockIndex: aws.Int32(int32(at)), BlockData: bytes.NewReader(block), DataLength: aws.Int32(snapshotBlock),
				Checksum: aws.String(base64.StdEncoding.EncodeToString(sum[:])), ChecksumAlgorithm: types.ChecksumAlgorithmChecksumAlgorithmSha256,
			})
			if err != nil {
				t.Errorf("block %d: %v", n, err)
				return
			}
		}
	}()
	look := func(n *testcluster.Node) (d admin.Drain, err error) {
		return d, c.Nodes[0].Admin.Do(t.Context(), "GET", "/v1/drain?node="+n.Name, nil, &d)
	}
	i := 1 + slices.IndexFunc(c.Nodes[1:], func(n *testcluster.Node) bool {
		d, err := look(n)
		if err != nil {
			t.Fatal(err)
		}
		return d.LogCopies > 0
	})
	leaving := c.Nodes[i]
	var now admin.Drain
	if err := c.Nodes[0].Admin.Do(t.Context(), "POST", "/v1/drain", admin.DrainChange{Node: fsm.NodeID(leaving.Name)}, &now); err != nil {
		t.Fatal(err)
	}
	testcluster.Eventually(t, leaving.Name+" to be drained", func() error {
		d, err := look(leaving)
		if err == nil && d.State != admin.DrainDone {
			err = fmt.Errorf("%+v", d)
		}
		return err
	})
	if err := c.Nodes[0].Admin.Change(t.Context(), admin.Change{Action: admin.RemoveNode, Node: fsm.NodeID(leaving.Name)}, func(admin.Progress) {}); err != nil {
		t.Fatal(err)
	}
	leaving.Stop()
	c.Nodes = slices.Delete(c.Nodes, i, i+1)
	close(stop)
	n := <-written
	if _, err := client.CompleteSnapshot(t.Context(), &ebs.CompleteSnapshotInput{SnapshotId: snapshot.SnapshotId, ChangedBlocksCount: aws.Int32(int32(n))}); err != nil {
		t.Fatal(err)
	}
	testcluster.Eventually(t, "the blocks", func() error {
		list, err := client.ListSnapshotBlocks(t.Context(), &ebs.ListSnapshotBlocksInput{SnapshotId: snapshot.SnapshotId, MaxResults: aws.Int32(2048)})
		if err != nil {
			return err
		}
		if len(list.Blocks) != n {
			return fmt.Errorf("%d blocks, %d were written", len(list.Blocks), n)
		}
		for _, b := range list.Blocks {
			got, err := client.GetSnapshotBlock(t.Context(), &ebs.GetSnapshotBlockInput{SnapshotId: snapshot.SnapshotId, BlockIndex: b.BlockIndex, BlockToken: b.BlockToken})
			if err != nil {
				return err
			}
			have, err := io.ReadAll(got.BlockData)
			if err = errors.Join(err, got.BlockData.Close()); err != nil {
				return err
			}
			if !bytes.Equal(have, blockOf(int(*b.BlockIndex))) {
				t.Fatalf("block %d is not what was written", *b.BlockIndex)
			}
		}
		return nil
	})
}
