package ec2

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"regexp"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/fsm"
)

// isCode tells whether err is the answer of a code.
func isCode(err error, code string) bool {
	var refused *protocol.Error
	return errors.As(err, &refused) && refused.Code == code
}

// RegisterImage makes an image of snapshots. The architecture is x86_64 unless it is told. A boot mode that is not told stays
// so: instances then boot by legacy-bios (on arm64 by uefi).
func (s *Service) RegisterImage(ctx context.Context, c *principal.Caller, in *ec2.RegisterImageInput) (*ec2.RegisterImageOutput, error) {
	image, err := imageAsked(c, in)
	if err != nil {
		return nil, err
	}
	if image.Variables, err = s.variablesAsked(image, aws.ToString(in.UefiData)); err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeImage)
	if err != nil {
		return nil, err
	}
	if _, err := hardwareOf(image.Arch, tags[types.ResourceTypeImage]); err != nil {
		return nil, err
	}
	id, err := s.NewID("ami")
	if err != nil {
		return nil, err
	}
	image.ID, image.Created = fsm.ImageID(id), s.Now()
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		if err := base.CheckImageNameFree(v, image.Account, image.Name); err != nil {
			return nil, err
		}
		filled := image
		if filled.Mappings, err = mappingsAsked(v, image.Account, in.BlockDeviceMappings); err != nil {
			return nil, err
		}
		if filled.Stores, err = storesAsked(in.BlockDeviceMappings); err != nil {
			return nil, err
		}
		if err := checkBootSource(v, filled); err != nil {
			return nil, err
		}
		return &fsm.RegisterImage{Image: filled, Tags: tags[types.ResourceTypeImage]}, operation.DryRun(in.DryRun)
	}, fsm.ErrExists)
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "image registered", "image", id, "name", image.Name)
	return &ec2.RegisterImageOutput{ImageId: &id}, nil
}

// imageAsked is what a registration says of the image besides its devices.
func imageAsked(c *principal.Caller, in *ec2.RegisterImageInput) (fsm.Image, error) {
	var image fsm.Image
	if err := base.CheckImageName(in.Name); err != nil {
		return image, err
	}
	if err := constants.Supports(in, "Name", "Description", "Architecture", "BootMode", "BlockDeviceMappings", "RootDeviceName", "VirtualizationType",
		"ImdsSupport", "EnaSupport", "SriovNetSupport", "TpmSupport", "UefiData", "TagSpecifications"); err != nil {
		return image, err
	}
	if err := base.CheckDescription(in.Description); err != nil {
		return image, err
	}
	if kind := aws.ToString(in.VirtualizationType); kind != "" && kind != string(types.VirtualizationTypeHvm) {
		return image, base.Bad(base.CodeUnsupported, "The virtualization type '%s' is not supported: use hvm.", kind)
	}
	image = fsm.Image{
		Account: base.Account(c), Name: *in.Name, Description: aws.ToString(in.Description), Arch: cmp.Or(string(in.Architecture), base.ArchX86),
		BootMode: string(in.BootMode), RootDevice: cmp.Or(aws.ToString(in.RootDeviceName), base.DefaultRootDevice),
		TokensOnly: in.ImdsSupport == types.ImdsSupportValuesV20, NoENA: !aws.ToBool(in.EnaSupport), TPM: in.TpmSupport == types.TpmSupportValuesV20,
	}
	if in.TpmSupport != "" && !image.TPM {
		return image, base.Invalid("Invalid value '%s' for TpmSupport. It must be v2.0.", in.TpmSupport)
	}
	return image, checkBoot(image)
}

// onlyUEFI tells whether an image boots by UEFI and by nothing else.
func onlyUEFI(image fsm.Image) bool {
	return image.BootMode == base.BootUEFI || image.Arch == base.ArchARM
}

// bootOn is how an instance of the architecture boots from an image of the boot mode.
func bootOn(arch, mode string) string {
	if mode == base.BootUEFI || mode == string(types.BootModeValuesUefiPreferred) || arch == base.ArchARM {
		return base.BootUEFI
	}
	return base.BootBIOS
}

