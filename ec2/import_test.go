package ec2

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/iam/actions"
)

// importRig is a storageRig whose node imports objects of one bucket, which hold raw disks.
type importRig struct {
	*storageRig
	objects map[string][]byte
	hold    chan struct{} // ToRaw waits for it unless it is nil
	began   chan struct{} // told when ToRaw begins
	store   *memStore
}

func newImportRig(t testing.TB) *importRig {
	r := &importRig{storageRig: newStorageRig(t), objects: map[string][]byte{}, began: make(chan struct{}, 10)}
	cfg := &r.service.cfg
	r.store = &memStore{objects: map[string]storedFile{}, unfinished: map[string]bool{}}
	cfg.Store, cfg.Blocks, cfg.FromRaw = r.store, r.storage, fromRaw
	cfg.Scratch = t.TempDir()
	cfg.Objects = func(_ context.Context, who *principal.Caller, bucket, key string) (io.ReadCloser, int64, error) {
		b, ok := r.objects[key]
		if who.Account != ec2test.AliceID || bucket != "disks" || !ok {
			return nil, 0, protocol.Errorf(404, "NoSuchKey", "The specified key does not exist.")
		}
		return io.NopCloser(bytes.NewReader(b)), int64(len(b)), nil
	}
	cfg.Unpack = func(_ context.Context, ova, dir string, progress func(done, total int64)) (disks []string, err error) {
		data, err := os.ReadFile(ova)
		if err != nil {
			return nil, err
		}
		parts := bytes.Split(data, []byte("|"))
		if len(parts) < 2 {
			return nil, errors.New("the .ova is damaged")
		}
		for i, part := range parts {
			progress(int64(i+1), int64(len(parts)))
			disks = append(disks, filepath.Join(dir, "disk"+strconv.Itoa(i)))
			err = errors.Join(err, os.WriteFile(disks[i], part, 0o600))
		}
		return disks, err
	}
	cfg.ToRaw = func(ctx context.Context, src, _, dst string, progress func(done, total int64)) error {
		r.began <- struct{}{}
		if r.hold != nil {
			select {
			case <-r.hold:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		data, err := os.ReadFile(src)
		if err != nil {
			return err
		}
		if bytes.HasPrefix(data, []byte("bad")) {
			return errors.New("not a disk image of this format")
		}
		progress(int64(len(data)), int64(len(data)))
		return os.WriteFile(dst, data, 0o600)
	}
	return r
}

// start runs the service until the test, or what is returned, ends it.
func (r *importRig) start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- r.service.Run(ctx) }()
	var once bool
	stop = func() {
		if !once {
			once = true
			cancel()
			if err := <-done; err != nil {
				r.T.Error(err)
			}
		}
	}
	r.T.Cleanup(stop)
	return stop
}

func (r *importRig) task(id string) (x fsm.ImportTask) {
	r.T.Helper()
	r.View(func(v *fsm.View) { x, _ = fsm.ImportTasks.Get(v, id) })
	return x
}

// awaited reads a task's record until it is as wanted.
func awaited[T any](r *importRig, read func() T, wanted func(T) bool) T {
	r.T.Helper()
	limit := time.After(time.Minute)
	for {
		changed := r.Group.Changed()
		x := read()
		if wanted(x) {
			return x
		}
		select {
		case <-changed:
		case <-limit:
			r.T.Fatalf("the task stays %+v", x)
		}
	}
}

func (r *importRig) until(id string, wanted func(fsm.ImportTask) bool) fsm.ImportTask {
	r.T.Helper()
	return awaited(r, func() fsm.ImportTask { return r.task(id) }, wanted)
}

func (r *importRig) importImage(key string) string {
	r.T.Helper()
	out, err := r.Client.ImportImage(r.ctx, &sdk.ImportImageInput{Description: str("a disk"), DiskContainers: []types.ImageDiskContainer{
		{Format: str("raw"), UserBucket: &types.UserBucket{S3Bucket: str("disks"), S3Key: &key}},
	}})
	r.ok(err)
	if *out.Status != importActive || out.ImageId != nil {
		r.T.Errorf("%+v", out)
	}
	return *out.ImportTaskId
}

