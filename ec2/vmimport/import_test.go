package vmimport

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
	"hive/ec2"
	"hive/ec2/ec2test"
	"hive/ec2/scheduler"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/seal"
	"hive/service/ebsdirect"
	"hive/service/iam/actions"
	"hive/service/kms/keystore"
	"hive/vm/image"
)

var errBroken = errors.New("its node is unreachable")

// importRig has a node that imports objects of one bucket, which hold raw disks.
type importRig struct {
	*ec2test.Rig
	service *Manager
	objects map[string][]byte
	hold    chan struct{} // ToRaw waits for it unless it is nil
	began   chan struct{} // recordErr when ToRaw begins
	store   *memStore
}

func newImportRig(t testing.TB) *importRig {
	r := &importRig{Rig: ec2test.New(t), objects: map[string][]byte{}, began: make(chan struct{}, 10)}
	env := r.Env()
	box, err := seal.New(make([]byte, seal.KeySize), ec2test.Random())
	r.NoError(err)
	compute := ec2.New(ec2.Config{
		Region: env.Region, Control: env.Control, Clock: env.Clock, Rand: env.Rand, Log: env.Log,
		Node: "n-node1", Nodes: r.Gossip, Replicas: 3, Storage: r.Storage,
		Keys: keystore.New(keystore.Config{Group: r.Group, Sealer: box, Clock: r.Now, Rand: ec2test.Random()}),
	})
	r.service = New(compute.Core, Config{
		Node: "n-node1", Cluster: scheduler.Cluster{Nodes: r.Gossip}, Leader: env.Leads, Changed: r.Group.Changed,
		NodeLostAfter: time.Minute, Monotonic: r.Now, PrepareSnapshot: compute.PrepareSnapshot,
		CheckSpace: func() error { return nil },
	})
	r.Serve(struct {
		*ec2.Service
		*Manager
	}{compute, r.service})
	r.ServeEBS(ebsdirect.New(compute.Core, compute, r.Storage))
	cfg := &r.service.cfg
	r.store = &memStore{objects: map[string]storedFile{}, unfinished: map[string]bool{}}
	cfg.Store, cfg.Blocks, cfg.FromRaw = r.store, r.Storage, fromRaw
	cfg.Scratch = t.TempDir()
	cfg.Objects = func(_ context.Context, who *principal.Caller, bucket, key string) (io.ReadCloser, int64, error) {
		b, ok := r.objects[key]
		if who.Account != ec2test.AliceID || bucket != "disks" || !ok {
			return nil, 0, protocol.Errorf(404, "NoSuchKey", "The specified key does not exist.")
		}
		return io.NopCloser(bytes.NewReader(b)), int64(len(b)), nil
	}
	cfg.Decompress, cfg.Detect = image.Decompress, image.Detect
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
	go func() { done <- reconcile.RunAll(ctx, r.service.Controllers()...) }()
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
	out, err := r.Client.ImportImage(r.T.Context(), &sdk.ImportImageInput{Description: aws.String("a disk"), DiskContainers: []types.ImageDiskContainer{
		{Format: aws.String("raw"), UserBucket: &types.UserBucket{S3Bucket: aws.String("disks"), S3Key: &key}},
	}})
	r.NoError(err)
	if *out.Status != fsm.ImportActive || out.ImageId != nil {
		r.T.Errorf("%+v", out)
	}
	return *out.ImportTaskId
}

func ended(x fsm.ImportTask) bool { return x.Status != fsm.ImportActive }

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
	if x := r.until(id, ended); x.Status != fsm.ImportCompleted || x.Size != 5<<20+512 || x.Message != "" {
		t.Fatalf("%+v", x)
	}
	out, err := r.Client.DescribeImportImageTasks(r.T.Context(), &sdk.DescribeImportImageTasksInput{ImportTaskIds: []string{id},
		Filters: []types.Filter{{Name: aws.String("task-state"), Values: []string{"completed"}}}})
	r.NoError(err)
	task := out.ImportImageTasks[0]
	if *task.Description != "a disk" || len(task.SnapshotDetails) != 1 || *task.SnapshotDetails[0].UserBucket.S3Key != "d.raw" || *task.SnapshotDetails[0].Format != "RAW" {
		t.Errorf("%+v", task)
	}
	images, err := r.Client.DescribeImages(r.T.Context(), &sdk.DescribeImagesInput{ImageIds: []string{*task.ImageId}})
	r.NoError(err)
	image := images.Images[0]
	if *image.Name != id || image.BootMode != types.BootModeValuesLegacyBios || image.State != types.ImageStateAvailable || *image.BlockDeviceMappings[0].Ebs.VolumeSize != 1 {
		t.Errorf("%+v", image)
	}
	snap := fsm.SnapshotID(*task.SnapshotDetails[0].SnapshotId)
	got, want := make([]byte, 6<<20), make([]byte, 6<<20)
	copy(want, diskOf())
	for off := int64(0); off < int64(len(got)); off += blockSize {
		r.NoError(r.Storage.ReadSnapshot(r.T.Context(), snap, got[off:off+blockSize], off))
	}
	if !bytes.Equal(got, want) {
		t.Error("the content differs")
	}
	if n := len(r.Storage.Blocks[snap]); n > 6 {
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
	out, err := r.Client.ImportImage(r.T.Context(), &sdk.ImportImageInput{DiskContainers: []types.ImageDiskContainer{{Format: aws.String("ova"), Url: aws.String("s3://disks/" + key)}}})
	r.NoError(err)
	return *out.ImportTaskId
}

