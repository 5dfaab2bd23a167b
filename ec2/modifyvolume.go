package ec2

import (
	"cmp"
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/ec2/blockdevice"
	"hive/fsm"
)

// modificationRow is a volume that has been modified.
type modificationRow struct {
	fsm.Volume
	modifying bool // the guest does not see the new size yet
}

// state returns the state of the modification. None is ever optimizing: AWS moves a volume's content then, and Hive has nothing to move.
func (r modificationRow) state() types.VolumeModificationState {
	if r.modifying {
		return types.VolumeModificationStateModifying
	}
	return types.VolumeModificationStateCompleted
}

var modificationFilters = operation.Filters[modificationRow]{Names: map[string]func(modificationRow) []string{
	"modification-state":         func(r modificationRow) []string { return base.One(r.state()) },
	"original-iops":              func(r modificationRow) []string { return base.Number(r.Modification.IOPS) },
	"original-size":              func(r modificationRow) []string { return base.Number(r.Modification.Size) },
	"original-volume-type":       func(r modificationRow) []string { return base.One(r.Modification.Type) },
	"originalMultiAttachEnabled": func(r modificationRow) []string { return base.YesNo(r.Modification.Multi) },
	"start-time":                 func(r modificationRow) []string { return base.Moment(r.Modification.Started) },
	"target-iops":                func(r modificationRow) []string { return base.Number(r.IOPS) },
	"target-size":                func(r modificationRow) []string { return base.Number(r.ReportedSize()) },
	"target-volume-type":         func(r modificationRow) []string { return base.One(r.Type) },
	"targetMultiAttachEnabled":   func(r modificationRow) []string { return base.YesNo(r.Multi) },
	"volume-id":                  func(r modificationRow) []string { return base.One(r.ID) },
}}

func modificationOut(r modificationRow) types.VolumeModification {
	m := r.Modification
	out := types.VolumeModification{
		VolumeId: aws.String(string(r.ID)), ModificationState: r.state(), Progress: aws.Int64(0), StartTime: base.Time(m.Started),
		OriginalSize: aws.Int32(int32(m.Size)), OriginalVolumeType: types.VolumeType(m.Type), OriginalIops: ptr32(m.IOPS), OriginalThroughput: ptr32(m.Throughput),
		OriginalMultiAttachEnabled: aws.Bool(m.Multi),
		TargetSize:                 aws.Int32(int32(r.ReportedSize())), TargetVolumeType: types.VolumeType(r.Type), TargetIops: ptr32(r.IOPS), TargetThroughput: ptr32(r.Throughput),
		TargetMultiAttachEnabled: aws.Bool(r.Multi),
	}
	if !r.modifying {
		// The guest was stopped before it could tell: its next start has the new size, so nothing was left to wait for.
		out.Progress, out.EndTime = aws.Int64(100), base.Time(max(m.Started, m.Ended))
	}
	return out
}

// ModifyVolume changes size, type and performance of a volume, also while a guest uses it. AWS's wait of hours between two modifications
// does not exist, because Hive moves no content.
func (s *Service) ModifyVolume(ctx context.Context, c *principal.Caller, in *ec2.ModifyVolumeInput) (*ec2.ModifyVolumeOutput, error) {
	id, err := base.RequiredID("vol", "volumeId", in.VolumeId)
	if err != nil {
		return nil, err
	}
	if err := constants.Supports(in, "VolumeId", "Size", "VolumeType", "Iops", "Throughput", "MultiAttachEnabled"); err != nil {
		return nil, err
	}
	if in.Size == nil && in.VolumeType == "" && in.Iops == nil && in.Throughput == nil && in.MultiAttachEnabled == nil {
		return nil, base.Bad(base.CodeCombination, "No attributes specified.")
	}
	var row modificationRow
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		x, err := ownVolume(v, base.Account(c), fsm.VolumeID(id))
		if err != nil {
			return nil, err
		}
		target, err := modifiedVolume(x, in)
		if err != nil {
			return nil, err
		}
		if x.Modifying(v) {
			return nil, base.Bad("IncorrectModificationState",
				"A new modification action on an EBS Elastic Volume cannot occur because the volume is currently being modified.")
		}
		cmd := &fsm.ModifyVolume{
			ID: x.ID, Account: x.Account, Size: target.Size, Type: target.Type, IOPS: target.IOPS, Throughput: target.Throughput, Now: s.Now(),
			Requested: target.Requested,
		}
		if target.Multi != x.Multi {
			cmd.Multi = aws.Bool(target.Multi)
		}
		target.Modification = &fsm.VolumeModification{
			Size: x.ReportedSize(), Type: x.Type, IOPS: x.IOPS, Throughput: x.Throughput, Multi: x.Multi, Started: cmd.Now,
		}
		row = modificationRow{target, true} // as in AWS, whatever the next description tells
		return cmd, operation.DryRun(in.DryRun)
	}, fsm.ErrInUse, fsm.ErrInvalid)
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "volume modified", "volume", id, "size_gib", row.Size, "type", row.Type)
	told := modificationOut(row)
	return &ec2.ModifyVolumeOutput{VolumeModification: &told}, nil
}