func ended(x fsm.ImportTask) bool { return x.Status != importActive }

// diskOf is a disk of three parts with zeroes between them.
func diskOf() []byte {
	disk := make([]byte, 5<<20+512)
	copy(disk, "boot")
	copy(disk[510:], "\x55\xaa") // a boot record
	disk[3<<20-1] = 1
	disk[len(disk)-1] = 2
	return disk
}

func TestADiskInS3BecomesAnImage(t *testing.T) {
	r := newImportRig(t)
	r.objects["d.raw"] = diskOf()
	r.start()
	id := r.importImage("d.raw")
	if x := r.until(id, ended); x.Status != importCompleted || x.Size != 5<<20+512 || x.Message != "" {
		t.Fatalf("%+v", x)
	}
	out, err := r.Client.DescribeImportImageTasks(r.ctx, &sdk.DescribeImportImageTasksInput{ImportTaskIds: []string{id},
		Filters: []types.Filter{{Name: str("task-state"), Values: []string{"completed"}}}})
	r.ok(err)
	task := out.ImportImageTasks[0]
	if *task.Description != "a disk" || len(task.SnapshotDetails) != 1 || *task.SnapshotDetails[0].UserBucket.S3Key != "d.raw" || *task.SnapshotDetails[0].Format != "RAW" {
		t.Errorf("%+v", task)
	}
	images, err := r.Client.DescribeImages(r.ctx, &sdk.DescribeImagesInput{ImageIds: []string{*task.ImageId}})
	r.ok(err)
	image := images.Images[0]
	if *image.Name != id || image.BootMode != types.BootModeValuesLegacyBios || image.State != types.ImageStateAvailable || *image.BlockDeviceMappings[0].Ebs.VolumeSize != 1 {
		t.Errorf("%+v", image)
	}
	snap := fsm.SnapshotID(*task.SnapshotDetails[0].SnapshotId)
	got, want := make([]byte, 6<<20), make([]byte, 6<<20)
	copy(want, diskOf())
	for off := int64(0); off < int64(len(got)); off += BlockSize {
		r.ok(r.storage.ReadSnapshot(r.ctx, snap, got[off:off+BlockSize], off))
	}
	if !bytes.Equal(got, want) {
		t.Error("the content differs")
	}
	if n := len(r.storage.blocks[snap]); n > 6 {
		t.Errorf("%d blocks were written", n)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for { // the files go after the task has ended
		left, err := os.ReadDir(r.service.cfg.Scratch + "/" + importsDirName)
		if err == nil && len(left) == 0 {
			break
		}
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			t.Fatalf("left in the scratch directory: %v, %v", left, err)
		}
	}
}

func (r *importRig) importAppliance(key string) string {
	r.T.Helper()
	out, err := r.Client.ImportImage(r.ctx, &sdk.ImportImageInput{DiskContainers: []types.ImageDiskContainer{{Format: str("ova"), Url: str("s3://disks/" + key)}}})
	r.ok(err)
	return *out.ImportTaskId
}

