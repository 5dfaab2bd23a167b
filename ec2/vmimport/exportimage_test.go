package vmimport

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"strings"
	"sync"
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

// storedFile is a file that was exported: its size, and the first byte of each block that is not empty.
type storedFile struct {
	size   int64
	blocks map[int64]byte
}

// memStore is S3 with alice's bucket "disks".
type memStore struct {
	mu         sync.Mutex // guards the fields below
	objects    map[string]storedFile
	unfinished map[string]bool // uploads by key
	writes     int
	during     func(ctx context.Context, done int64) error // called within writes
}

func (m *memStore) Check(_ context.Context, _ *principal.Caller, o ObjectName) error {
	if o.Account != ec2test.AliceID || o.Bucket != "disks" {
		return protocol.Errorf(403, "AccessDenied", "Access Denied")
	}
	return nil
}

func (m *memStore) Has(_ context.Context, o ObjectName) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, ok := m.objects[o.Key]
	return ok, nil
}

func (m *memStore) Write(ctx context.Context, o ObjectName, file io.ReaderAt, size int64, progress func(done int64) error) error {
	m.mu.Lock()
	m.writes++
	m.unfinished[o.Key] = true
	during := m.during
	m.mu.Unlock()
	for _, done := range []int64{0, size / 2, size} {
		if during != nil {
			if err := during(ctx, done); err != nil {
				return err
			}
		}
		if err := progress(done); err != nil {
			return err
		}
	}
	stored, block := storedFile{size, map[int64]byte{}}, make([]byte, blockSize)
	for off := int64(0); off < size; off += blockSize {
		if _, err := file.ReadAt(block, off); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if trimZeroes(block) != nil {
			stored.blocks[off/blockSize] = block[0]
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.objects[o.Key] = stored
	delete(m.unfinished, o.Key)
	return nil
}

func (m *memStore) Abandon(_ context.Context, o ObjectName) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.unfinished, o.Key)
	return nil
}

func (m *memStore) object(key string) storedFile {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.objects[key]
}

// fromRaw gives the disk the name that the file of the format is to have.
func fromRaw(_ context.Context, src, format, dst string, progress func(done, total int64)) error {
	if !strings.HasSuffix(dst, "."+strings.ToLower(format)) {
		return errors.New("another format than that of the file " + dst)
	}
	progress(1, 2)
	return os.Link(src, dst)
}

// exported registers an image of 1 GiB with some blocks, and begins its export.
func (r *importRig) exported(format types.DiskImageFormat) (image, task string) {
	r.T.Helper()
	registered, err := r.Client.RegisterImage(r.T.Context(), ec2test.RegisterInput(r.BuildSnapshot(map[int64]byte{0: 1, 7: 2, 2047: 3}), "exported "+string(format)))
	r.NoError(err)
	in := ec2test.ExportInput(*registered.ImageId)
	in.DiskImageFormat, in.Description = format, aws.String("a disk")
	replayed, err := r.Client.ExportImage(r.T.Context(), in)
	r.NoError(err)
	if *replayed.Status != exportActive || *replayed.Progress != "0" || *replayed.ImageId != *registered.ImageId || replayed.DiskImageFormat != format {
		r.T.Errorf("%+v", replayed)
	}
	return *registered.ImageId, *replayed.ExportImageTaskId
}

func (r *importRig) export(id string) (x fsm.ExportTask) {
	r.T.Helper()
	r.View(func(v *fsm.View) { x, _ = fsm.ExportTasks.Get(v, id) })
	return x
}

// exportUntil waits for an export to be as wanted.
func (r *importRig) exportUntil(id string, wanted func(fsm.ExportTask) bool) fsm.ExportTask {
	r.T.Helper()
	return awaited(r, func() fsm.ExportTask { return r.export(id) }, wanted)
}

func exportEnded(x fsm.ExportTask) bool { return x.Status != exportActive }

func TestAnImagesRootDiskGoesToABucket(t *testing.T) {
	r := newImportRig(t)
	r.start()
	for _, format := range types.DiskImageFormat("").Values() {
		image, id := r.exported(format)
		if x := r.exportUntil(id, exportEnded); x.Status != exportCompleted || x.Message != "" {
			t.Fatalf("%+v", x)
		}
		file := r.store.object("out/" + id + "." + strings.ToLower(string(format)))
		if file.size != 1<<30 || !maps.Equal(file.blocks, map[int64]byte{0: 1, 7: 2, 2047: 3}) {
			t.Errorf("%s: %+v is not the disk", format, file)
		}
		out, err := r.Client.DescribeExportImageTasks(r.T.Context(), &sdk.DescribeExportImageTasksInput{ExportImageTaskIds: []string{id},
			Filters: []types.Filter{{Name: aws.String("task-state"), Values: []string{"completed"}}}})
		r.NoError(err)
		if x := out.ExportImageTasks; len(x) != 1 || *x[0].ImageId != image || *x[0].S3ExportLocation.S3Prefix != "out/" || *x[0].Description != "a disk" || x[0].Progress != nil {
			t.Errorf("%+v", x)
		}
		_, err = r.Client.CancelExportTask(r.T.Context(), &sdk.CancelExportTaskInput{ExportTaskId: &id})
		ec2test.WantCode(t, err, "IncorrectState")
	}
}

