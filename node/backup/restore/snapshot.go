package restore

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	direct "github.com/aws/aws-sdk-go-v2/service/ebs"
	directtypes "github.com/aws/aws-sdk-go-v2/service/ebs/types"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/operation"
	"hive/ebs"
	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
)

const (
	// progressTag of a pending snapshot counts the chunks that it has received.
	progressTag = "hive:restored-chunks"
	batchChunks = 16
	// parallelWrites lets the small extents of a fragmented volume share their syncs.
	parallelWrites = 16
	// snapshotTimeout is how many minutes an interrupted restore can be resumed: the maximum of StartSnapshot.
	snapshotTimeout = 4320
)

// disk is a saved volume on its way into a temporary snapshot.
type disk struct {
	fsm.Volume
	owner    fsm.AccountID
	dataKey  []byte
	kmsKey   fsm.CustomerKeyID
	snapshot fsm.Snapshot // zero until it exists
	done     int          // chunks
}

func (d *disk) description() string { return "Temporary: restores " + string(d.ID) + " from a backup" }

// restoreDisks verifies volumes, and then copies them into completed snapshots of an account.
func (j *job) restoreDisks(
	ctx context.Context, saved *fsm.View, owner fsm.AccountID, volumes ...fsm.Volume,
) (disks []*disk, err error) {
	for _, x := range volumes {
		d := &disk{Volume: x, owner: owner}
		if err := j.verifyDisk(ctx, saved, d); err != nil {
			return nil, fmt.Errorf("volume %s: %w", x.ID, err)
		}
		disks = append(disks, d)
	}
	if err := j.begin(ctx); err != nil {
		return nil, err
	}
	for _, d := range disks {
		if err := j.copyDisk(ctx, d); err != nil {
			return nil, fmt.Errorf("volume %s: %w", d.ID, err)
		}
	}
	return disks, nil
}

func (j *job) verifyDisk(ctx context.Context, saved *fsm.View, d *disk) (err error) {
	if len(d.Key) > 0 {
		if d.dataKey, err = j.source.keys.Open(saved, d.Account, fsm.VolumeKeyUse(d.Lineage), d.Key); err != nil {
			return err
		}
	}
	err = j.live(ctx, func(v *fsm.View) (err error) {
		j.findSnapshot(v, d)
		original, _ := fsm.KeyOf(d.Key)
		d.kmsKey, err = j.chooseKey(v, original)
		return err
	})
	if err != nil || d.snapshot.State == fsm.SnapshotCompleted {
		return err
	}
	walk := func(visit func(ebs.SavedChunk) error) error { return j.missingChunks(ctx, d, visit) }
	return inParallel(ctx, walk, func(ctx context.Context, c ebs.SavedChunk) error { return j.verify(ctx, c.Ref) })
}

// snapshots returns the temporary snapshots of this restore. Users' snapshots of the result may have copied the marker,
// but were not written directly.
func (j *job) snapshots(v *fsm.View, owner fsm.AccountID) (all []fsm.Snapshot) {
	for id, x := range fsm.Snapshots.By(v, fsm.ByAccount, string(owner)) {
		if x.Direct && tagValue(fsm.TagsOf(v, string(id)), markerTag) == j.snapshotToken(x.Description) {
			all = append(all, x)
		}
	}
	return all
}

// snapshotToken differs for each disk, so that the tags of the first do not reveal those of the next.
func (j *job) snapshotToken(description string) string { return digest(j.token, description) }

func (j *job) findSnapshot(v *fsm.View, d *disk) {
	var found fsm.Snapshot
	for _, x := range j.snapshots(v, d.owner) {
		// A later one with the same tag is an imitation.
		if x.Description == d.description() && x.State != fsm.SnapshotError && (found.ID == "" || x.Started < found.Started) {
			found = x
		}
	}
	d.snapshot = found
	d.done, _ = strconv.Atoi(tagValue(fsm.TagsOf(v, string(found.ID)), progressTag)) // 0 without the tag
}

