// Package ebsdirect implements the EBS direct APIs, which read and write snapshots block by block. It stores no
// blocks itself: the volume engine does.
package ebsdirect

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ebs/types"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/api/ebsapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/fsm"
	"hive/service"
)

// BlockSize is the size in bytes of the blocks that the EBS direct APIs carry.
const BlockSize = 512 << 10

const blocksPerGiB = (1 << 30) / BlockSize

// blockTokenLife is the reported lifetime of block tokens, as in AWS. They do not actually expire.
const blockTokenLife = 7 * 24 * time.Hour

// Blocks is what the EBS direct APIs need of the volumes' engine, from any node.
type Blocks interface {
	WriteBuilder(ctx context.Context, id fsm.SnapshotID, p []byte, off int64) error
	FinishBuilder(ctx context.Context, id fsm.SnapshotID) error
	// ReadSnapshot fills p from a completed snapshot.
	ReadSnapshot(ctx context.Context, id fsm.SnapshotID, p []byte, off int64) error
	// SnapshotExtents yields the runs of a completed snapshot within [off, off+n) that were ever written, in order.
	SnapshotExtents(ctx context.Context, id fsm.SnapshotID, off, n int64, yield func(off, n int64) bool) error
}

// Snapshots is the part of EC2 that places and encrypts snapshots.
type Snapshots interface {
	DecideSnapshot(context.Context, *principal.Caller, func(*fsm.View, base.SnapshotFactory) (fsm.Command, error)) error
	AuthorizeRead(context.Context, *principal.Caller, fsm.Snapshot) error
	KeyName(v *fsm.View, account fsm.AccountID, sealed []byte, given string) string
}

// Service implements the operations.
type Service struct {
	*base.Core
	snapshots Snapshots
	blocks    Blocks
}

// New returns a Service. It shares EC2's core, because its snapshots are EC2's resources.
func New(core *base.Core, snapshots Snapshots, blocks Blocks) *Service {
	return &Service{core, snapshots, blocks}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{API: ebsapi.API(), Handlers: ebsapi.Bind(s)}
}

// Reasons of a ValidationException.
const (
	reasonParameter = "INVALID_PARAMETER_VALUE"
	reasonSnapshot  = "INVALID_SNAPSHOT_ID"
	reasonBlock     = "INVALID_BLOCK"
	reasonToken     = "INVALID_BLOCK_TOKEN"
	reasonPage      = "INVALID_PAGE_TOKEN"
	reasonTag       = "INVALID_TAG"
	reasonSize      = "INVALID_VOLUME_SIZE"
	reasonUnrelated = "UNRELATED_SNAPSHOTS"
)

func invalidBlocks(reason, format string, args ...any) *protocol.Error {
	e := protocol.Errorf(http.StatusBadRequest, "ValidationException", format, args...)
	e.Fields = []protocol.Field{{Name: "Reason", Value: reason}}
	return e
}

func noSnapshot(id string) *protocol.Error {
	e := protocol.Errorf(http.StatusNotFound, "ResourceNotFoundException", "The snapshot '%s' does not exist.", id)
	e.Fields = []protocol.Field{{Name: "Reason", Value: "SNAPSHOT_NOT_FOUND"}}
	return e
}

// snapshot returns the caller's snapshot if it is in the given state. It tries the local state before a strong read.
func (s *Service) snapshot(ctx context.Context, c *principal.Caller, id *string, state string) (fsm.Snapshot, error) {
	name := aws.ToString(id)
	if base.CheckID("snap", name) != nil {
		return fsm.Snapshot{}, invalidBlocks(reasonSnapshot, "The snapshot id '%s' is not valid.", name)
	}
	var x fsm.Snapshot
	look := func(v *fsm.View) error {
		var ok bool
		if x, ok = fsm.Snapshots.Get(v, fsm.SnapshotID(name)); !ok ||
			x.Account != base.Account(c) && (state != fsm.SnapshotCompleted || !x.UsableBy(v, base.Account(c))) {
			return noSnapshot(name)
		}
		return nil
	}
	err := s.Control.View(look)
	if err != nil || x.State != state {
		err = s.Steps.Read(ctx, look)
	}
	if err == nil && x.State != state {
		err = invalidBlocks(reasonSnapshot, "The snapshot '%s' is in the state '%s': it must be %s.", name, x.State, state)
	}
	if err == nil && state == fsm.SnapshotPending && (!x.Direct || x.Recoded) {
		err = invalidBlocks(reasonSnapshot, "The snapshot '%s' was created from a volume or by copying, so blocks cannot be written to it.", name)
	}
	return x, err
}