func TestEachDiskOfAnApplianceBecomesADeviceOfTheImage(t *testing.T) {
	r := newImportRig(t)
	second, third := make([]byte, 1<<20), []byte("third disk")
	copy(second[blockSize:], "second disk")
	r.objects["x.ova"] = bytes.Join([][]byte{diskOf(), second, third}, []byte("|"))
	r.objects["damaged.ova"] = []byte("x")
	r.start()
	id := r.importAppliance("x.ova")
	if x := r.until(id, ended); x.Status != fsm.ImportCompleted || len(x.More) != 2 {
		t.Fatalf("%+v", x)
	}
	out, err := r.Client.DescribeImportImageTasks(r.T.Context(), &sdk.DescribeImportImageTasksInput{ImportTaskIds: []string{id}})
	r.NoError(err)
	images, err := r.Client.DescribeImages(r.T.Context(), &sdk.DescribeImagesInput{ImageIds: []string{*out.ImportImageTasks[0].ImageId}})
	r.NoError(err)
	devices, got := images.Images[0].BlockDeviceMappings, make([]byte, blockSize)
	for i, want := range []struct {
		device, text string
		size, at     int64
	}{{"/dev/sda1", "boot", 5<<20 + 512, 0}, {"/dev/sdf", "second disk", 1 << 20, blockSize}, {"/dev/sdg", "third disk", 10, 0}} {
		d := out.ImportImageTasks[0].SnapshotDetails[i]
		if *d.DeviceName != want.device || *d.DiskImageSize != float64(want.size) || *d.Format != "OVA" ||
			*devices[i].DeviceName != want.device || *devices[i].Ebs.SnapshotId != *d.SnapshotId {
			t.Errorf("disk %d: %+v, %+v", i, d, devices[i])
		}
		r.NoError(r.Storage.ReadSnapshot(r.T.Context(), fsm.SnapshotID(*d.SnapshotId), got, want.at))
		if !bytes.HasPrefix(got, []byte(want.text)) {
			t.Errorf("disk %d has %q", i, got[:20])
		}
	}
	if x := r.until(r.importAppliance("damaged.ova"), ended); x.Status != fsm.ImportDeleted || x.Message != "ClientError: the .ova is damaged" {
		t.Errorf("%+v", x)
	}
}

