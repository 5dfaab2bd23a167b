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
	"hive/fsm"
)

// errSharedKey refuses to share what is encrypted with the key of an account, as AWS does for its own keys.
func errSharedKey() error {
	return base.Bad("InvalidParameter", "Snapshots encrypted with the AWS Managed CMK can't be shared. Specify another snapshot.")
}

// DescribeSnapshotAttribute tells its owner who may make volumes of a snapshot.
func (s *Service) DescribeSnapshotAttribute(ctx context.Context, c *principal.Caller, in *ec2.DescribeSnapshotAttributeInput) (*ec2.DescribeSnapshotAttributeOutput, error) {
	id, err := base.RequiredID("snap", "snapshotId", in.SnapshotId)
	if err != nil {
		return nil, err
	}
	var x fsm.Snapshot
	err = s.Steps.Read(ctx, func(v *fsm.View) (err error) {
		x, err = base.OwnSnapshot(v, base.Account(c), fsm.SnapshotID(id))
		return err
	})
	if err != nil {
		return nil, err
	}
	out := &ec2.DescribeSnapshotAttributeOutput{SnapshotId: &id}
	switch in.Attribute {
	case types.SnapshotAttributeNameCreateVolumePermission:
		out.CreateVolumePermissions = []types.CreateVolumePermission{}
		if x.Public {
			out.CreateVolumePermissions = append(out.CreateVolumePermissions, types.CreateVolumePermission{Group: types.PermissionGroupAll})
		}
		for _, user := range x.Users {
			out.CreateVolumePermissions = append(out.CreateVolumePermissions, types.CreateVolumePermission{UserId: aws.String(string(user))})
		}
	case types.SnapshotAttributeNameProductCodes:
		out.ProductCodes = []types.ProductCode{}
	default:
		return nil, base.Missing("attribute")
	}
	return out, operation.DryRun(in.DryRun)
}

// ModifySnapshotAttribute changes who may make volumes of a snapshot: everybody, or accounts.
func (s *Service) ModifySnapshotAttribute(ctx context.Context, c *principal.Caller, in *ec2.ModifySnapshotAttributeInput) (*ec2.ModifySnapshotAttributeOutput, error) {
	id, err := base.RequiredID("snap", "snapshotId", in.SnapshotId)
	if err != nil {
		return nil, err
	}
	if in.Attribute != "" && in.Attribute != types.SnapshotAttributeNameCreateVolumePermission {
		return nil, base.Bad(base.CodeUnsupported, "The attribute %s cannot be changed.", in.Attribute)
	}
	add, remove := sharingAsked(in)
	if len(add)+len(remove) == 0 {
		return nil, base.Bad(base.CodeCombination, "No attributes specified.")
	}
	for _, p := range slices.Concat(add, remove) {
		if user := aws.ToString(p.UserId); user == "" && p.Group != types.PermissionGroupAll || user != "" && (p.Group != "" || !isAccountID(user)) {
			return nil, base.Invalid("Invalid value '%s' for %s.", cmp.Or(user, string(p.Group)), "createVolumePermission")
		}
	}
	err = s.changeSnapshot(ctx, c, id, in.DryRun, func(v *fsm.View, x *fsm.Snapshot) error {
		if len(add) > 0 && len(x.Key) > 0 {
			return errSharedKey()
		}
		return share(v, x, add, remove)
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "snapshot shared", "snapshot", id, "added", len(add), "removed", len(remove))
	return &ec2.ModifySnapshotAttributeOutput{}, nil
}

// sharingAsked reads permissions in both of their forms.
func sharingAsked(in *ec2.ModifySnapshotAttributeInput) (add, remove []types.CreateVolumePermission) {
	if p := in.CreateVolumePermission; p != nil {
		return p.Add, p.Remove
	}
	var list []types.CreateVolumePermission
	for _, group := range in.GroupNames {
		list = append(list, types.CreateVolumePermission{Group: types.PermissionGroup(group)})
	}
	for _, user := range in.UserIds {
		list = append(list, types.CreateVolumePermission{UserId: aws.String(user)})
	}
	if in.OperationType == types.OperationTypeRemove {
		return nil, list
	}
	return list, nil
}

func share(v *fsm.View, x *fsm.Snapshot, add, remove []types.CreateVolumePermission) error {
	x.Users = slices.Clone(x.Users)
	for _, p := range add {
		user := fsm.AccountID(aws.ToString(p.UserId))
		if settings, _ := fsm.EBSSettingsOf.Get(v, x.Account); user == "" && settings.BlockPublic != "" && !x.Public {
			return base.Bad("OperationNotPermitted", "Public sharing of snapshots is blocked for this account: %s.", settings.BlockPublic)
		}
		x.Public = x.Public || user == ""
		if user != "" && user != x.Account && !slices.Contains(x.Users, user) {
			x.Users = append(x.Users, user)
		}
	}
	for _, p := range remove {
		x.Public = x.Public && p.Group == ""
		x.Users = slices.DeleteFunc(x.Users, func(u fsm.AccountID) bool { return string(u) == aws.ToString(p.UserId) })
	}
	return nil
}

// ResetSnapshotAttribute takes back all permissions to make volumes of a snapshot.
func (s *Service) ResetSnapshotAttribute(ctx context.Context, c *principal.Caller, in *ec2.ResetSnapshotAttributeInput) (*ec2.ResetSnapshotAttributeOutput, error) {
	id, err := base.RequiredID("snap", "snapshotId", in.SnapshotId)
	if err != nil {
		return nil, err
	}
	if in.Attribute != types.SnapshotAttributeNameCreateVolumePermission {
		return nil, base.Missing("attribute")
	}
	return &ec2.ResetSnapshotAttributeOutput{}, s.changeSnapshot(ctx, c, id, in.DryRun, func(_ *fsm.View, x *fsm.Snapshot) error {
		x.Public, x.Users = false, nil
		return nil
	})
}

// changeSnapshot changes the record of one of the account's snapshots.
func (s *Service) changeSnapshot(ctx context.Context, c *principal.Caller, id string, dry *bool, change func(*fsm.View, *fsm.Snapshot) error) error {
	return s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		x, err := base.OwnSnapshot(v, base.Account(c), fsm.SnapshotID(id))
		if err != nil {
			return nil, err
		}
		if err := change(v, &x); err != nil {
			return nil, err
		}
		d := fsm.NewDraft(v)
		fsm.Snapshots.Save(d, x.ID, x)
		return d.Command(), operation.DryRun(dry)
	})
}