// engineError translates a failure of the engine. The snapshot may have been deleted or completed meanwhile.
func (s *Service) engineError(ctx context.Context, c *principal.Caller, x fsm.Snapshot, err error) error {
	if _, now := s.snapshot(ctx, c, aws.String(string(x.ID)), x.State); now != nil {
		return now
	}
	return errors.Join(protocol.Errorf(http.StatusInternalServerError, "InternalServerException",
		"The blocks of snapshot '%s' are temporarily unavailable. Try again.", x.ID), err)
}

// StartSnapshot creates a pending snapshot, empty or with the content of a parent.
func (s *Service) StartSnapshot(
	ctx context.Context, c *principal.Caller, in *ebs.StartSnapshotInput,
) (*ebs.StartSnapshotOutput, error) {
	tags, err := checkStart(in)
	if err != nil {
		return nil, err
	}
	var once *fsm.ClientToken
	if token := aws.ToString(in.ClientToken); token != "" {
		if once, err = operation.NewClientToken(c, in, token, s.Clock()); err != nil {
			return nil, err
		}
	}
	var x fsm.Snapshot
	decide := func(v *fsm.View, create base.SnapshotFactory) (fsm.Command, error) {
		if once != nil {
			if used, ok := fsm.TokenUsed(v, once.Account, once.Op, once.Token); ok {
				return nil, repeated(v, once, used, &x)
			}
		}
		cmd, err := startCommand(v, c, in, create)
		if err != nil {
			return nil, err
		}
		if cmd.Tags, cmd.Once = tags, once; once != nil {
			once.IDs = []string{string(cmd.Snapshot.ID)}
		}
		x = cmd.Snapshot
		x.Size, x.Key = cmd.Builder.Size, cmd.Builder.Key
		return cmd, nil
	}
	var keyARN string
	err = s.snapshots.DecideSnapshot(ctx, c, func(v *fsm.View, create base.SnapshotFactory) (fsm.Command, error) {
		cmd, err := decide(v, create)
		keyARN = s.snapshots.KeyName(v, x.Account, x.Key, "")
		return cmd, err
	})
	if err != nil {
		return nil, keyRefusal(err)
	}
	s.Changed(ctx, c, "snapshot started", "snapshot", x.ID, "size_gib", x.Size)
	sse := types.SSETypeNone
	if len(x.Key) > 0 {
		sse = types.SSETypeSseKms
	}
	return &ebs.StartSnapshotOutput{
		SnapshotId: aws.String(string(x.ID)), OwnerId: aws.String(string(x.Account)), Status: types.StatusPending,
		StartTime:  base.Time(x.Started),
		VolumeSize: aws.Int64(x.Size), BlockSize: aws.Int32(BlockSize), Description: aws.String(x.Description), Tags: in.Tags,
		ParentSnapshotId: in.ParentSnapshotId, SseType: sse, KmsKeyArn: operation.Optional(keyARN),
	}, nil
}

// keyRefusal translates EC2's errors about KMS keys.
func keyRefusal(err error) error {
	refusal := (*protocol.Error)(nil)
	if !errors.As(err, &refusal) || !slices.Contains([]string{"CustomerKeyHasBeenRevoked", "UnauthorizedOperation",
		"InvalidParameterValue"}, refusal.Code) {
		return err
	}
	return invalidBlocks("INVALID_CUSTOMER_KEY", "The KMS key cannot be used: %s", refusal.Message)
}