func TestAnApplianceThatFailsLeavesNoSnapshot(t *testing.T) {
	r := newImportRig(t)
	r.objects["x.ova"] = append(append(diskOf(), '|'), "another"...)
	before := len(r.snapshots())
	r.start()
	r.Storage.Mu.Lock()
	r.Storage.Broken = errBroken
	r.Storage.Mu.Unlock()
	id := r.importAppliance("x.ova")
	r.until(id, func(x fsm.ImportTask) bool { return len(x.More) == 1 })
	_, err := r.Client.CancelImportTask(r.T.Context(), &sdk.CancelImportTaskInput{ImportTaskId: &id})
	r.NoError(err)
	for changed := r.Group.Changed(); len(r.snapshots()) > before; changed = r.Group.Changed() {
		if len(r.snapshots()) > before {
			<-changed
		}
	}
	if x := r.task(id); x.Status != fsm.ImportDeleted {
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
	in := &sdk.ImportSnapshotInput{Description: aws.String("a disk"), ClientToken: aws.String("once"), DiskContainer: &types.SnapshotDiskContainer{Url: aws.String("s3://disks/d.raw")},
		TagSpecifications: []types.TagSpecification{{ResourceType: types.ResourceTypeImportSnapshotTask, Tags: []types.Tag{{Key: aws.String("a"), Value: aws.String("b")}}}}}
	made, err := r.Client.ImportSnapshot(r.T.Context(), in)
	r.NoError(err)
	again, err := r.Client.ImportSnapshot(r.T.Context(), in)
	r.NoError(err)
	if *again.ImportTaskId != *made.ImportTaskId {
		t.Errorf("a client token began two imports")
	}
	r.until(*made.ImportTaskId, ended)
	out, err := r.Client.DescribeImportSnapshotTasks(r.T.Context(), &sdk.DescribeImportSnapshotTasksInput{Filters: []types.Filter{{Name: aws.String("tag:a"), Values: []string{"b"}}}})
	r.NoError(err)
	if len(out.ImportSnapshotTasks) != 1 {
		t.Fatalf("%d tasks", len(out.ImportSnapshotTasks))
	}
	d := out.ImportSnapshotTasks[0].SnapshotTaskDetail
	if *d.Status != fsm.ImportCompleted || *d.DiskImageSize != 5<<20+512 || r.SnapshotRecord(*d.SnapshotId).State != fsm.SnapshotCompleted {
		t.Errorf("%+v", d)
	}
	other, err := r.Bob.DescribeImportSnapshotTasks(r.T.Context(), &sdk.DescribeImportSnapshotTasksInput{})
	if err != nil || len(other.ImportSnapshotTasks) != 0 {
		t.Errorf("another account sees %v, %v", other, err)
	}
}

func TestAnImportThatFailsSaysWhyAndLeavesNothing(t *testing.T) {
	r := newImportRig(t)
	r.objects["bad"], r.objects["good"], r.objects["unbootable"] = []byte("bad disk"), diskOf(), make([]byte, 4096)
	r.start()
	id := r.importImage("unbootable")
	if x := r.until(id, ended); x.Status != fsm.ImportDeleted || !strings.HasPrefix(x.Message, "ClientError: the disk has neither") {
		t.Errorf("%+v", x)
	}
	id = r.importImage("bad")
	if x := r.until(id, ended); x.Status != fsm.ImportDeleted || x.Message != "ClientError: not a disk image of this format" {
		t.Errorf("%+v", x)
	}
	r.Storage.Mu.Lock()
	r.Storage.Broken = errBroken
	r.Storage.Mu.Unlock()
	id = r.importImage("good")
	r.until(id, func(x fsm.ImportTask) bool { return x.Snapshot != "" })
	snap := r.task(id).Snapshot
	_, err := r.Client.CancelImportTask(r.T.Context(), &sdk.CancelImportTaskInput{ImportTaskId: &id, CancelReason: aws.String("no more")})
	r.NoError(err)
	// The worker finds its record changed, and drops the snapshot.
	for r.SnapshotRecord(string(snap)).ID != "" {
		changed := r.Group.Changed()
		if r.SnapshotRecord(string(snap)).ID == "" {
			break
		}
		<-changed
	}
	if x := r.task(id); x.Status != fsm.ImportDeleted || x.Message != "no more" {
		t.Errorf("%+v", x)
	}
	_, err = r.Client.CancelImportTask(r.T.Context(), &sdk.CancelImportTaskInput{ImportTaskId: &id})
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
	if x := r.task(id); x.Status != fsm.ImportActive {
		t.Fatalf("%+v", x)
	}
	close(r.hold)
	r.start()
	if x := r.until(id, ended); x.Status != fsm.ImportCompleted {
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
	r.Kill(1)
	lost := map[fsm.NodeID]time.Time{}
	if _, ok := r.service.nextImport(r.T.Context(), lost); ok {
		t.Error("taken before the node was lost for long enough")
	}
	r.Pass(time.Minute)
	if x, ok := r.service.nextImport(r.T.Context(), lost); !ok || x.Node != "n-node1" || r.task(id).Node != "n-node1" {
		t.Errorf("%+v, %v", x, ok)
	}
}

func TestAWrongImportIsRefusedInAWSsWords(t *testing.T) {
	r := newImportRig(t)
	r.objects["d.raw"], r.objects["empty"] = diskOf(), nil
	good := func() types.ImageDiskContainer {
		return types.ImageDiskContainer{Format: aws.String("RAW"), UserBucket: &types.UserBucket{S3Bucket: aws.String("disks"), S3Key: aws.String("d.raw")}}
	}
	for name, c := range map[string]struct {
		edit func(*sdk.ImportImageInput)
		code string
	}{
		"no disk":          {func(in *sdk.ImportImageInput) { in.DiskContainers = nil }, "InvalidParameter"},
		"two disks":        {func(in *sdk.ImportImageInput) { in.DiskContainers = append(in.DiskContainers, good()) }, "InvalidParameter"},
		"a strange format": {func(in *sdk.ImportImageInput) { in.DiskContainers[0].Format = aws.String("ISO") }, "InvalidParameter"},
		"no source":        {func(in *sdk.ImportImageInput) { in.DiskContainers[0].UserBucket = nil }, "MissingParameter"},
		"no key":           {func(in *sdk.ImportImageInput) { in.DiskContainers[0].UserBucket.S3Key = nil }, "MissingParameter"},
		"two sources":      {func(in *sdk.ImportImageInput) { in.DiskContainers[0].Url = aws.String("s3://disks/d.raw") }, "InvalidParameterCombination"},
		"a URL of the web": {func(in *sdk.ImportImageInput) {
			in.DiskContainers[0].UserBucket, in.DiskContainers[0].Url = nil, aws.String("http://x/y")
		}, "InvalidParameterValue"},
		"no such object":     {func(in *sdk.ImportImageInput) { in.DiskContainers[0].UserBucket.S3Key = aws.String("none") }, "InvalidParameter"},
		"an empty object":    {func(in *sdk.ImportImageInput) { in.DiskContainers[0].UserBucket.S3Key = aws.String("empty") }, "InvalidParameter"},
		"a snapshot":         {func(in *sdk.ImportImageInput) { in.DiskContainers[0].SnapshotId = aws.String("snap-00000000000000000") }, "UnsupportedOperation"},
		"Windows":            {func(in *sdk.ImportImageInput) { in.Platform = aws.String("Windows") }, "UnsupportedOperation"},
		"encrypted":          {func(in *sdk.ImportImageInput) { in.Encrypted = aws.Bool(true) }, "UnsupportedOperation"},
		"32 bits":            {func(in *sdk.ImportImageInput) { in.Architecture = aws.String("i386") }, "UnsupportedOperation"},
		"a long description": {func(in *sdk.ImportImageInput) { in.Description = aws.String(strings.Repeat("x", 256)) }, "InvalidParameterValue"},
		"dry run":            {func(in *sdk.ImportImageInput) { in.DryRun = aws.Bool(true) }, "DryRunOperation"},
		"tags of other tasks": {func(in *sdk.ImportImageInput) {
			in.TagSpecifications = []types.TagSpecification{{ResourceType: "image", Tags: []types.Tag{{Key: aws.String("a")}}}}
		}, "InvalidParameterValue"},
	} {
		t.Run(name, func(t *testing.T) {
			in := &sdk.ImportImageInput{DiskContainers: []types.ImageDiskContainer{good()}}
			c.edit(in)
			_, err := r.Client.ImportImage(r.T.Context(), in)
			ec2test.WantCode(t, err, c.code)
		})
	}
	for _, c := range []struct{ id, code string }{{"import-ami-x", "InvalidConversionTaskId.Malformed"}, {"import-ami-00000000000000000", "InvalidConversionTaskId"}} {
		_, err := r.Client.DescribeImportImageTasks(r.T.Context(), &sdk.DescribeImportImageTasksInput{ImportTaskIds: []string{c.id}})
		ec2test.WantCode(t, err, c.code)
		_, err = r.Client.CancelImportTask(r.T.Context(), &sdk.CancelImportTaskInput{ImportTaskId: &c.id})
		ec2test.WantCode(t, err, c.code)
	}
	_, err := r.Client.ImportSnapshot(r.T.Context(), &sdk.ImportSnapshotInput{DiskContainer: &types.SnapshotDiskContainer{Format: aws.String("OVA"), Url: aws.String("s3://disks/d.raw")}})
	ec2test.WantCode(t, err, "InvalidParameter")
	need := actions.New(ec2test.Region, r.Group.View).Of("ec2", "ImportImage")(ec2test.Alice, &sdk.ImportImageInput{DiskContainers: []types.ImageDiskContainer{good()}})
	if !slices.ContainsFunc(need, func(a protocol.Access) bool {
		return a.Action == "s3:GetObject" && a.Resource == "arn:aws:s3:::disks/d.raw"
	}) {
		t.Errorf("reading the object needs no permission: %+v", need)
	}
}