func TestEachDiskOfAnApplianceBecomesADeviceOfTheImage(t *testing.T) {
	r := newImportRig(t)
	second, third := make([]byte, 1<<20), []byte("third disk")
	copy(second[BlockSize:], "second disk")
	r.objects["x.ova"] = bytes.Join([][]byte{diskOf(), second, third}, []byte("|"))
	r.objects["damaged.ova"] = []byte("x")
	r.start()
	id := r.importAppliance("x.ova")
	if x := r.until(id, ended); x.Status != importCompleted || len(x.More) != 2 {
		t.Fatalf("%+v", x)
	}
	out, err := r.Client.DescribeImportImageTasks(r.ctx, &sdk.DescribeImportImageTasksInput{ImportTaskIds: []string{id}})
	r.ok(err)
	images, err := r.Client.DescribeImages(r.ctx, &sdk.DescribeImagesInput{ImageIds: []string{*out.ImportImageTasks[0].ImageId}})
	r.ok(err)
	devices, got := images.Images[0].BlockDeviceMappings, make([]byte, BlockSize)
	for i, want := range []struct {
		device, text string
		size, at     int64
	}{{"/dev/sda1", "boot", 5<<20 + 512, 0}, {"/dev/sdf", "second disk", 1 << 20, BlockSize}, {"/dev/sdg", "third disk", 10, 0}} {
		d := out.ImportImageTasks[0].SnapshotDetails[i]
		if *d.DeviceName != want.device || *d.DiskImageSize != float64(want.size) || *d.Format != "OVA" ||
			*devices[i].DeviceName != want.device || *devices[i].Ebs.SnapshotId != *d.SnapshotId {
			t.Errorf("disk %d: %+v, %+v", i, d, devices[i])
		}
		r.ok(r.storage.ReadSnapshot(r.ctx, fsm.SnapshotID(*d.SnapshotId), got, want.at))
		if !bytes.HasPrefix(got, []byte(want.text)) {
			t.Errorf("disk %d has %q", i, got[:20])
		}
	}
	if x := r.until(r.importAppliance("damaged.ova"), ended); x.Status != importDeleted || x.Message != "ClientError: the .ova is damaged" {
		t.Errorf("%+v", x)
	}
}

func TestAnApplianceThatFailsLeavesNoSnapshot(t *testing.T) {
	r := newImportRig(t)
	r.objects["x.ova"] = append(append(diskOf(), '|'), "another"...)
	before := len(r.snapshots())
	r.start()
	r.storage.mu.Lock()
	r.storage.broken = errBroken
	r.storage.mu.Unlock()
	id := r.importAppliance("x.ova")
	r.until(id, func(x fsm.ImportTask) bool { return len(x.More) == 1 })
	_, err := r.Client.CancelImportTask(r.ctx, &sdk.CancelImportTaskInput{ImportTaskId: &id})
	r.ok(err)
	for changed := r.Group.Changed(); len(r.snapshots()) > before; changed = r.Group.Changed() {
		if len(r.snapshots()) > before {
			<-changed
		}
	}
	if x := r.task(id); x.Status != importDeleted {
		t.Errorf("%+v", x)
	}
}

// snapshots returns the ids of all of alice's snapshots.
func (r *importRig) snapshots() (ids []fsm.SnapshotID) {
	r.View(func(v *fsm.View) {
		for id := range fsm.Snapshots.By(v, fsm.ByAccount, ec2test.AliceID) {
			ids = append(ids, id)
		}
	})
	return ids
}

func TestADiskInS3BecomesASnapshot(t *testing.T) {
	r := newImportRig(t)
	r.objects["d.raw"] = diskOf()
	r.start()
	in := &sdk.ImportSnapshotInput{Description: str("a disk"), ClientToken: str("once"), DiskContainer: &types.SnapshotDiskContainer{Url: str("s3://disks/d.raw")},
		TagSpecifications: []types.TagSpecification{{ResourceType: types.ResourceTypeImportSnapshotTask, Tags: []types.Tag{{Key: str("a"), Value: str("b")}}}}}
	made, err := r.Client.ImportSnapshot(r.ctx, in)
	r.ok(err)
	again, err := r.Client.ImportSnapshot(r.ctx, in)
	r.ok(err)
	if *again.ImportTaskId != *made.ImportTaskId {
		t.Errorf("a client token began two imports")
	}
	r.until(*made.ImportTaskId, ended)
	out, err := r.Client.DescribeImportSnapshotTasks(r.ctx, &sdk.DescribeImportSnapshotTasksInput{Filters: []types.Filter{{Name: str("tag:a"), Values: []string{"b"}}}})
	r.ok(err)
	if len(out.ImportSnapshotTasks) != 1 {
		t.Fatalf("%d tasks", len(out.ImportSnapshotTasks))
	}
	d := out.ImportSnapshotTasks[0].SnapshotTaskDetail
	if *d.Status != importCompleted || *d.DiskImageSize != 5<<20+512 || r.snapshot(*d.SnapshotId).State != fsm.SnapshotCompleted {
		t.Errorf("%+v", d)
	}
	other, err := r.Bob.DescribeImportSnapshotTasks(r.ctx, &sdk.DescribeImportSnapshotTasksInput{})
	if err != nil || len(other.ImportSnapshotTasks) != 0 {
		t.Errorf("another account sees %v, %v", other, err)
	}
}

