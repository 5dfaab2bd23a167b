package vmimport

import (
	"cmp"
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// States of an export, as EC2 names them.
const (
	exportActive    = "active"
	exportCompleted = "completed"
	exportDeleted   = "deleted" // also of one that has failed
)

// exportTask is the prefix of the ids of exports.
const exportTask = "export-ami"

// exportFinishing is the message of an export whose file becomes an object now. As in AWS, it is too late to cancel it.
const exportFinishing = "finishing"

// exportKey is the name that AWS gives to the object of an export.
func exportKey(t fsm.ExportTask) string { return t.Prefix + t.ID + "." + strings.ToLower(t.Format) }

// ExportImage starts to export an image's root disk to a bucket.
func (m *Manager) ExportImage(
	ctx context.Context, c *principal.Caller, in *ec2.ExportImageInput,
) (*ec2.ExportImageOutput, error) {
	if err := base.Constants(nil).Supports(in, "ClientToken", "Description", "DiskImageFormat", "ImageId", "RoleName",
		"S3ExportLocation", "TagSpecifications"); err != nil {
		return nil, err
	}
	image, err := base.RequiredID("ami", "imageId", in.ImageId)
	if err != nil {
		return nil, err
	}
	if err := base.CheckDescription(in.Description); err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeExportImageTask)
	if err != nil {
		return nil, err
	}
	once, err := m.Steps.Once(c, in, m.Clock())
	if err != nil {
		return nil, err
	}
	to := in.S3ExportLocation
	task := fsm.ExportTask{
		Account: base.Account(c), Image: fsm.ImageID(image), Node: m.cfg.Node, Status: exportActive, Message: "validating",
		Format: string(in.DiskImageFormat),
		Bucket: aws.ToString(to.S3Bucket), Prefix: aws.ToString(to.S3Prefix), Description: aws.ToString(in.Description),
		Created: m.Now(),
	}
	if task.ID, err = m.NewID(exportTask); err != nil {
		return nil, err
	}
	row, err := m.startExport(ctx, c, task, tags[types.ResourceTypeExportImageTask], once, in.DryRun)
	if err != nil {
		return nil, err
	}
	m.Changed(ctx, c, "export started", "task", row.ID, "image", row.Image, "bucket", row.Bucket)
	t := exportOut(row)
	return &ec2.ExportImageOutput{
		Description: t.Description, DiskImageFormat: types.DiskImageFormat(row.Format),
		ExportImageTaskId: t.ExportImageTaskId, ImageId: t.ImageId, Progress: t.Progress,
		RoleName: in.RoleName, S3ExportLocation: t.S3ExportLocation, Status: t.Status, StatusMessage: t.StatusMessage,
		Tags: t.Tags,
	}, nil
}

// startExport records an export. A used client token returns its export, even if the bucket was deleted since.
func (m *Manager) startExport(
	ctx context.Context, c *principal.Caller, task fsm.ExportTask, tags []fsm.Tag, once *fsm.ClientToken, dry *bool,
) (row exportRow, err error) {
	bucket := m.checkBucket(ctx, c, task)
	err = m.Decide(ctx, dry, func(d *fsm.Draft) error {
		made, err := m.Steps.Made(d.View(), once)
		if err != nil {
			return err
		}
		if len(made) > 0 {
			row.ExportTask, _ = fsm.ExportTasks.Get(d.View(), made[0])
			row.tags = fsm.TagsOf(d.View(), made[0])
			return nil
		}
		row = exportRow{task, tags}
		if err := exportable(d, task); err != nil {
			return err
		}
		if bucket != nil {
			return bucket
		}
		fsm.ExportTasks.Save(d, task.ID, task)
		d.Tag(task.Account, task.ID, tags)
		d.Once(once, task.ID)
		return nil
	})
	return row, err
}

// checkBucket refuses a bucket that the export's account does not have.
func (m *Manager) checkBucket(ctx context.Context, c *principal.Caller, task fsm.ExportTask) error {
	err := m.cfg.Store.Check(ctx, c, objectOf(task))
	if isRefusal(err) {
		return base.Bad("InvalidParameter", "The image cannot be exported to bucket %s: %v", task.Bucket, err)
	}
	return err
}

