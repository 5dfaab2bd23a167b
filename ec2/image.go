package ec2

import (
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

// imageRow is an image, its tags (for its owner alone) and how its snapshots stand.
type imageRow struct {
	fsm.Image
	tags       []fsm.Tag
	state      types.ImageState
	protection string
	copied     string           // the region of the original of a copy
	encrypted  []fsm.SnapshotID // the image's snapshots that are encrypted
	owners     imageOwners
}

// encryptedOf returns the snapshots of an image that are encrypted.
func encryptedOf(v *fsm.View, image fsm.Image) (out []fsm.SnapshotID) {
	for _, m := range image.Mappings {
		if x, _ := fsm.Snapshots.Get(v, m.Snapshot); len(x.Key) > 0 {
			out = append(out, m.Snapshot)
		}
	}
	return out
}

// stateOfImage follows from the image's snapshots: one that is still being made makes it pending, one in error failed.
func stateOfImage(v *fsm.View, image fsm.Image) types.ImageState {
	if image.Disabled {
		return types.ImageStateDisabled
	}
	state := types.ImageStateAvailable
	for _, m := range image.Mappings {
		switch x, _ := fsm.Snapshots.Get(v, m.Snapshot); {
		case m.Snapshot == "":
		case x.State == fsm.SnapshotError:
			return types.ImageStateFailed
		case x.State == fsm.SnapshotPending:
			state = types.ImageStatePending
		}
	}
	return state
}

func (r imageRow) each(values func(fsm.BlockMapping) string) []string {
	var out []string
	for _, m := range r.Mappings {
		if s := values(m); s != "" {
			out = append(out, s)
		}
	}
	return out
}

func (r imageRow) imds() string {
	if r.TokensOnly {
		return string(types.ImdsSupportValuesV20)
	}
	return ""
}

func (r imageRow) location() string { return r.OwnerID() + "/" + r.Name }

var imageFilters = operation.Filters[imageRow]{
	Names: map[string]func(imageRow) []string{
		"architecture": func(r imageRow) []string { return base.One(r.Arch) },
		"block-device-mapping.delete-on-termination": func(r imageRow) []string {
			return r.each(func(m fsm.BlockMapping) string { return base.YesNo(m.DeleteOnTermination)[0] })
		},
		"block-device-mapping.device-name": func(r imageRow) []string { return r.each(func(m fsm.BlockMapping) string { return m.Device }) },
		"block-device-mapping.encrypted": func(r imageRow) []string {
			return r.each(func(m fsm.BlockMapping) string { return base.YesNo(slices.Contains(r.encrypted, m.Snapshot))[0] })
		},
		"block-device-mapping.snapshot-id": func(r imageRow) []string {
			return r.each(func(m fsm.BlockMapping) string { return string(m.Snapshot) })
		},
		"block-device-mapping.volume-size": func(r imageRow) []string {
			return r.each(func(m fsm.BlockMapping) string { return base.Number(m.Size)[0] })
		},
		"block-device-mapping.volume-type": func(r imageRow) []string { return r.each(func(m fsm.BlockMapping) string { return m.Type }) },
		"boot-mode":                        func(r imageRow) []string { return base.One(r.BootMode) },
		"creation-date":                    func(r imageRow) []string { return base.Moment(r.Created) },
		"description":                      func(r imageRow) []string { return base.One(r.Description) },
		"ena-support":                      func(r imageRow) []string { return base.YesNo(!r.NoENA) },
		"free-tier-eligible":               func(imageRow) []string { return base.YesNo(false) },
		"hypervisor":                       func(imageRow) []string { return base.One(types.HypervisorTypeXen) },
		"image-allowed":                    func(imageRow) []string { return base.YesNo(true) },
		"image-id":                         func(r imageRow) []string { return base.One(r.ID) },
		"image-type":                       func(imageRow) []string { return base.One(types.ImageTypeValuesMachine) },
		"imds-support":                     func(r imageRow) []string { return base.One(r.imds()) },
		"is-public":                        func(r imageRow) []string { return base.YesNo(r.Public) },
		"kernel-id":                        func(imageRow) []string { return nil },
		"manifest-location":                func(r imageRow) []string { return base.One(r.location()) },
		"name":                             func(r imageRow) []string { return base.One(r.Name) },
		"owner-alias":                      func(r imageRow) []string { return base.One(r.owners.alias) },
		"owner-id":                         func(r imageRow) []string { return r.owners.ids },
		"platform":                         func(imageRow) []string { return nil },
		"product-code":                     func(imageRow) []string { return nil },
		"product-code.type":                func(imageRow) []string { return nil },
		"ramdisk-id":                       func(imageRow) []string { return nil },
		"root-device-name":                 func(r imageRow) []string { return base.One(r.RootDevice) },
		"root-device-type":                 func(imageRow) []string { return base.One(types.DeviceTypeEbs) },
		"source-image-id":                  func(r imageRow) []string { return base.One(r.CopyOf) },
		"source-image-region":              func(r imageRow) []string { return base.One(r.copied) },
		"source-instance-id":               func(r imageRow) []string { return base.One(r.Source) },
		"state":                            func(r imageRow) []string { return base.One(r.state) },
		"state-reason-code":                func(imageRow) []string { return nil },
		"state-reason-message":             func(imageRow) []string { return nil },
		"sriov-net-support":                func(imageRow) []string { return base.One("simple") },
		"tpm-support":                      func(r imageRow) []string { return base.One(tpmSupport(r.TPM)) },
		"virtualization-type":              func(imageRow) []string { return base.One(types.VirtualizationTypeHvm) },
	},
	Tags: func(r imageRow) []fsm.Tag { return r.tags },
}

// DescribeImages tells of the images that the caller may launch.
func (s *Service) DescribeImages(ctx context.Context, c *principal.Caller, in *ec2.DescribeImagesInput) (*ec2.DescribeImagesOutput, error) {
	if err := base.CheckIDs("ami", in.ImageIds); err != nil {
		return nil, err
	}
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[imageRow]{
		Filters: imageFilters, Key: func(r imageRow) string { return string(r.ID) }, Limits: operation.Limits{Least: 1, Most: 1000},
		Rows: func(v *fsm.View) ([]imageRow, error) {
			rows, err := imageRows(v, base.Account(c), in.ImageIds)
			for i := range rows {
				s.addUse(&rows[i])
			}
			return slices.DeleteFunc(rows, func(r imageRow) bool {
				return !r.owners.match(c, in.Owners) || !executableBy(c, r.Image, in.ExecutableUsers) || len(in.ImageIds) == 0 && s.leftOut(c, r.Image, in)
			}), err
		},
	})
	return &ec2.DescribeImagesOutput{Images: operation.Each(rows, imageOut), NextToken: next}, err
}