func (j *job) missingChunks(ctx context.Context, d *disk, visit func(ebs.SavedChunk) error) error {
	read := func(ref fsm.BlobRef) ([]byte, error) {
		if err := j.blobs.verify(ctx, ref); err != nil {
			return nil, err
		}
		return j.blobs.readAll(ctx, ref)
	}
	skip := d.done
	return ebs.SavedVolume{Map: d.Map, Key: d.dataKey, Read: read}.Chunks(func(c ebs.SavedChunk) error {
		if skip > 0 {
			skip--
			return nil
		}
		return visit(c)
	})
}

func (j *job) startSnapshot(ctx context.Context, d *disk) error {
	err := j.call(ctx, d.owner, &direct.StartSnapshotInput{
		VolumeSize: &d.Size, Description: new(d.description()), Timeout: new(int32(snapshotTimeout)),
		Encrypted: new(d.dataKey != nil), KmsKeyArn: operation.Optional(string(d.kmsKey)),
		Tags: []directtypes.Tag{{Key: new(markerTag), Value: new(j.snapshotToken(d.description()))}},
	})
	if err != nil {
		return err
	}
	return j.live(ctx, func(v *fsm.View) error { j.findSnapshot(v, d); return nil })
}

func (j *job) copyDisk(ctx context.Context, d *disk) error {
	if d.snapshot.State == fsm.SnapshotCompleted {
		return nil
	}
	if d.snapshot.ID == "" {
		if err := j.startSnapshot(ctx, d); err != nil {
			return err
		}
	}
	var batch []ebs.SavedChunk
	err := j.missingChunks(ctx, d, func(c ebs.SavedChunk) (err error) {
		batch = append(batch, c)
		if len(batch) == batchChunks {
			batch, err = nil, j.copyChunks(ctx, d, batch)
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := j.copyChunks(ctx, d, batch); err != nil {
		return err
	}
	return j.Volumes.FinishBuilder(ctx, d.snapshot.ID)
}

// copyChunks writes the next chunks, and records the progress.
func (j *job) copyChunks(ctx context.Context, d *disk, chunks []ebs.SavedChunk) error {
	workers, running := supervise.WithContext(ctx)
	workers.SetLimit(parallel)
	for _, c := range chunks {
		workers.Go(func() error { return j.copyChunk(running, d.snapshot.ID, c) })
	}
	if err := workers.Wait(); err != nil {
		return err
	}
	d.done += len(chunks)
	return j.call(ctx, d.owner, &sdk.CreateTagsInput{
		Resources: []string{string(d.snapshot.ID)}, Tags: ec2Tags([]fsm.Tag{{Key: progressTag, Value: strconv.Itoa(d.done)}}),
	})
}

func (j *job) copyChunk(ctx context.Context, to fsm.SnapshotID, c ebs.SavedChunk) error {
	data, err := j.blobs.readAll(ctx, c.Ref)
	if err != nil {
		return err
	}
	writes, ctx := supervise.WithContext(ctx)
	writes.SetLimit(parallelWrites)
	for offset, extent := range c.Extents(data) {
		writes.Go(func() error { return j.Volumes.WriteBuilder(ctx, to, extent, offset) })
	}
	if err := writes.Wait(); err != nil {
		return err
	}
	j.update(func(s *admin.RestoreJob) { s.Copied += c.Ref.Size })
	return nil
}

// deleteSnapshots deletes the temporary snapshots, whose data the new volumes share.
func (j *job) deleteSnapshots(ctx context.Context) error {
	var all []fsm.Snapshot
	err := j.live(ctx, func(v *fsm.View) error { all = j.snapshots(v, j.account); return nil })
	for _, x := range all {
		err = errors.Join(err, j.call(ctx, j.account, &sdk.DeleteSnapshotInput{SnapshotId: new(string(x.ID))}))
	}
	return err
}