// virtualName is what a device for instance store is called. Source: "Block device mappings", Amazon EC2 User Guide.
var virtualName = regexp.MustCompile(`^ephemeral(1?[0-9]|2[0-3])$`)

// isStore tells of a mapping that it is of instance store.
func isStore(m types.BlockDeviceMapping) bool {
	return m.NoDevice == nil && m.Ebs == nil && m.VirtualName != nil
}

// storesAsked are the devices of a registration that are for instance store. The image tells of them, as in AWS.
func storesAsked(asked []types.BlockDeviceMapping) ([]fsm.StoreMapping, error) {
	var out []fsm.StoreMapping
	for _, m := range asked {
		if !isStore(m) {
			continue
		}
		if !virtualName.MatchString(*m.VirtualName) {
			return nil, badMapping("The virtual name '%s' is not one of ephemeral0 to ephemeral23", *m.VirtualName)
		}
		out = append(out, fsm.StoreMapping{Device: *m.DeviceName, Name: *m.VirtualName})
	}
	return out, nil
}

// mappingsAsked are the devices of a registration that are volumes.
func mappingsAsked(v *fsm.View, owner fsm.AccountID, asked []types.BlockDeviceMapping) ([]fsm.BlockMapping, error) {
	var out []fsm.BlockMapping
	for i, m := range asked {
		name := aws.ToString(m.DeviceName)
		switch {
		case name == "":
			return nil, base.Missing("BlockDeviceMapping.DeviceName")
		case !validDevice(name):
			return nil, badMapping("Invalid device name %s", name)
		case slices.ContainsFunc(asked[:i], func(o types.BlockDeviceMapping) bool { return *o.DeviceName == name }):
			return nil, badMapping("The device '%s' is used in more than one block-device mapping", name)
		case m.NoDevice != nil, isStore(m):
			continue
		case m.Ebs == nil:
			return nil, badMapping("The device '%s' must specify Ebs, NoDevice or VirtualName", name)
		}
		one, err := mappingAsked(v, owner, name, m.Ebs)
		if err != nil {
			return nil, err
		}
		out = append(out, one)
	}
	return out, nil
}

func mappingAsked(v *fsm.View, owner fsm.AccountID, name string, ebs *types.EbsBlockDevice) (fsm.BlockMapping, error) {
	out := fsm.BlockMapping{Device: name, DeleteOnTermination: ebs.DeleteOnTermination == nil || *ebs.DeleteOnTermination}
	if err := constants.Supports(ebs, "DeleteOnTermination", "Encrypted", "Iops", "SnapshotId", "Throughput", "VolumeSize", "VolumeType"); err != nil {
		return out, err
	}
	var (
		x     fsm.Volume
		least int64
	)
	if id := aws.ToString(ebs.SnapshotId); id != "" {
		if err := base.CheckID("snap", id); err != nil {
			return out, err
		}
		snapshot, err := base.CompletedSnapshot(v, owner, fsm.SnapshotID(id))
		if err != nil {
			return out, err
		}
		out.Snapshot, x.Snapshot, least = snapshot.ID, snapshot.ID, snapshot.Size
		if encrypted := len(snapshot.Key) > 0; ebs.Encrypted != nil && *ebs.Encrypted != encrypted {
			return out, base.Bad(base.CodeCombination, "The volume of the device '%s' inherits its encryption from "+
				"the snapshot '%s'. Omit the parameter encrypted.", name, id)
		}
	} else {
		if ebs.VolumeSize == nil {
			return out, base.Bad(base.CodeMissing, "The request must contain the parameter size or snapshotId")
		}
		out.Encrypted = aws.ToBool(ebs.Encrypted)
	}
	shape := shapeOf(ebs)
	if shape.Type == string(types.VolumeTypeGp3) {
		shape.IOPS, shape.Throughput = nil, nil // as in EC2, only a launch checks them
	}
	if err := shapeVolume(&x, shape, least); err != nil {
		return out, err
	}
	out.Size, out.Type = x.Size, x.Type
	if ebs.Iops != nil || ebs.Throughput != nil {
		out.IOPS, out.Throughput = aws.ToInt32(ebs.Iops), aws.ToInt32(ebs.Throughput)
	}
	return out, nil
}

