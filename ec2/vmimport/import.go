package vmimport

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/fsm"
)

// Prefixes of the ids of imports.
const (
	imageTask    = "import-ami"
	snapshotTask = "import-snap"
)

const (
	formatRaw = "RAW"
	formatOVA = "OVA" // an appliance, which can have several disks
)

// nameTag is the tag of an import task that names its image. ImportImage has no parameter for that.
const nameTag = "hive:image-name"

// imageName returns the name for an import's image. As in AWS, the default is the task's id.
func imageName(task fsm.ImportTask) string {
	for _, tag := range task.Tags {
		if tag.Key == nameTag {
			return tag.Value
		}
	}
	return task.ID
}

// importFormats are the supported disk formats. AWS lacks QCOW2 and VDI. ImportImage also accepts formatOVA.
var importFormats = []string{formatRaw, "VHD", "VHDX", "VMDK", "QCOW2", "VDI"}

// diskSource is where an import reads from.
type diskSource struct {
	format, url *string
	bucket      *types.UserBucket
}

// location is the source's bucket and key.
func (d diskSource) location() (bucket, key string, err error) {
	switch {
	case d.bucket != nil && d.url != nil:
		return "", "", base.Bad(base.CodeCombination, "A disk container must specify either a UserBucket or a Url.")
	case d.bucket != nil:
		bucket, key = aws.ToString(d.bucket.S3Bucket), aws.ToString(d.bucket.S3Key)
	case d.url != nil:
		u, err := url.Parse(*d.url)
		if err != nil || u.Scheme != "s3" {
			return "", "", base.Invalid("Value (%s) for parameter Url is invalid. Expected: 's3://BUCKET/KEY'.", *d.url)
		}
		bucket, key = u.Host, strings.TrimPrefix(u.Path, "/")
	default:
		return "", "", base.Missing("UserBucket")
	}
	if bucket == "" || key == "" {
		return "", "", base.Missing("S3Bucket, S3Key")
	}
	return bucket, key, nil
}

// task validates a source without reading the disk, and returns its import task.
func (m *Manager) task(ctx context.Context, c *principal.Caller, prefix string, d diskSource) (fsm.ImportTask, error) {
	format, formats := strings.ToUpper(aws.ToString(d.format)), importFormats
	if prefix == imageTask {
		formats = append(slices.Clone(formats), formatOVA)
	}
	if format != "" && !slices.Contains(formats, format) {
		return fsm.ImportTask{}, base.Bad("InvalidParameter",
			"The disk format '%s' is not supported. Supported formats are: %s.", format, strings.Join(formats, ", "))
	}
	bucket, key, err := d.location()
	if err != nil {
		return fsm.ImportTask{}, err
	}
	body, size, err := m.cfg.Objects(ctx, c, bucket, key) // also checks that the caller may use its KMS key
	if err != nil {
		if isRefusal(err) {
			return fsm.ImportTask{}, base.Bad("InvalidParameter", "The object %s in bucket %s cannot be read: %v",
				key, bucket, err)
		}
		return fsm.ImportTask{}, err
	}
	if err := body.Close(); err != nil {
		return fsm.ImportTask{}, err
	}
	if size == 0 {
		return fsm.ImportTask{}, base.Bad("InvalidParameter", "The object %s in bucket %s is empty.", key, bucket)
	}
	id, err := m.NewID(prefix)
	return fsm.ImportTask{
		ID: id, Account: base.Account(c), Node: m.cfg.Node, Status: fsm.ImportActive, Message: "pending",
		Format: format, Bucket: bucket, Key: key, Created: m.Now(),
	}, err
}

// isRefusal reports whether err is an API error.
func isRefusal(err error) bool {
	var refused *protocol.Error
	return errors.As(err, &refused)
}

// replayed returns the import that a client token has started, even if its object was deleted since.
func (m *Manager) replayed(
	ctx context.Context, once *fsm.ClientToken, dry *bool,
) (task fsm.ImportTask, found bool, err error) {
	err = m.Steps.Read(ctx, func(v *fsm.View) error {
		ids, err := m.Steps.Made(v, once)
		if found = len(ids) > 0; !found || err != nil {
			return err
		}
		task, _ = fsm.ImportTasks.Get(v, ids[0])
		return operation.DryRun(dry)
	})
	return task, found, err
}