// repeated handles a used client token: it sets x to the token's snapshot, or reports a conflict.
func repeated(v *fsm.View, once *fsm.ClientToken, used fsm.ClientToken, x *fsm.Snapshot) error {
	var ok bool
	if *x, ok = fsm.Snapshots.Get(v, fsm.SnapshotID(used.IDs[0])); !ok || x.RecycledBy != "" || !used.Same(once.Hash) {
		return protocol.Errorf(http.StatusConflict, "ConflictException",
			"The client token '%s' was used for another request.", once.Token)
	}
	return nil
}

// checkStart validates what does not depend on the state.
func checkStart(in *ebs.StartSnapshotInput) ([]fsm.Tag, error) {
	if aws.ToString(in.KmsKeyArn) != "" && !aws.ToBool(in.Encrypted) {
		return nil, invalidBlocks(reasonParameter, "KmsKeyArn is only for encrypted snapshots.")
	}
	switch size := aws.ToInt64(in.VolumeSize); {
	case size < 1 || size > 65536:
		return nil, invalidBlocks(reasonSize,
			"The volume size of %d GiB is not valid: specify a value from 1 to 65536.", size)
	case len(aws.ToString(in.Description)) > base.MaxDescription:
		return nil, invalidBlocks(reasonParameter, "The description has more than %d characters.", base.MaxDescription)
	case len(aws.ToString(in.ClientToken)) > 255:
		return nil, invalidBlocks(reasonParameter, "The client token has more than 255 characters.")
	case in.Timeout != nil && (*in.Timeout < 10 || *in.Timeout > 4320):
		return nil, invalidBlocks(reasonParameter,
			"The timeout of %d minutes is not valid: specify a value from 10 to 4320.", *in.Timeout)
	}
	list := make([]ec2types.Tag, 0, len(in.Tags))
	for _, t := range in.Tags {
		list = append(list, ec2types.Tag{Key: t.Key, Value: t.Value})
	}
	tags, err := base.ValidTags(list)
	if err != nil {
		return nil, invalidBlocks(reasonTag, "The tags are not valid: %v", err)
	}
	return tags, nil
}

func startCommand(
	v *fsm.View, c *principal.Caller, in *ebs.StartSnapshotInput, create base.SnapshotFactory,
) (*fsm.CreateSnapshot, error) {
	var parent *fsm.Snapshot
	if in.ParentSnapshotId != nil {
		p, ok := fsm.Snapshots.Get(v, fsm.SnapshotID(*in.ParentSnapshotId))
		switch {
		case !ok || p.Account != base.Account(c):
			return nil, noSnapshot(*in.ParentSnapshotId)
		case p.State != fsm.SnapshotCompleted:
			return nil, invalidBlocks(reasonSnapshot, "The snapshot '%s' is not completed.", p.ID)
		case p.Size > *in.VolumeSize:
			return nil, invalidBlocks(reasonSize, "The volume size of %d GiB is smaller than the parent snapshot: %d GiB.",
				*in.VolumeSize, p.Size)
		}
		parent = &p
	}
	cmd, err := create(base.SnapshotSpec{
		Description: aws.ToString(in.Description), Size: *in.VolumeSize, Parent: parent,
		Encrypted: aws.ToBool(in.Encrypted), Key: aws.ToString(in.KmsKeyArn),
	})
	if err != nil {
		return nil, err
	}
	cmd.Snapshot.Timeout = aws.ToInt32(in.Timeout)
	return cmd, nil
}