func TestAnImportThatFailsSaysWhyAndLeavesNothing(t *testing.T) {
	r := newImportRig(t)
	r.objects["bad"], r.objects["good"], r.objects["unbootable"] = []byte("bad disk"), diskOf(), make([]byte, 4096)
	r.start()
	id := r.importImage("unbootable")
	if x := r.until(id, ended); x.Status != importDeleted || !strings.HasPrefix(x.Message, "ClientError: the disk has neither") {
		t.Errorf("%+v", x)
	}
	id = r.importImage("bad")
	if x := r.until(id, ended); x.Status != importDeleted || x.Message != "ClientError: not a disk image of this format" {
		t.Errorf("%+v", x)
	}
	r.storage.mu.Lock()
	r.storage.broken = errBroken
	r.storage.mu.Unlock()
	id = r.importImage("good")
	r.until(id, func(x fsm.ImportTask) bool { return x.Snapshot != "" })
	snap := r.task(id).Snapshot
	_, err := r.Client.CancelImportTask(r.ctx, &sdk.CancelImportTaskInput{ImportTaskId: &id, CancelReason: str("no more")})
	r.ok(err)
	// The worker finds its record changed, and drops the snapshot.
	for r.snapshot(string(snap)).ID != "" {
		changed := r.Group.Changed()
		if r.snapshot(string(snap)).ID == "" {
			break
		}
		<-changed
	}
	if x := r.task(id); x.Status != importDeleted || x.Message != "no more" {
		t.Errorf("%+v", x)
	}
	_, err = r.Client.CancelImportTask(r.ctx, &sdk.CancelImportTaskInput{ImportTaskId: &id})
	ec2test.WantCode(t, err, "IncorrectState")
}

func TestAnImportGoesOnWhenItsDaemonIsStartedAgain(t *testing.T) {
	r := newImportRig(t)
	r.objects["d.raw"] = diskOf()
	r.hold = make(chan struct{})
	stop := r.start()
	id := r.importImage("d.raw")
	<-r.began
	stop()
	if x := r.task(id); x.Status != importActive {
		t.Fatalf("%+v", x)
	}
	close(r.hold)
	r.start()
	if x := r.until(id, ended); x.Status != importCompleted {
		t.Errorf("%+v", x)
	}
}

func TestAnImportOfALostNodeIsTaken(t *testing.T) {
	r := newImportRig(t)
	r.objects["d.raw"] = diskOf()
	id := r.importImage("d.raw")
	moved := r.task(id)
	moved.Node = "n-node2"
	r.Must(&fsm.PutImportTask{Task: moved, Rev: moved.Rev})
	r.service.cfg.NodeLostAfter = time.Minute
	r.kill(1)
	lost := map[fsm.NodeID]time.Time{}
	r.service.noteLost(lost)
	if _, ok := r.service.nextImport(r.ctx, lost); ok {
		t.Error("taken before the node was lost for long enough")
	}
	r.Pass(time.Minute)
	if x, ok := r.service.nextImport(r.ctx, lost); !ok || x.Node != "n-node1" || r.task(id).Node != "n-node1" {
		t.Errorf("%+v, %v", x, ok)
	}
}