// start records an import. A used client token returns its import instead.
func (m *Manager) start(
	ctx context.Context, c *principal.Caller, task fsm.ImportTask, once *fsm.ClientToken, dry *bool,
) (fsm.ImportTask, error) {
	err := m.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		ids, err := m.Steps.Made(v, once)
		if err != nil {
			return nil, err
		}
		if len(ids) > 0 {
			task, _ = fsm.ImportTasks.Get(v, ids[0])
			return nil, operation.DryRun(dry)
		}
		if once != nil {
			once.IDs = []string{task.ID}
		}
		return &fsm.PutImportTask{Task: task, Once: once}, operation.DryRun(dry)
	})
	if err == nil {
		m.Changed(ctx, c, "import started", "task", task.ID, "bucket", task.Bucket, "key", task.Key)
	}
	return task, err
}

// ImportImage starts to import a disk file in S3 as an image. The default boot mode is detected from the disk.
func (m *Manager) ImportImage(
	ctx context.Context, c *principal.Caller, in *ec2.ImportImageInput,
) (*ec2.ImportImageOutput, error) {
	if err := base.Constants(nil).Supports(in, "Architecture", "BootMode", "ClientData", "ClientToken", "Description",
		"DiskContainers", "Hypervisor", "LicenseType",
		"Platform", "RoleName", "TagSpecifications"); err != nil {
		return nil, err
	}
	if len(in.DiskContainers) != 1 {
		return nil, base.Bad("InvalidParameter", "An import requires exactly one disk container, not %d.",
			len(in.DiskContainers))
	}
	d := in.DiskContainers[0]
	if d.SnapshotId != nil {
		return nil, base.Bad(base.CodeUnsupported, "Use RegisterImage to create an image from a snapshot.")
	}
	if p := aws.ToString(in.Platform); p != "" && !strings.EqualFold(p, "linux") {
		return nil, base.Bad(base.CodeUnsupported, "The platform '%s' is not supported.", p)
	}
	if err := base.CheckDescription(in.Description); err != nil {
		return nil, err
	}
	asked := fsm.Image{Arch: cmp.Or(aws.ToString(in.Architecture), base.ArchX86), BootMode: string(in.BootMode)}
	if asked.BootMode == "" && asked.Arch == base.ArchARM {
		asked.BootMode = base.BootUEFI // else the disk tells it
	}
	if err := base.CheckArchitecture(asked); err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeImportImageTask)
	if err != nil {
		return nil, err
	}
	once, err := m.Steps.Once(c, in, m.Clock())
	if err != nil {
		return nil, err
	}
	task, found, err := m.replayed(ctx, once, in.DryRun)
	if err == nil && !found {
		task, err = m.startImage(ctx, c, in, asked, tags[types.ResourceTypeImportImageTask], once)
	}
	if err != nil {
		return nil, err
	}
	t := imageTaskOut(importRow{task, task.Tags})
	return &ec2.ImportImageOutput{
		Architecture: t.Architecture, Description: t.Description, ImportTaskId: t.ImportTaskId, Platform: t.Platform,
		Progress:        t.Progress,
		SnapshotDetails: t.SnapshotDetails, Status: t.Status, StatusMessage: t.StatusMessage, Tags: t.Tags,
		ImageId: t.ImageId,
	}, nil
}

// startImage records the import of an image.
func (m *Manager) startImage(
	ctx context.Context, c *principal.Caller, in *ec2.ImportImageInput, asked fsm.Image, tags []fsm.Tag,
	once *fsm.ClientToken,
) (fsm.ImportTask, error) {
	d := in.DiskContainers[0]
	task, err := m.task(ctx, c, imageTask, diskSource{d.Format, d.Url, d.UserBucket})
	if err != nil {
		return task, err
	}
	image, err := m.NewID("ami")
	if err != nil {
		return task, err
	}
	task.Image, task.Arch, task.BootMode, task.Description, task.Tags = fsm.ImageID(image), asked.Arch, asked.BootMode,
		aws.ToString(in.Description), tags
	name := imageName(task)
	if err := base.CheckImageName(&name); err != nil {
		return task, err
	}
	err = m.Steps.Read(ctx, func(v *fsm.View) error { return base.CheckImageNameFree(v, task.Account, name) })
	if err != nil {
		return task, err
	}
	return m.start(ctx, c, task, once, in.DryRun)
}