// iopsAfterChange is what a volume gets whose new type lets its owner choose and who does not. Source: ModifyVolume, Amazon EC2 API Reference.
const iopsAfterChange = 3000

// modifiedVolume returns a volume as a request changes it. What the request leaves out stays, except for the performance when the type changes.
func modifiedVolume(x fsm.Volume, in *ec2.ModifyVolumeInput) (fsm.Volume, error) {
	if in.Size != nil && int64(*in.Size) < x.ReportedSize() {
		return x, base.Invalid("New size cannot be smaller than existing size")
	}
	shape := blockdevice.Shape{Type: cmp.Or(string(in.VolumeType), x.Type), Size: in.Size, IOPS: in.Iops, Throughput: in.Throughput}
	if shape.Size == nil {
		shape.Size = aws.Int32(int32(x.Size))
	}
	same := shape.Type == x.Type
	if t, ok := blockdevice.TypeNamed(shape.Type); ok && t.MaxIOPS > 0 && shape.IOPS == nil {
		shape.IOPS = aws.Int32(iopsAfterChange)
		if same {
			shape.IOPS = &x.IOPS
		}
	}
	if same && shape.Throughput == nil && x.Throughput > 0 {
		shape.Throughput = &x.Throughput
	}
	target := x
	if in.Size != nil {
		target.Requested = 0
		if size := int64(*in.Size); size < x.Size {
			target.Requested, shape.Size = size, aws.Int32(int32(x.Size))
		}
	}
	if in.MultiAttachEnabled != nil {
		target.Multi = *in.MultiAttachEnabled
	}
	if err := shapeVolume(&target, shape, 0); err != nil {
		return x, err
	}
	return target, checkMultiAttachChange(x, target)
}

// checkMultiAttachChange refuses what cannot be changed about a multi-attach volume. Source: "Attach an EBS volume to multiple EC2 instances
// using Multi-Attach", Amazon EBS User Guide.
func checkMultiAttachChange(x, target fsm.Volume) error {
	switch {
	case !x.Multi && !target.Multi:
		return nil
	case x.Multi && x.Type == "io1":
		return base.Bad(base.CodeCombination, "An io1 volume with Multi-Attach enabled cannot be modified. Create an io2 volume from a snapshot of it.")
	case x.Multi && target.Type != x.Type:
		return base.Bad(base.CodeCombination, "The type of a volume with Multi-Attach enabled cannot be modified. Disable Multi-Attach first.")
	case target.Type != "io2":
		return base.Bad(base.CodeCombination, "Multi-Attach cannot be enabled for an existing %s volume. Change its type to io2.", target.Type)
	case target.Multi != x.Multi && x.Attachment != nil:
		return base.Bad("VolumeInUse", "Multi-Attach cannot be enabled or disabled while volume %s is attached. Detach it from all instances first.", x.ID)
	}
	return nil
}

// modificationRows are the account's volumes that were modified: those of ids, or all.
func (s *Service) modificationRows(v *fsm.View, owner fsm.AccountID, ids []string) (out []modificationRow, err error) {
	if _, err := s.volumeRows(v, owner, ids); err != nil {
		return nil, err
	}
	for _, x := range fsm.Volumes.By(v, fsm.ByAccount, string(owner)) {
		named := slices.Contains(ids, string(x.ID))
		switch {
		case x.Builder != "" || len(ids) > 0 && !named:
		case x.Modification != nil:
			out = append(out, modificationRow{x, x.Modifying(v)})
		case named:
			return nil, base.Bad("InvalidVolumeModification.NotFound", "Modification for volume '%s' does not exist.", x.ID)
		}
	}
	return out, nil
}

// DescribeVolumesModifications tells the last modification of each volume.
func (s *Service) DescribeVolumesModifications(
	ctx context.Context, c *principal.Caller, in *ec2.DescribeVolumesModificationsInput,
) (*ec2.DescribeVolumesModificationsOutput, error) {
	if err := base.CheckIDs("vol", in.VolumeIds); err != nil {
		return nil, err
	}
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[modificationRow]{
		Filters: modificationFilters, Key: func(r modificationRow) string { return string(r.ID) }, Limits: operation.Limits{Least: 1, Most: 500},
		Rows: func(v *fsm.View) ([]modificationRow, error) {
			return s.modificationRows(v, base.Account(c), in.VolumeIds)
		},
	})
	return &ec2.DescribeVolumesModificationsOutput{VolumesModifications: operation.Each(rows, modificationOut), NextToken: next}, err
}