func TestAnExportThatIsCancelledLeavesNothing(t *testing.T) {
	r := newImportRig(t)
	ids := make(chan string, 1)
	r.store.during = func(_ context.Context, done int64) error {
		if done == 0 {
			id := <-ids
			_, err := r.Client.CancelExportTask(r.T.Context(), &sdk.CancelExportTaskInput{ExportTaskId: &id})
			return err
		}
		return nil
	}
	stop := r.start()
	_, id := r.exported(types.DiskImageFormatRaw)
	ids <- id
	r.exportUntil(id, exportEnded)
	_, other := r.exported(types.DiskImageFormatVhd) // which is carried out once the first one was cleared away
	ids <- other
	r.exportUntil(other, exportEnded)
	stop()
	if x := r.export(id); x.Status != exportDeleted || x.Message != "cancelled by its owner" || len(r.store.objects) != 0 || r.store.unfinished["out/"+id+".raw"] {
		t.Errorf("%+v, %v", x, r.store.unfinished)
	}
}

func TestAnExportIsNotCancelledWhenItsObjectAppears(t *testing.T) {
	r := newImportRig(t)
	image, id := r.exported(types.DiskImageFormatRaw)
	x := r.export(id)
	r.NoError(r.service.recordExport(r.T.Context(), &x, func(t *fsm.ExportTask) { t.Message = exportFinishing }))
	_, err := r.Client.CancelExportTask(r.T.Context(), &sdk.CancelExportTaskInput{ExportTaskId: &id})
	ec2test.WantCode(t, err, "IncorrectState")
	_, err = r.Client.ExportImage(r.T.Context(), ec2test.ExportInput(image))
	ec2test.WantCode(t, err, "IncorrectState") // one at a time
}

func TestAnExportThatFailsSaysWhyAndLeavesNothing(t *testing.T) {
	r := newImportRig(t)
	r.store.during = func(context.Context, int64) error {
		return protocol.Errorf(404, "NoSuchBucket", "The specified bucket does not exist")
	}
	stop := r.start()
	_, id := r.exported(types.DiskImageFormatVmdk)
	x := r.exportUntil(id, exportEnded)
	stop()
	if x.Status != exportDeleted || !strings.HasPrefix(x.Message, "ClientError: ") || len(r.store.objects)+len(r.store.unfinished) != 0 {
		t.Errorf("%+v, %v", x, r.store.unfinished)
	}
	if left, err := os.ReadDir(r.service.cfg.Scratch + "/" + exportsDirName); err != nil || len(left) != 0 {
		t.Errorf("left in the scratch directory: %v, %v", left, err)
	}
}

func TestAFullDiskEndsImportsAndExports(t *testing.T) {
	r := newImportRig(t)
	r.objects["d.raw"] = diskOf()
	r.service.cfg.CheckSpace = func() error { return errors.New("the disk is full") }
	r.start()
	if x := r.until(r.importImage("d.raw"), ended); x.Status != fsm.ImportDeleted || x.Message != "ServerError: read s3://disks/d.raw: the disk is full" {
		t.Errorf("%+v", x)
	}
	_, id := r.exported(types.DiskImageFormatRaw)
	if x := r.exportUntil(id, exportEnded); x.Status != exportDeleted || x.Message != "ServerError: the disk is full" {
		t.Errorf("%+v", x)
	}
}

func TestAnExportGoesOnWhenItsDaemonIsStartedAgain(t *testing.T) {
	r := newImportRig(t)
	began := make(chan struct{})
	r.store.during = func(ctx context.Context, _ int64) error {
		close(began)
		<-ctx.Done()
		return ctx.Err()
	}
	stop := r.start()
	_, id := r.exported(types.DiskImageFormatRaw)
	<-began
	stop()
	if x := r.export(id); x.Status != exportActive {
		t.Fatalf("%+v", x)
	}
	r.store.during = nil
	r.start()
	if x := r.exportUntil(id, exportEnded); x.Status != exportCompleted || r.store.writes != 2 {
		t.Errorf("%+v after %d writes", x, r.store.writes)
	}
}