// ImportSnapshot starts to import a disk file in S3 as a snapshot.
func (m *Manager) ImportSnapshot(
	ctx context.Context, c *principal.Caller, in *ec2.ImportSnapshotInput,
) (*ec2.ImportSnapshotOutput, error) {
	if err := base.Constants(nil).Supports(in, "ClientData", "ClientToken", "Description", "DiskContainer", "RoleName",
		"TagSpecifications"); err != nil {
		return nil, err
	}
	if in.DiskContainer == nil {
		return nil, base.Missing("DiskContainer")
	}
	if err := base.CheckDescription(in.Description); err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeImportSnapshotTask)
	if err != nil {
		return nil, err
	}
	once, err := m.Steps.Once(c, in, m.Clock())
	if err != nil {
		return nil, err
	}
	task, found, err := m.replayed(ctx, once, in.DryRun)
	if err == nil && !found {
		task, err = m.startSnapshot(ctx, c, in, tags[types.ResourceTypeImportSnapshotTask], once)
	}
	if err != nil {
		return nil, err
	}
	t := snapshotTaskOut(importRow{task, task.Tags})
	return &ec2.ImportSnapshotOutput{
		Description: t.Description, ImportTaskId: t.ImportTaskId, SnapshotTaskDetail: t.SnapshotTaskDetail, Tags: t.Tags,
	}, nil
}

func (m *Manager) startSnapshot(
	ctx context.Context, c *principal.Caller, in *ec2.ImportSnapshotInput, tags []fsm.Tag, once *fsm.ClientToken,
) (fsm.ImportTask, error) {
	d := in.DiskContainer
	task, err := m.task(ctx, c, snapshotTask, diskSource{d.Format, d.Url, d.UserBucket})
	if err != nil {
		return task, err
	}
	task.Description, task.Tags = cmp.Or(aws.ToString(in.Description), aws.ToString(d.Description)), tags
	return m.start(ctx, c, task, once, in.DryRun)
}

// importRow is an import and its tags.
type importRow struct {
	fsm.ImportTask
	tags []fsm.Tag
}

func (r importRow) progress() *string {
	if r.Status != fsm.ImportActive {
		return nil
	}
	return percent(r.Progress)
}

func percent(n int) *string { return aws.String(strconv.Itoa(n)) }

// message is why an import is in its state; nil for one that is completed.
func (r importRow) message() *string {
	if r.Message == "" {
		return nil
	}
	return &r.Message
}

// snapshot returns a snapshot's id once the import is completed.
func (r importRow) snapshot(id fsm.SnapshotID) *string {
	if r.Status != fsm.ImportCompleted {
		return nil
	}
	return aws.String(string(id))
}

func sizeOut(bytes int64) *float64 {
	if bytes == 0 {
		return nil
	}
	return aws.Float64(float64(bytes))
}

func (r importRow) source() *types.UserBucketDetails {
	if r.Pull != nil {
		return nil
	}
	return &types.UserBucketDetails{S3Bucket: &r.Bucket, S3Key: &r.Key}
}

// importedDisks returns all disks of an import, the root disk first.
func importedDisks(t fsm.ImportTask) []fsm.ImportedDisk {
	return append([]fsm.ImportedDisk{{Snapshot: t.Snapshot, Size: t.Size}}, t.More...)
}

// importDevice returns the name of a disk's device in the image. The names that EC2 recommends for further volumes
// begin with /dev/sdf.
func importDevice(i int) string {
	if i == 0 {
		return base.DefaultRootDevice
	}
	return "/dev/sd" + string(rune('e'+i))
}

func imageTaskOut(r importRow) types.ImportImageTask {
	out := types.ImportImageTask{
		ImportTaskId: &r.ID, Architecture: &r.Arch, BootMode: types.BootModeValues(r.BootMode), Description: &r.Description,
		Platform: aws.String("Linux"),
		Progress: r.progress(), Status: &r.Status, StatusMessage: r.message(), Tags: base.TagsOut(r.tags),
	}
	for i, d := range importedDisks(r.ImportTask) {
		out.SnapshotDetails = append(out.SnapshotDetails, types.SnapshotDetail{
			DeviceName: aws.String(importDevice(i)), DiskImageSize: sizeOut(d.Size), Format: &r.Format, Progress: r.progress(),
			SnapshotId: r.snapshot(d.Snapshot),
			Status:     &r.Status, UserBucket: r.source(),
		})
	}
	if r.Pull != nil {
		out.SnapshotDetails[0].DeviceName, out.SnapshotDetails[0].Url = &r.Pull.RootDevice, &r.Pull.URL
	}
	if r.Status == fsm.ImportCompleted {
		out.ImageId = aws.String(string(r.Image))
	}
	return out
}