// PutSnapshotBlock writes one block of a pending snapshot.
func (s *Service) PutSnapshotBlock(
	ctx context.Context, c *principal.Caller, in *ebs.PutSnapshotBlockInput,
) (*ebs.PutSnapshotBlockOutput, error) {
	x, err := s.snapshot(ctx, c, in.SnapshotId, fsm.SnapshotPending)
	if err != nil {
		return nil, err
	}
	if err := checkBlock(x, in.BlockIndex); err != nil {
		return nil, err
	}
	if n := aws.ToInt32(in.DataLength); n != BlockSize {
		return nil, invalidBlocks(reasonBlock, "The data length of %d bytes is not valid: the block size is %d.",
			n, BlockSize)
	}
	data := make([]byte, BlockSize+1)
	n, err := io.ReadFull(in.BlockData, data)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) && err != io.EOF {
		return nil, err
	}
	sum := sha256.Sum256(data[:n])
	switch text := base64.StdEncoding.EncodeToString(sum[:]); {
	case n != BlockSize:
		return nil, invalidBlocks(reasonBlock, "The block has %d bytes, not %d.", n, BlockSize)
	case text != aws.ToString(in.Checksum):
		return nil, invalidBlocks(reasonBlock, "The checksum does not match the block: the SHA256 of the received data is %s.", text)
	}
	if err := s.blocks.WriteBuilder(ctx, x.ID, data[:n], int64(*in.BlockIndex)*BlockSize); err != nil {
		return nil, s.engineError(ctx, c, x, err)
	}
	return &ebs.PutSnapshotBlockOutput{
		Checksum: in.Checksum, ChecksumAlgorithm: types.ChecksumAlgorithmChecksumAlgorithmSha256,
	}, nil
}

func checkBlock(x fsm.Snapshot, index *int32) error {
	if i := int64(aws.ToInt32(index)); i < 0 || i >= x.Size*blocksPerGiB {
		return invalidBlocks(reasonBlock, "The block %d is not within the snapshot: it has %d blocks.",
			i, x.Size*blocksPerGiB)
	}
	return nil
}

// CompleteSnapshot seals a snapshot. ChangedBlocksCount is not verified, because blocks may have been written twice.
func (s *Service) CompleteSnapshot(
	ctx context.Context, c *principal.Caller, in *ebs.CompleteSnapshotInput,
) (*ebs.CompleteSnapshotOutput, error) {
	x, err := s.snapshot(ctx, c, in.SnapshotId, fsm.SnapshotPending)
	switch {
	case err != nil && x.State == fsm.SnapshotCompleted && x.Direct && x.Account == base.Account(c):
		return &ebs.CompleteSnapshotOutput{Status: types.StatusCompleted}, nil // asked again
	case err != nil:
		return nil, err
	case aws.ToInt32(in.ChangedBlocksCount) < 0:
		return nil, invalidBlocks(reasonParameter, "The count of changed blocks must not be negative.")
	case in.Checksum != nil:
		return nil, invalidBlocks(reasonParameter,
			"Aggregate checksums are not supported: each block is verified individually. Omit the checksum.")
	}
	if err := s.blocks.FinishBuilder(ctx, x.ID); err != nil {
		return nil, s.engineError(ctx, c, x, err)
	}
	s.Changed(ctx, c, "snapshot completed", "snapshot", x.ID)
	return &ebs.CompleteSnapshotOutput{Status: types.StatusCompleted}, nil
}

// blockToken identifies a block of a snapshot. It is not a secret: IAM controls access.
func blockToken(id fsm.SnapshotID, index int64) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "block %s %d", id, index))
	return base64.StdEncoding.EncodeToString(sum[:24])
}

// GetSnapshotBlock reads one block of a completed snapshot.
func (s *Service) GetSnapshotBlock(
	ctx context.Context, c *principal.Caller, in *ebs.GetSnapshotBlockInput,
) (*ebs.GetSnapshotBlockOutput, error) {
	x, err := s.snapshot(ctx, c, in.SnapshotId, fsm.SnapshotCompleted)
	if err != nil {
		return nil, err
	}
	if err := checkBlock(x, in.BlockIndex); err != nil {
		return nil, err
	}
	index := int64(*in.BlockIndex)
	if aws.ToString(in.BlockToken) != blockToken(x.ID, index) {
		return nil, invalidBlocks(reasonToken, "The block token is not valid for block %d of snapshot '%s'.", index, x.ID)
	}
	if err := s.snapshots.AuthorizeRead(ctx, c, x); err != nil {
		return nil, keyRefusal(err)
	}
	data := make([]byte, BlockSize)
	if err := s.blocks.ReadSnapshot(ctx, x.ID, data, index*BlockSize); err != nil {
		return nil, s.engineError(ctx, c, x, err)
	}
	sum := sha256.Sum256(data)
	return &ebs.GetSnapshotBlockOutput{
		BlockData: io.NopCloser(bytes.NewReader(data)), DataLength: aws.Int32(BlockSize),
		Checksum:          aws.String(base64.StdEncoding.EncodeToString(sum[:])),
		ChecksumAlgorithm: types.ChecksumAlgorithmChecksumAlgorithmSha256,
	}, nil
}