// DescribeImageAttribute tells one attribute of an image to its owner.
func (s *Service) DescribeImageAttribute(ctx context.Context, c *principal.Caller, in *ec2.DescribeImageAttributeInput) (*ec2.DescribeImageAttributeOutput, error) {
	id, err := base.RequiredID("ami", "imageId", in.ImageId)
	if err != nil {
		return nil, err
	}
	var image fsm.Image
	var encrypted []fsm.SnapshotID
	err = s.Steps.Read(ctx, func(v *fsm.View) (err error) {
		image, err = base.OwnImage(v, base.Account(c), fsm.ImageID(id))
		encrypted = encryptedOf(v, image)
		return err
	})
	if err != nil {
		return nil, err
	}
	out := &ec2.DescribeImageAttributeOutput{ImageId: &id}
	value := func(s string) *types.AttributeValue { return &types.AttributeValue{Value: &s} }
	switch in.Attribute {
	case types.ImageAttributeNameDescription:
		out.Description = value(image.Description)
	case types.ImageAttributeNameLaunchPermission:
		out.LaunchPermissions = permissionsOf(image)
	case types.ImageAttributeNameBootMode:
		out.BootMode = &types.AttributeValue{}
		if image.BootMode != "" {
			out.BootMode = value(image.BootMode)
		}
	case types.ImageAttributeNameImdsSupport:
		out.ImdsSupport = value(imageRow{Image: image}.imds())
	case types.ImageAttributeNameTpmSupport:
		out.TpmSupport = &types.AttributeValue{}
		if image.TPM {
			out.TpmSupport = value(tpmSupport(true))
		}
	case types.ImageAttributeNameUefiData:
		out.UefiData = &types.AttributeValue{}
		if image.Variables != nil {
			out.UefiData = value(base64.StdEncoding.EncodeToString(image.Variables))
		}
	case types.ImageAttributeNameSriovNetSupport:
		out.SriovNetSupport = value("simple")
	case types.ImageAttributeNameDeregistrationProtection:
		out.DeregistrationProtection = value(protection(image, s.Clock()))
	case types.ImageAttributeNameProductCodes:
		out.ProductCodes = []types.ProductCode{}
	case types.ImageAttributeNameBlockDeviceMapping:
		out.BlockDeviceMappings = imageOut(imageRow{Image: image, encrypted: encrypted}).BlockDeviceMappings
	case "":
		return nil, base.Missing("attribute")
	default:
		return nil, base.Bad(base.CodeUnsupported, "The attribute %s is not supported.", in.Attribute)
	}
	return out, operation.DryRun(in.DryRun)
}

func permissionsOf(image fsm.Image) []types.LaunchPermission {
	out := []types.LaunchPermission{}
	if image.Public {
		out = append(out, types.LaunchPermission{Group: types.PermissionGroupAll})
	}
	for _, user := range image.Users {
		out = append(out, types.LaunchPermission{UserId: aws.String(string(user))})
	}
	return out
}

// ModifyImageAttribute changes an image's description, or who may launch it: everybody, or accounts.
func (s *Service) ModifyImageAttribute(ctx context.Context, c *principal.Caller, in *ec2.ModifyImageAttributeInput) (*ec2.ModifyImageAttributeOutput, error) {
	id, err := base.RequiredID("ami", "imageId", in.ImageId)
	if err != nil {
		return nil, err
	}
	if err := constants.Supports(in, "ImageId", "Attribute", "Description", "LaunchPermission", "OperationType", "UserGroups", "UserIds", "Value"); err != nil {
		return nil, err
	}
	change, err := imageChange(in)
	if err != nil {
		return nil, err
	}
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		image, err := base.OwnImage(v, base.Account(c), fsm.ImageID(id))
		if err != nil {
			return nil, err
		}
		before := image
		image.Users = slices.Clone(image.Users)
		change(&image)
		if err := errPublicBlocked(v, before, image); err != nil {
			return nil, err
		}
		if (image.Public || len(image.Users) > 0) && len(encryptedOf(v, image)) > 0 {
			return nil, errSharedKey()
		}
		return &fsm.ModifyImage{ID: image.ID, Account: base.Account(c), Rev: image.Rev, Description: image.Description,
			Public: image.Public, Users: image.Users}, operation.DryRun(in.DryRun)
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "image modified", "image", id)
	return &ec2.ModifyImageAttributeOutput{}, nil
}

