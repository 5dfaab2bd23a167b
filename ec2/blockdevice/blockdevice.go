// Package blockdevice says what volumes a launch makes. It is pure and refuses nothing: package ec2 checks requests, words
// errors and makes the volumes, and the authorizer takes condition keys from the same result.
package blockdevice

import (
	"cmp"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/fsm"
)

// Volume is a volume that a launch makes for each of its instances.
type Volume struct {
	Device string
	// Snapshot is the source of the volume. It has no ID for an empty volume, and nothing but its ID when the request names a
	// snapshot that the account does not have.
	Snapshot            fsm.Snapshot
	Shape               Shape
	Encrypted           bool   // as the request, the account's settings or the snapshot say
	Key                 string // of KMS, as the request names it
	DeleteOnTermination bool
	Requested           int64 // see fsm.Volume
}

// OfLaunch returns the volumes of a launch: those of the image, as the request changes them, and those that the request adds.
func OfLaunch(v *fsm.View, image fsm.Image, asked []types.BlockDeviceMapping, account fsm.AccountID) []Volume {
	out := make([]Volume, 0, len(image.Mappings)+len(asked))
	for _, m := range image.Mappings {
		if m.Device == image.RootDevice {
			m.Device = RootDevice(image, asked)
		}
		out = append(out, ofImage(v, m))
	}
	for _, m := range asked {
		name := aws.ToString(m.DeviceName)
		at := slices.IndexFunc(out, func(x Volume) bool { return x.Device == name })
		switch {
		case m.NoDevice != nil && at >= 0:
			out = slices.Delete(out, at, at+1)
		case m.NoDevice != nil || m.Ebs == nil:
			// Nothing is left out, or the device is for instance store, which no type of instance has.
		case at >= 0:
			out[at].change(v, m.Ebs, account)
		default:
			x := Volume{Device: name, DeleteOnTermination: true}
			x.change(v, m.Ebs, account)
			out = append(out, x)
		}
	}
	if image.Publisher != nil && fsm.LevelReached(v, 4) {
		fitRoot(image, RootDevice(image, asked), out)
	}
	settings, _ := fsm.EBSSettingsOf.Get(v, account)
	for i := range out {
		out[i].Encrypted = out[i].Encrypted || settings.Encrypt || len(out[i].Snapshot.Key) > 0
	}
	return out
}

// ofImage returns the volume that an image has for a device. The account that launches need not have its snapshot.
func ofImage(v *fsm.View, m fsm.BlockMapping) Volume {
	x := Volume{Device: m.Device, DeleteOnTermination: m.DeleteOnTermination, Encrypted: m.Encrypted, Shape: Shape{
		Type: m.Type, Size: chosen(int32(m.Size)), IOPS: chosen(m.IOPS), Throughput: chosen(m.Throughput),
	}}
	x.Snapshot, _ = fsm.Snapshots.Get(v, m.Snapshot)
	x.Snapshot.ID = m.Snapshot
	return x
}

// chosen returns nil for 0, with which an image leaves a number to the type.
func chosen(n int32) *int32 {
	if n == 0 {
		return nil
	}
	return &n
}

// change applies what a request says of the device. Another snapshot takes the size with it, and another type the performance.
func (x *Volume) change(v *fsm.View, ebs *types.EbsBlockDevice, account fsm.AccountID) {
	if id := fsm.SnapshotID(aws.ToString(ebs.SnapshotId)); id != "" && id != x.Snapshot.ID {
		x.Snapshot, x.Shape.Size = fsm.Snapshot{ID: id}, nil
		if s, ok := fsm.Snapshots.Get(v, id); ok && s.UsableBy(v, account) {
			x.Snapshot = s
		}
	}
	if ebs.VolumeType != "" && string(ebs.VolumeType) != x.Shape.Type {
		x.Shape = Shape{Type: string(ebs.VolumeType), Size: x.Shape.Size}
	}
	x.Shape.Size = cmp.Or(ebs.VolumeSize, x.Shape.Size)
	x.Shape.IOPS = cmp.Or(ebs.Iops, x.Shape.IOPS)
	x.Shape.Throughput = cmp.Or(ebs.Throughput, x.Shape.Throughput)
	x.Encrypted = x.Encrypted || aws.ToBool(ebs.Encrypted)
	x.Key = aws.ToString(ebs.KmsKeyId)
	if ebs.DeleteOnTermination != nil {
		x.DeleteOnTermination = *ebs.DeleteOnTermination
	}
}

// Fill gives a record the volume's snapshot and shape.
func (x Volume) Fill(record *fsm.Volume) {
	if x.Snapshot.ID != "" {
		record.From(&x.Snapshot)
	}
	x.Shape.Fill(record, x.Snapshot.Size)
	record.Requested = x.Requested
}