func TestAWrongImportIsRefusedInAWSsWords(t *testing.T) {
	r := newImportRig(t)
	r.objects["d.raw"], r.objects["empty"] = diskOf(), nil
	good := func() types.ImageDiskContainer {
		return types.ImageDiskContainer{Format: str("RAW"), UserBucket: &types.UserBucket{S3Bucket: str("disks"), S3Key: str("d.raw")}}
	}
	for name, c := range map[string]struct {
		edit func(*sdk.ImportImageInput)
		code string
	}{
		"no disk":          {func(in *sdk.ImportImageInput) { in.DiskContainers = nil }, "InvalidParameter"},
		"two disks":        {func(in *sdk.ImportImageInput) { in.DiskContainers = append(in.DiskContainers, good()) }, "InvalidParameter"},
		"a strange format": {func(in *sdk.ImportImageInput) { in.DiskContainers[0].Format = str("ISO") }, "InvalidParameter"},
		"no source":        {func(in *sdk.ImportImageInput) { in.DiskContainers[0].UserBucket = nil }, "MissingParameter"},
		"no key":           {func(in *sdk.ImportImageInput) { in.DiskContainers[0].UserBucket.S3Key = nil }, "MissingParameter"},
		"two sources":      {func(in *sdk.ImportImageInput) { in.DiskContainers[0].Url = str("s3://disks/d.raw") }, "InvalidParameterCombination"},
		"a URL of the web": {func(in *sdk.ImportImageInput) {
			in.DiskContainers[0].UserBucket, in.DiskContainers[0].Url = nil, str("http://x/y")
		}, "InvalidParameterValue"},
		"no such object":     {func(in *sdk.ImportImageInput) { in.DiskContainers[0].UserBucket.S3Key = str("none") }, "InvalidParameter"},
		"an empty object":    {func(in *sdk.ImportImageInput) { in.DiskContainers[0].UserBucket.S3Key = str("empty") }, "InvalidParameter"},
		"a snapshot":         {func(in *sdk.ImportImageInput) { in.DiskContainers[0].SnapshotId = str("snap-00000000000000000") }, "UnsupportedOperation"},
		"Windows":            {func(in *sdk.ImportImageInput) { in.Platform = str("Windows") }, "UnsupportedOperation"},
		"encrypted":          {func(in *sdk.ImportImageInput) { in.Encrypted = aws.Bool(true) }, "UnsupportedOperation"},
		"32 bits":            {func(in *sdk.ImportImageInput) { in.Architecture = str("i386") }, "UnsupportedOperation"},
		"a long description": {func(in *sdk.ImportImageInput) { in.Description = str(strings.Repeat("x", 256)) }, "InvalidParameterValue"},
		"dry run":            {func(in *sdk.ImportImageInput) { in.DryRun = aws.Bool(true) }, "DryRunOperation"},
		"tags of other tasks": {func(in *sdk.ImportImageInput) {
			in.TagSpecifications = []types.TagSpecification{{ResourceType: "image", Tags: []types.Tag{{Key: str("a")}}}}
		}, "InvalidParameterValue"},
	} {
		t.Run(name, func(t *testing.T) {
			in := &sdk.ImportImageInput{DiskContainers: []types.ImageDiskContainer{good()}}
			c.edit(in)
			_, err := r.Client.ImportImage(r.ctx, in)
			ec2test.WantCode(t, err, c.code)
		})
	}
	for _, c := range []struct{ id, code string }{{"import-ami-x", "InvalidConversionTaskId.Malformed"}, {"import-ami-00000000000000000", "InvalidConversionTaskId"}} {
		_, err := r.Client.DescribeImportImageTasks(r.ctx, &sdk.DescribeImportImageTasksInput{ImportTaskIds: []string{c.id}})
		ec2test.WantCode(t, err, c.code)
		_, err = r.Client.CancelImportTask(r.ctx, &sdk.CancelImportTaskInput{ImportTaskId: &c.id})
		ec2test.WantCode(t, err, c.code)
	}
	_, err := r.Client.ImportSnapshot(r.ctx, &sdk.ImportSnapshotInput{DiskContainer: &types.SnapshotDiskContainer{Format: str("OVA"), Url: str("s3://disks/d.raw")}})
	ec2test.WantCode(t, err, "InvalidParameter")
	need := actions.New(ec2test.Region, r.Group.View).Of("ec2", "ImportImage")(ec2test.Alice, &sdk.ImportImageInput{DiskContainers: []types.ImageDiskContainer{good()}})
	if !slices.ContainsFunc(need, func(a protocol.Access) bool {
		return a.Action == "s3:GetObject" && a.Resource == "arn:aws:s3:::disks/d.raw"
	}) {
		t.Errorf("reading the object needs no permission: %+v", need)
	}
}