// imageChange is what a modification does to an image.
func imageChange(in *ec2.ModifyImageAttributeInput) (func(*fsm.Image), error) {
	attribute := aws.ToString(in.Attribute)
	if in.Description != nil || attribute == string(types.ImageAttributeNameDescription) {
		text := in.Value
		if in.Description != nil {
			text = in.Description.Value
		}
		return func(x *fsm.Image) { x.Description = aws.ToString(text) }, base.CheckDescription(text)
	}
	add, remove := permissionsAsked(in)
	if len(add)+len(remove) == 0 {
		return nil, base.Bad("InvalidParameterCombination", "No attributes specified.")
	}
	for _, p := range slices.Concat(add, remove) {
		user := aws.ToString(p.UserId)
		switch {
		case p.Group == types.PermissionGroupAll && user == "":
		case p.Group != "" || p.OrganizationArn != nil || p.OrganizationalUnitArn != nil:
			return nil, base.Bad(base.CodeUnsupported,
				"Launch permissions can be granted only to accounts or to the group 'all'.")
		case !isAccountID(user):
			return nil, base.Bad("InvalidAMIAttributeItemValue", "Invalid attribute item value %q for userId item type.", user)
		}
	}
	return func(x *fsm.Image) {
		for _, p := range add {
			user := fsm.AccountID(aws.ToString(p.UserId))
			x.Public = x.Public || p.Group != ""
			if user != "" && !slices.Contains(x.Users, user) {
				x.Users = append(x.Users, user)
			}
		}
		for _, p := range remove {
			x.Public = x.Public && p.Group == ""
			x.Users = slices.DeleteFunc(x.Users, func(u fsm.AccountID) bool { return string(u) == aws.ToString(p.UserId) })
		}
	}, nil
}

// permissionsAsked reads launch permissions in both of their forms.
func permissionsAsked(in *ec2.ModifyImageAttributeInput) (add, remove []types.LaunchPermission) {
	if in.LaunchPermission != nil {
		return in.LaunchPermission.Add, in.LaunchPermission.Remove
	}
	var list []types.LaunchPermission
	for _, group := range in.UserGroups {
		list = append(list, types.LaunchPermission{Group: types.PermissionGroup(group)})
	}
	for _, user := range in.UserIds {
		list = append(list, types.LaunchPermission{UserId: aws.String(user)})
	}
	if in.OperationType == types.OperationTypeRemove {
		return nil, list
	}
	return list, nil
}

func isAccountID(s string) bool {
	return len(s) == 12 && !slices.ContainsFunc([]byte(s), func(b byte) bool { return b < '0' || b > '9' })
}

// ResetImageAttribute takes back all launch permissions.
func (s *Service) ResetImageAttribute(ctx context.Context, c *principal.Caller, in *ec2.ResetImageAttributeInput) (*ec2.ResetImageAttributeOutput, error) {
	id, err := base.RequiredID("ami", "imageId", in.ImageId)
	if err != nil {
		return nil, err
	}
	if in.Attribute != types.ResetImageAttributeNameLaunchPermission {
		return nil, base.Missing("attribute")
	}
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		image, err := base.OwnImage(v, base.Account(c), fsm.ImageID(id))
		if err != nil {
			return nil, err
		}
		return &fsm.ModifyImage{ID: image.ID, Account: base.Account(c), Rev: image.Rev, Description: image.Description}, operation.DryRun(in.DryRun)
	})
	return &ec2.ResetImageAttributeOutput{}, err
}

// checkBoot refuses an image that could not boot.
func checkBoot(image fsm.Image) error {
	if err := base.CheckArchitecture(image); err != nil {
		return err
	}
	if !deviceName.MatchString(image.RootDevice) {
		return badMapping("Invalid device name %s", image.RootDevice)
	}
	if image.TPM && !onlyUEFI(image) {
		return base.Bad(base.CodeCombination, "The parameter TpmSupport requires the boot mode uefi.")
	}
	return nil
}