// imageRows are the images that an account may launch in order of id: those of ids, or all.
func imageRows(v *fsm.View, who fsm.AccountID, ids []string) ([]imageRow, error) {
	launchable := slices.AppendSeq([]fsm.ImageID(nil), fsm.Images.KeysBy(v, fsm.ByLauncher, string(who)))
	launchable = slices.AppendSeq(launchable, fsm.Images.KeysBy(v, fsm.ByLauncher, fsm.LaunchedByAll))
	slices.Sort(launchable)
	aliases := map[fsm.ImageID][]string{}
	for _, x := range fsm.ImageAliases.Scan(v, fsm.PublicPath) {
		aliases[x.Image] = append(aliases[x.Image], x.Name)
	}
	var out []imageRow
	for _, id := range slices.Compact(launchable) {
		if len(ids) > 0 && !slices.Contains(ids, string(id)) {
			continue
		}
		x, _ := fsm.Images.Get(v, id)
		out = append(out, imageRow{
			Image: x, state: stateOfImage(v, x), tags: fsm.TagsBy(v, who, string(id)), encrypted: encryptedOf(v, x),
			owners: ownersOf(x, aliases[id]),
		})
	}
	var unknown []string
	for _, id := range ids {
		if !slices.ContainsFunc(out, func(r imageRow) bool { return string(r.ID) == id }) {
			unknown = append(unknown, id)
		}
	}
	if unknown != nil {
		return nil, base.NotFound(unknown...)
	}
	return out, nil
}

// executableBy tells whether an image was shared with one of the ExecutableUsers of a request: ids of accounts, self, all.
func executableBy(c *principal.Caller, x fsm.Image, users []string) bool {
	return len(users) == 0 || slices.ContainsFunc(users, func(user string) bool {
		if user == "self" {
			user = c.Account
		}
		return user == "all" && x.Public || slices.Contains(x.Users, fsm.AccountID(user))
	})
}