// blockPage is the part of a list that a request asks for: up to max blocks from an index on.
type blockPage struct {
	from int64
	max  int
}

// Limits of MaxResults of a list of blocks.
const (
	minBlocks = 100
	maxBlocks = 10000
)

// pageOf parses a listing's paging parameters. The token is "next SUBJECT INDEX" in base64.
func pageOf(x fsm.Snapshot, what string, token *string, maxResults, start *int32) (blockPage, error) {
	p := blockPage{from: int64(aws.ToInt32(start)), max: maxBlocks}
	if maxResults != nil {
		if *maxResults < minBlocks || *maxResults > maxBlocks {
			return p, invalidBlocks(reasonParameter, "MaxResults %d is not valid: specify a value from %d to %d.",
				*maxResults, minBlocks, maxBlocks)
		}
		p.max = int(*maxResults)
	}
	if p.from < 0 {
		return p, invalidBlocks(reasonParameter, "The starting block index must not be negative.")
	}
	if token == nil {
		return p, nil
	}
	raw, err := base64.StdEncoding.DecodeString(*token)
	words := strings.Fields(string(raw))
	if err == nil && len(words) == 3 && words[0] == "next" && words[1] == what {
		if p.from, err = strconv.ParseInt(words[2], 10, 64); err == nil && p.from >= 0 && p.from < x.Size*blocksPerGiB {
			return p, nil
		}
	}
	return p, invalidBlocks(reasonPage, "The page token is not valid for this request.")
}

func pageToken(what string, index int64) *string {
	return aws.String(base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "next %s %d", what, index)))
}

// written returns the indexes of up to max+1 allocated blocks, starting at from.
func (s *Service) written(ctx context.Context, id fsm.SnapshotID, size, from int64, max int) ([]int64, error) {
	var out []int64
	off := from * BlockSize
	err := s.blocks.SnapshotExtents(ctx, id, off, size<<30-off, func(off, n int64) bool {
		for i := off / BlockSize; i*BlockSize < off+n && len(out) <= max; i++ {
			if len(out) == 0 || out[len(out)-1] < i {
				out = append(out, i)
			}
		}
		return len(out) <= max
	})
	return out, err
}

// ListSnapshotBlocks lists the allocated blocks of a completed snapshot.
func (s *Service) ListSnapshotBlocks(
	ctx context.Context, c *principal.Caller, in *ebs.ListSnapshotBlocksInput,
) (*ebs.ListSnapshotBlocksOutput, error) {
	x, err := s.snapshot(ctx, c, in.SnapshotId, fsm.SnapshotCompleted)
	if err != nil {
		return nil, err
	}
	p, err := pageOf(x, string(x.ID), in.NextToken, in.MaxResults, in.StartingBlockIndex)
	if err != nil {
		return nil, err
	}
	out := &ebs.ListSnapshotBlocksOutput{
		Blocks: []types.Block{}, BlockSize: aws.Int32(BlockSize), VolumeSize: &x.Size,
		ExpiryTime: aws.Time(s.Clock().Add(blockTokenLife)),
	}
	if p.from >= x.Size*blocksPerGiB {
		return out, nil
	}
	list, err := s.written(ctx, x.ID, x.Size, p.from, p.max)
	if err != nil {
		return nil, s.engineError(ctx, c, x, err)
	}
	if len(list) > p.max {
		out.NextToken, list = pageToken(string(x.ID), list[p.max]), list[:p.max]
	}
	for _, i := range list {
		out.Blocks = append(out.Blocks, types.Block{
			BlockIndex: aws.Int32(int32(i)), BlockToken: aws.String(blockToken(x.ID, i)),
		})
	}
	return out, nil
}
