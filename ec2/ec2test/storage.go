package ec2test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"net/http/httptest"
	"slices"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	ebssdk "github.com/aws/aws-sdk-go-v2/service/ebs"
	ebstypes "github.com/aws/aws-sdk-go-v2/service/ebs/types"

	"hive/awsd"
	"hive/awsd/api/ebsapi"
	"hive/awsd/catalogue/cataloguetest"
	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/service/iam/actions"
)

// BlockSize is that of the EBS direct APIs.
const BlockSize = 512 << 10

// Storage is the volumes' engine in memory. Volumes have no content: only what is put by block has.
type Storage struct {
	Control *fsmtest.Group
	Mu      sync.Mutex // guards what is below
	Blocks  map[fsm.SnapshotID]map[int64][]byte
	Broken  error // of every call
	Freezes int
}

func (m *Storage) Freeze(ctx context.Context, id fsm.SnapshotID) error {
	m.Mu.Lock()
	m.Freezes++
	err := m.Broken
	m.Mu.Unlock()
	if err != nil {
		return err
	}
	return m.FinishBuilder(ctx, id)
}

func (m *Storage) WriteBuilder(_ context.Context, id fsm.SnapshotID, p []byte, off int64) error {
	m.Mu.Lock()
	defer m.Mu.Unlock()
	if m.Blocks[id] == nil {
		m.Blocks[id] = map[int64][]byte{}
	}
	for at := int64(0); at < int64(len(p)); at += BlockSize {
		end := min(at+BlockSize, int64(len(p)))
		block := make([]byte, BlockSize)
		copy(block, p[at:end])
		m.Blocks[id][(off+at)/BlockSize] = block
	}
	return m.Broken
}

func (m *Storage) FinishBuilder(ctx context.Context, id fsm.SnapshotID) error {
	m.Mu.Lock()
	broken := m.Broken
	m.Mu.Unlock()
	if broken != nil {
		return broken
	}
	var generation uint64
	err := m.Control.View(func(v *fsm.View) error {
		s, _ := fsm.Snapshots.Get(v, id)
		x, _ := fsm.Volumes.Get(v, s.Volume)
		generation = x.Generation
		return nil
	})
	if err != nil {
		return err
	}
	return m.Control.Propose(ctx, &fsm.CompleteSnapshot{ID: id, Generation: generation, Now: 1})
}

func (m *Storage) ReadSnapshot(_ context.Context, id fsm.SnapshotID, p []byte, off int64) error {
	m.Mu.Lock()
	defer m.Mu.Unlock()
	clear(p)
	copy(p, m.Blocks[id][off/BlockSize])
	return m.Broken
}

func (m *Storage) SnapshotExtents(_ context.Context, id fsm.SnapshotID, off, n int64, yield func(off, n int64) bool) error {
	m.Mu.Lock()
	defer m.Mu.Unlock()
	var indexes []int64
	for i := range m.Blocks[id] {
		indexes = append(indexes, i)
	}
	slices.Sort(indexes)
	for _, i := range indexes {
		// One page of each block is told, so that callers must round.
		if at := i*BlockSize + 4096; at >= off && at < off+n && !yield(at, 4096) {
			return nil
		}
	}
	return m.Broken
}

func (r *Rig) SnapshotRecord(id string) (x fsm.Snapshot) {
	r.T.Helper()
	r.View(func(v *fsm.View) { x, _ = fsm.Snapshots.Get(v, fsm.SnapshotID(id)) })
	return x
}

func (r *Rig) VolumeRecord(id string) (x fsm.Volume) {
	r.T.Helper()
	r.View(func(v *fsm.View) { x, _ = fsm.Volumes.Get(v, fsm.VolumeID(id)) })
	return x
}

// BuildSnapshot makes a completed snapshot of 1 GiB with blocks that are filled with a byte each.
func (r *Rig) BuildSnapshot(content map[int64]byte) string {
	r.T.Helper()
	out, err := r.EBS.StartSnapshot(r.T.Context(), &ebssdk.StartSnapshotInput{VolumeSize: aws.Int64(1)})
	r.NoError(err)
	for i, b := range content {
		r.NoError(r.PutBlock(*out.SnapshotId, i, bytes.Repeat([]byte{b}, BlockSize)))
	}
	_, err = r.EBS.CompleteSnapshot(r.T.Context(), &ebssdk.CompleteSnapshotInput{SnapshotId: out.SnapshotId, ChangedBlocksCount: aws.Int32(int32(len(content)))})
	r.NoError(err)
	return *out.SnapshotId
}

func (r *Rig) PutBlock(id string, index int64, data []byte) error {
	sum := sha256.Sum256(data)
	_, err := r.EBS.PutSnapshotBlock(r.T.Context(), &ebssdk.PutSnapshotBlockInput{
		SnapshotId: &id, BlockIndex: aws.Int32(int32(index)), BlockData: bytes.NewReader(data), DataLength: aws.Int32(int32(len(data))),
		Checksum: aws.String(base64.StdEncoding.EncodeToString(sum[:])), ChecksumAlgorithm: ebstypes.ChecksumAlgorithmChecksumAlgorithmSha256,
	})
	return err
}

// ServeEBS serves the EBS direct APIs, and creates their clients.
func (r *Rig) ServeEBS(direct any) {
	t := r.T
	door := awsd.New(awsd.Config{Region: Region, Keys: TwoUsers{}, Authorizer: TwoUsers{}, Services: []awsd.Service{
		{API: ebsapi.API(), Handlers: ebsapi.Bind(direct), Access: actions.New(Region, r.Group.View).Access("ebs")},
	}})
	srv := httptest.NewServer(cataloguetest.Watch(t, door))
	t.Cleanup(srv.Close)
	as := func(key string) *ebssdk.Client {
		return ebssdk.New(ebssdk.Options{Region: Region, BaseEndpoint: &srv.URL, RetryMaxAttempts: 1,
			Credentials: credentials.NewStaticCredentialsProvider(key, "secret", "")})
	}
	r.EBS, r.BobEBS = as("AKIAALICE"), as("AKIABOB")
}