// imageOut is an image as EC2 tells of it.
func imageOut(r imageRow) types.Image {
	out := types.Image{
		ImageId: aws.String(string(r.ID)), ImageLocation: aws.String(r.location()), Name: aws.String(r.Name), OwnerId: aws.String(r.OwnerID()),
		State: r.state, Public: aws.Bool(r.Public), Architecture: types.ArchitectureValues(r.Arch), ImageType: types.ImageTypeValuesMachine,
		CreationDate: aws.String(base.Time(r.Created).Format("2006-01-02T15:04:05.000Z")), EnaSupport: aws.Bool(!r.NoENA), Hypervisor: types.HypervisorTypeXen, SriovNetSupport: aws.String("simple"),
		RootDeviceName: aws.String(r.RootDevice), RootDeviceType: types.DeviceTypeEbs, VirtualizationType: types.VirtualizationTypeHvm,
		BootMode: types.BootModeValues(r.BootMode), ImdsSupport: types.ImdsSupportValues(r.imds()), TpmSupport: types.TpmSupportValues(tpmSupport(r.TPM)),
		PlatformDetails: aws.String("Linux/UNIX"),
		UsageOperation:  aws.String("RunInstances"), Tags: base.TagsHeld(r.tags), BlockDeviceMappings: make([]types.BlockDeviceMapping, 0, len(r.Mappings)),
	}
	if r.Description != "" {
		out.Description = aws.String(r.Description)
	}
	if r.owners.alias != "" {
		out.ImageOwnerAlias = &r.owners.alias
	}
	if r.Deprecated != 0 {
		out.DeprecationTime = aws.String(base.Time(r.Deprecated).Format("2006-01-02T15:04:05.000Z"))
	}
	if r.protection != "" {
		out.DeregistrationProtection = &r.protection
	}
	if r.CopyOf != "" {
		out.SourceImageId, out.SourceImageRegion = aws.String(string(r.CopyOf)), &r.copied
	}
	if r.Source != "" {
		out.SourceInstanceId = aws.String(string(r.Source))
	}
	for _, m := range r.Mappings {
		out.BlockDeviceMappings = append(out.BlockDeviceMappings, mappingOut(m, m.Encrypted || slices.Contains(r.encrypted, m.Snapshot)))
	}
	for _, m := range r.Stores {
		out.BlockDeviceMappings = append(out.BlockDeviceMappings, types.BlockDeviceMapping{DeviceName: aws.String(m.Device), VirtualName: aws.String(m.Name)})
	}
	return out
}

func mappingOut(m fsm.BlockMapping, encrypted bool) types.BlockDeviceMapping {
	d := &types.EbsBlockDevice{
		DeleteOnTermination: aws.Bool(m.DeleteOnTermination), Encrypted: &encrypted, VolumeSize: aws.Int32(int32(m.Size)),
		VolumeType: types.VolumeType(m.Type), Iops: ptr32(m.IOPS), Throughput: ptr32(m.Throughput),
	}
	if m.Snapshot != "" {
		d.SnapshotId = aws.String(string(m.Snapshot))
	}
	return types.BlockDeviceMapping{DeviceName: aws.String(m.Device), Ebs: d}
}

// DeregisterImage removes an image. Its snapshots stay, unless they are to go with it; its instances stay in any case.
func (s *Service) DeregisterImage(ctx context.Context, c *principal.Caller, in *ec2.DeregisterImageInput) (*ec2.DeregisterImageOutput, error) {
	id, err := base.RequiredID("ami", "imageId", in.ImageId)
	if err != nil {
		return nil, err
	}
	var image fsm.Image
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		if image, err = base.OwnImage(v, base.Account(c), fsm.ImageID(id)); err != nil {
			return nil, err
		}
		if err := s.errProtected(v, image); err != nil {
			return nil, err
		}
		return &fsm.DeregisterImage{ID: image.ID, Account: base.Account(c), Recycle: s.recycleTime(v, c, id)}, operation.DryRun(in.DryRun)
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "image deregistered", "image", id)
	out := &ec2.DeregisterImageOutput{Return: aws.Bool(true)}
	if aws.ToBool(in.DeleteAssociatedSnapshots) {
		for _, m := range image.Mappings {
			if m.Snapshot != "" {
				out.DeleteSnapshotResults = append(out.DeleteSnapshotResults, s.deleteWithImage(ctx, c, m.Snapshot))
			}
		}
	}
	return out, nil
}

func (s *Service) deleteWithImage(ctx context.Context, c *principal.Caller, id fsm.SnapshotID) types.DeleteSnapshotReturnCode {
	r := types.DeleteSnapshotReturnCode{SnapshotId: aws.String(string(id)), ReturnCode: types.SnapshotReturnCodesSuccess}
	_, err := s.DeleteSnapshot(ctx, c, &ec2.DeleteSnapshotInput{SnapshotId: r.SnapshotId})
	switch {
	case err == nil:
	case isCode(err, "InvalidSnapshot.InUse"):
		r.ReturnCode = types.SnapshotReturnCodesWarnSkipped
	default:
		r.ReturnCode = types.SnapshotReturnCodesErrorCodeInternalError
		s.Log.WarnContext(ctx, "a snapshot was not deleted with its image", "snapshot", id, "err", err)
	}
	return r
}