func snapshotTaskOut(r importRow) types.ImportSnapshotTask {
	return types.ImportSnapshotTask{
		ImportTaskId: &r.ID, Description: &r.Description, Tags: base.TagsOut(r.tags),
		SnapshotTaskDetail: &types.SnapshotTaskDetail{
			Description: &r.Description, DiskImageSize: sizeOut(r.Size), Encrypted: aws.Bool(false), Format: &r.Format,
			Progress: r.progress(), SnapshotId: r.snapshot(r.Snapshot),
			Status: &r.Status, StatusMessage: r.message(), UserBucket: r.source(),
		},
	}
}

var importFilters = operation.Filters[importRow]{
	Names: map[string]func(importRow) []string{"task-state": func(r importRow) []string { return base.One(r.Status) }},
	Tags:  func(r importRow) []fsm.Tag { return r.tags },
}

// listImports returns a page of the imports with an id prefix.
func (m *Manager) listImports(
	ctx context.Context, c *principal.Caller, in any, prefix string, ids []string,
) ([]importRow, *string, error) {
	if err := base.CheckIDs(prefix, ids); err != nil {
		return nil, nil, err
	}
	return operation.List(ctx, m.Steps, in, operation.Listing[importRow]{
		Filters: importFilters, Key: func(r importRow) string { return r.ID }, Limits: operation.Limits{Least: 1, Most: 1000},
		Rows: func(v *fsm.View) (rows []importRow, err error) {
			for _, t := range fsm.ImportTasks.By(v, fsm.ByAccount, c.Account) {
				if strings.HasPrefix(t.ID, prefix+"-") && base.Asked(ids, t.ID) {
					rows = append(rows, importRow{t, fsm.TagsOf(v, t.ID)})
				}
			}
			for _, id := range ids {
				if !slices.ContainsFunc(rows, func(r importRow) bool { return r.ID == id }) {
					return nil, base.NotFound(id)
				}
			}
			return rows, nil
		},
	})
}

// DescribeImportImageTasks lists image imports.
func (m *Manager) DescribeImportImageTasks(
	ctx context.Context, c *principal.Caller, in *ec2.DescribeImportImageTasksInput,
) (*ec2.DescribeImportImageTasksOutput, error) {
	rows, next, err := m.listImports(ctx, c, in, imageTask, in.ImportTaskIds)
	return &ec2.DescribeImportImageTasksOutput{ImportImageTasks: operation.Each(rows, imageTaskOut), NextToken: next}, err
}

// DescribeImportSnapshotTasks lists snapshot imports.
func (m *Manager) DescribeImportSnapshotTasks(
	ctx context.Context, c *principal.Caller, in *ec2.DescribeImportSnapshotTasksInput,
) (*ec2.DescribeImportSnapshotTasksOutput, error) {
	rows, next, err := m.listImports(ctx, c, in, snapshotTask, in.ImportTaskIds)
	return &ec2.DescribeImportSnapshotTasksOutput{
		ImportSnapshotTasks: operation.Each(rows, snapshotTaskOut), NextToken: next,
	}, err
}

// CancelImportTask cancels an active import. Its node cleans up.
func (m *Manager) CancelImportTask(
	ctx context.Context, c *principal.Caller, in *ec2.CancelImportTaskInput,
) (*ec2.CancelImportTaskOutput, error) {
	id := aws.ToString(in.ImportTaskId)
	prefix := imageTask
	if strings.HasPrefix(id, snapshotTask) {
		prefix = snapshotTask
	}
	if _, err := base.RequiredID(prefix, "importTaskId", in.ImportTaskId); err != nil {
		return nil, err
	}
	var before fsm.ImportTask
	err := m.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		var ok bool
		if before, ok = fsm.ImportTasks.Get(v, id); !ok || before.Account != base.Account(c) {
			return nil, base.NotFound(id)
		}
		if before.Status != fsm.ImportActive {
			return nil, base.Bad("IncorrectState", "The import task '%s' is %s.", id, before.Status)
		}
		after := before
		after.Status, after.Message = fsm.ImportDeleted, cmp.Or(aws.ToString(in.CancelReason), "cancelled by its owner")
		return &fsm.PutImportTask{Task: after, Rev: before.Rev}, operation.DryRun(in.DryRun)
	})
	if err != nil {
		return nil, err
	}
	// Without its snapshot the node that writes it ends at once.
	if err := m.deleteSnapshots(ctx, before); err != nil {
		return nil, err
	}
	m.Changed(ctx, c, "import cancelled", "task", id)
	return &ec2.CancelImportTaskOutput{
		ImportTaskId: &id, PreviousState: &before.Status, State: aws.String(fsm.ImportDeleted),
	}, nil
}