func TestAnExportOfALostNodeIsTakenAndNotWrittenTwice(t *testing.T) {
	r := newImportRig(t)
	_, id := r.exported(types.DiskImageFormatRaw)
	moved := r.export(id)
	r.NoError(r.service.recordExport(r.T.Context(), &moved, func(x *fsm.ExportTask) { x.Node = "n-node2" }))
	r.service.cfg.NodeLostAfter = time.Minute
	r.Kill(1)
	lost := map[fsm.NodeID]time.Time{}
	if _, ok := r.service.nextExport(r.T.Context(), lost); ok {
		t.Error("taken before the node was lost for long enough")
	}
	r.Pass(time.Minute)
	x, ok := r.service.nextExport(r.T.Context(), lost)
	if !ok || x.Node != "n-node1" || r.export(id).Node != "n-node1" {
		t.Fatalf("%+v, %v", x, ok)
	}
	if err := r.service.recordExport(r.T.Context(), &moved, func(*fsm.ExportTask) {}); !errors.Is(err, errNotOwner) {
		t.Errorf("the lost node goes on: %v", err)
	}
	r.store.objects["out/"+id+".raw"] = storedFile{size: 1 << 30}
	r.start()
	if x := r.exportUntil(id, exportEnded); x.Status != exportCompleted || r.store.writes != 0 {
		t.Errorf("%+v after %d writes", x, r.store.writes)
	}
}

func TestAnExportIsRefusedAsByAWS(t *testing.T) {
	r := newImportRig(t)
	plain, err := r.Client.RegisterImage(r.T.Context(), ec2test.RegisterInput(r.BuildSnapshot(map[int64]byte{0: 1}), "plain"))
	r.NoError(err)
	_, err = r.Client.EnableEbsEncryptionByDefault(r.T.Context(), &sdk.EnableEbsEncryptionByDefaultInput{})
	r.NoError(err)
	encrypted, err := r.Client.RegisterImage(r.T.Context(), ec2test.RegisterInput(r.BuildSnapshot(map[int64]byte{0: 1}), "encrypted"))
	r.NoError(err)
	for name, c := range map[string]struct {
		edit func(*sdk.ExportImageInput)
		code string
	}{
		"encrypted":          {func(in *sdk.ExportImageInput) { in.ImageId = encrypted.ImageId }, "NotExportable"},
		"no such image":      {func(in *sdk.ExportImageInput) { in.ImageId = aws.String("ami-00000000000000000") }, "InvalidAMIID.NotFound"},
		"another's bucket":   {func(in *sdk.ExportImageInput) { in.S3ExportLocation.S3Bucket = aws.String("bobs") }, "InvalidParameter"},
		"a strange format":   {func(in *sdk.ExportImageInput) { in.DiskImageFormat = "QCOW2" }, "InvalidParameterValue"},
		"a long description": {func(in *sdk.ExportImageInput) { in.Description = aws.String(strings.Repeat("x", 256)) }, "InvalidParameterValue"},
		"tags of other tasks": {func(in *sdk.ExportImageInput) {
			in.TagSpecifications = []types.TagSpecification{{ResourceType: "image", Tags: []types.Tag{{Key: aws.String("a")}}}}
		}, "InvalidParameterValue"},
	} {
		in := ec2test.ExportInput(*plain.ImageId)
		c.edit(in)
		if _, err := r.Client.ExportImage(r.T.Context(), in); err == nil {
			t.Errorf("%s is exported", name)
		} else {
			ec2test.WantCode(t, err, c.code)
		}
	}
	// An image that bob may launch is still alice's.
	_, err = r.Client.ModifyImageAttribute(r.T.Context(), &sdk.ModifyImageAttributeInput{ImageId: plain.ImageId, LaunchPermission: &types.LaunchPermissionModifications{
		Add: []types.LaunchPermission{{UserId: aws.String(ec2test.BobID)}},
	}})
	r.NoError(err)
	_, err = r.Bob.ExportImage(r.T.Context(), ec2test.ExportInput(*plain.ImageId))
	ec2test.WantCode(t, err, "AuthFailure")
	replayed, err := r.Client.ExportImage(r.T.Context(), ec2test.ExportInput(*plain.ImageId))
	r.NoError(err)
	id := *replayed.ExportImageTaskId
	_, err = r.Bob.CancelExportTask(r.T.Context(), &sdk.CancelExportTaskInput{ExportTaskId: &id})
	ec2test.WantCode(t, err, "InvalidExportTaskID.NotFound")
	_, err = r.Bob.DescribeExportImageTasks(r.T.Context(), &sdk.DescribeExportImageTasksInput{ExportImageTaskIds: []string{id}})
	ec2test.WantCode(t, err, "InvalidExportTaskID.NotFound")
	found := false
	for _, a := range actions.New(ec2test.Region, r.Group.View).Of("ec2", "ExportImage")(ec2test.Alice, ec2test.ExportInput(*plain.ImageId)) {
		found = found || a.Action == "s3:PutObject" && a.Resource == "arn:aws:s3:::disks/out/export-ami-*.raw"
	}
	if !found {
		t.Error("writing the object needs no permission")
	}
}