// publicState returns the state of the account's block on public sharing in EC2's words.
func publicState(blocked string) types.SnapshotBlockPublicAccessState {
	return types.SnapshotBlockPublicAccessState(cmp.Or(blocked, string(types.SnapshotBlockPublicAccessStateUnblocked)))
}

// EnableSnapshotBlockPublicAccess keeps the account's snapshots from being shared with everybody: all, or those that are not yet.
func (s *Service) EnableSnapshotBlockPublicAccess(
	ctx context.Context, c *principal.Caller, in *ec2.EnableSnapshotBlockPublicAccessInput,
) (*ec2.EnableSnapshotBlockPublicAccessOutput, error) {
	if in.State != types.SnapshotBlockPublicAccessStateBlockAllSharing && in.State != types.SnapshotBlockPublicAccessStateBlockNewSharing {
		return nil, base.Invalid("Invalid value '%s' for %s.", in.State, "State")
	}
	err := s.setEBS(ctx, c, in.DryRun, func(x *fsm.EBSSettings) { x.BlockPublic = string(in.State) })
	if err != nil {
		return nil, err
	}
	return &ec2.EnableSnapshotBlockPublicAccessOutput{State: in.State}, nil
}

// DisableSnapshotBlockPublicAccess allows the account to share snapshots with everybody.
func (s *Service) DisableSnapshotBlockPublicAccess(
	ctx context.Context, c *principal.Caller, in *ec2.DisableSnapshotBlockPublicAccessInput,
) (*ec2.DisableSnapshotBlockPublicAccessOutput, error) {
	err := s.setEBS(ctx, c, in.DryRun, func(x *fsm.EBSSettings) { x.BlockPublic = "" })
	if err != nil {
		return nil, err
	}
	return &ec2.DisableSnapshotBlockPublicAccessOutput{State: publicState("")}, nil
}

// GetSnapshotBlockPublicAccessState tells whether the account can share snapshots with everybody.
func (s *Service) GetSnapshotBlockPublicAccessState(
	ctx context.Context, c *principal.Caller, in *ec2.GetSnapshotBlockPublicAccessStateInput,
) (*ec2.GetSnapshotBlockPublicAccessStateOutput, error) {
	if err := operation.DryRun(in.DryRun); err != nil {
		return nil, err
	}
	out := &ec2.GetSnapshotBlockPublicAccessStateOutput{ManagedBy: types.ManagedByAccount}
	return out, s.Steps.Read(ctx, func(v *fsm.View) error {
		settings, _ := fsm.EBSSettingsOf.Get(v, base.Account(c))
		out.State = publicState(settings.BlockPublic)
		return nil
	})
}