// exportable refuses what AWS refuses to export: images of other accounts, encrypted ones, and a second export of an
// image at a time.
func exportable(d *fsm.Draft, task fsm.ExportTask) error {
	x, err := base.OwnImage(d.View(), task.Account, task.Image)
	if err != nil {
		return err
	}
	for _, m := range x.Mappings {
		if disk, _ := fsm.Snapshots.Get(d.View(), m.Snapshot); m.Encrypted || len(disk.Key) > 0 {
			return base.Bad("NotExportable", "The image '%s' has an encrypted snapshot. Only unencrypted images can be exported.", x.ID)
		}
	}
	root, err := rootOf(d.View(), x)
	if err != nil {
		return err
	}
	if task.Format == string(types.DiskImageFormatVhd) && root.Size > largestVHD {
		return base.Bad("NotExportable", "The disk of image '%s' is %d GiB, but VHD is limited to %d GiB. Choose another format.", x.ID, root.Size, largestVHD)
	}
	for _, other := range fsm.ExportTasks.ReadBy(d, fsm.ByState, exportActive) {
		if other.Image == x.ID {
			return base.Bad("IncorrectState", "The image '%s' is being exported by '%s'.", x.ID, other.ID)
		}
	}
	return nil
}

// largestVHD is the size in GiB of the largest disk that a VHD can have.
const largestVHD = 2040

// rootOf returns the snapshot of an image's root disk, which must be completed.
func rootOf(v *fsm.View, x fsm.Image) (fsm.Snapshot, error) {
	for _, m := range x.Mappings {
		if m.Device == x.RootDevice && m.Snapshot != "" {
			return base.CompletedSnapshot(v, x.Account, m.Snapshot)
		}
	}
	return fsm.Snapshot{}, base.Bad("NotExportable", "The image '%s' has no root disk.", x.ID)
}

// exportRow is an export and its tags.
type exportRow struct {
	fsm.ExportTask
	tags []fsm.Tag
}

func exportOut(r exportRow) types.ExportImageTask {
	image := string(r.Image)
	out := types.ExportImageTask{
		Description: &r.Description, ExportImageTaskId: &r.ID, ImageId: &image,
		S3ExportLocation: &types.ExportTaskS3Location{S3Bucket: &r.Bucket, S3Prefix: &r.Prefix},
		Status:           &r.Status, Tags: base.TagsOut(r.tags),
	}
	if r.Status == exportActive {
		out.Progress = percent(r.Progress)
	}
	if r.Message != "" {
		out.StatusMessage = &r.Message
	}
	return out
}

var exportFilters = operation.Filters[exportRow]{
	Names: map[string]func(exportRow) []string{"task-state": func(r exportRow) []string { return base.One(r.Status) }},
	Tags:  func(r exportRow) []fsm.Tag { return r.tags },
}

// DescribeExportImageTasks returns exports of images.
func (m *Manager) DescribeExportImageTasks(
	ctx context.Context, c *principal.Caller, in *ec2.DescribeExportImageTasksInput,
) (*ec2.DescribeExportImageTasksOutput, error) {
	ids := in.ExportImageTaskIds
	if err := base.CheckIDs(exportTask, ids); err != nil {
		return nil, err
	}
	rows, next, err := operation.List(ctx, m.Steps, in, operation.Listing[exportRow]{
		Filters: exportFilters, Key: func(r exportRow) string { return r.ID }, Limits: operation.Limits{Least: 1, Most: 500},
		Rows: func(v *fsm.View) (rows []exportRow, err error) {
			found := map[string]bool{}
			for _, t := range fsm.ExportTasks.By(v, fsm.ByAccount, c.Account) {
				if base.Asked(ids, t.ID) {
					found[t.ID] = true
					rows = append(rows, exportRow{t, fsm.TagsOf(v, t.ID)})
				}
			}
			for _, id := range ids {
				if !found[id] {
					return nil, base.NotFound(id)
				}
			}
			return rows, nil
		},
	})
	return &ec2.DescribeExportImageTasksOutput{ExportImageTasks: operation.Each(rows, exportOut), NextToken: next}, err
}

// CancelExportTask cancels an active export. Its node cleans up.
func (m *Manager) CancelExportTask(
	ctx context.Context, c *principal.Caller, in *ec2.CancelExportTaskInput,
) (*ec2.CancelExportTaskOutput, error) {
	id, err := base.RequiredID(exportTask, "exportTaskId", in.ExportTaskId)
	if err != nil {
		return nil, err
	}
	var task fsm.ExportTask
	err = m.Decide(ctx, nil, func(d *fsm.Draft) error {
		var ok bool
		if task, ok = fsm.ExportTasks.Read(d, id); !ok || task.Account != base.Account(c) {
			return base.NotFound(id)
		}
		if task.Status != exportActive || task.Message == exportFinishing {
			return base.Bad("IncorrectState", "The export task '%s' is %s.", id, cmp.Or(task.Message, task.Status))
		}
		task.Status, task.Message = exportDeleted, "cancelled by its owner"
		fsm.ExportTasks.Save(d, id, task)
		return nil
	})
	if err != nil {
		return nil, err
	}
	m.Changed(ctx, c, "export cancelled", "task", id)
	// Its node may be dead, and nobody else would clean up.
	return &ec2.CancelExportTaskOutput{}, m.cfg.Store.Abandon(ctx, objectOf(task))
}
