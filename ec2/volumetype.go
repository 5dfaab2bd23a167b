package ec2

import (
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/ec2/blockdevice"
	"hive/ec2/scheduler"
	"hive/fsm"
)

// shapeOf returns the shape that a block device asks for.
func shapeOf(d *types.EbsBlockDevice) blockdevice.Shape {
	return blockdevice.Shape{Type: string(d.VolumeType), Size: d.VolumeSize, IOPS: d.Iops, Throughput: d.Throughput}
}

// shapeVolume gives a volume the shape that a request asks for, and refuses one that does not fit its type. least is the size in
// GiB of the volume's snapshot, 0 without one.
func shapeVolume(x *fsm.Volume, s blockdevice.Shape, least int64) error {
	s.Fill(x, least)
	t, ok := blockdevice.TypeNamed(x.Type)
	switch {
	case !ok:
		return base.Bad("UnknownVolumeType", "Unsupported volume type '%s' for volume creation.", x.Type)
	case x.Size < t.Least:
		return base.Invalid("Volume of %dGiB is too small; minimum is %dGiB.", x.Size, t.Least)
	case x.Size > t.Most:
		return base.Invalid("Volume of %dGiB is too large; maximum is %dGiB.", x.Size, t.Most)
	case x.Size < least:
		return base.Bad("InvalidBlockDeviceMapping", "Volume of size %dGB is smaller than snapshot '%s', expect size >= %dGB", x.Size, x.Snapshot, least)
	}
	if err := checkIOPS(x, s.IOPS != nil, t); err != nil {
		return err
	}
	return checkThroughput(x, s.Throughput != nil, t)
}

// checkIOPS refuses IOPS that the type of the volume does not have. given tells whether the request chose them.
func checkIOPS(x *fsm.Volume, given bool, t blockdevice.Type) error {
	switch {
	case !given && t.MaxIOPS > 0 && t.DefaultIOPS == 0:
		return base.Bad(base.CodeCombination, "The parameter iops must be specified for %s volumes.", t.Name)
	case !given:
		return nil
	case t.MaxIOPS == 0:
		return base.Bad(base.CodeCombination, "The parameter iops is not supported for %s volumes.", t.Name)
	case x.IOPS < t.MinIOPS:
		return base.Invalid("Volume iops of %d is too low; minimum is %d.", x.IOPS, t.MinIOPS)
	case x.IOPS > t.MaxIOPS:
		return base.Invalid("Volume iops of %d is too high; maximum is %d.", x.IOPS, t.MaxIOPS)
	case int64(x.IOPS) > max(int64(t.IOPSPerGiB)*x.Size, int64(t.DefaultIOPS)):
		return base.Invalid("Iops to volume size ratio of %f is too high; maximum is %d", float64(x.IOPS)/float64(x.Size), t.IOPSPerGiB)
	}
	return nil
}

// ratePerIOPS is how many IOPS a MiB/s of throughput needs.
const ratePerIOPS = 4

// checkThroughput refuses a throughput that the type of the volume does not have. given tells whether the request chose it.
func checkThroughput(x *fsm.Volume, given bool, t blockdevice.Type) error {
	switch {
	case !given:
		return nil
	case t.MaxRate == 0:
		return base.Bad(base.CodeCombination, "The parameter throughput is not supported for %s volumes.", t.Name)
	case x.Throughput < t.MinRate:
		return base.Invalid("Volume throughput of %d MiB/s is too low; minimum is %d MiB/s.", x.Throughput, t.MinRate)
	case x.Throughput > t.MaxRate:
		return base.Invalid("Volume throughput of %d MiB/s is too high; maximum is %d MiB/s.", x.Throughput, t.MaxRate)
	case x.Throughput*ratePerIOPS > x.IOPS:
		return base.Invalid("Throughput (MiBps) to iops ratio of %f is too high; maximum is %f MiBps per iops",
			float64(x.Throughput)/float64(x.IOPS), 1.0/ratePerIOPS)
	}
	return nil
}

// fewNodes is the number of copies of a log unless Config.Replicas sets it.
const fewNodes = 3

// placeVolume gives a new volume those of the nodes that keep copies of its log; first is one of them if it can.
func (s *Service) placeVolume(replicaHosts []scheduler.ReplicaHost, x *fsm.Volume, first fsm.NodeID) error {
	n := s.cfg.Replicas
	if n == 0 {
		n = fewNodes
	}
	if len(replicaHosts) == 0 {
		return base.Bad("Unsupported", "No node stores volumes. An operator must add a node with the ebs capability.")
	}
	var alive int
	x.Replicas, alive = scheduler.PlaceReplicas(replicaHosts, x.ID, first, n)
	if alive == 0 || 2*alive <= len(x.Replicas) {
		return protocol.Errorf(500, "InsufficientVolumeCapacity",
			"Too few volume storage nodes are reachable: %d of the %d required. Try again. An operator can run hive status for details.",
			alive, len(x.Replicas)/2+1)
	}
	return nil
}

// newVolume returns an empty volume of the account with a new id, or a clone of a snapshot.
func (s *Service) newVolume(owner fsm.AccountID, zone string, from *fsm.Snapshot) (fsm.Volume, error) {
	id, err := s.NewID("vol")
	if err != nil {
		return fsm.Volume{}, err
	}
	x := fsm.Volume{ID: fsm.VolumeID(id), Account: owner, Zone: zone, Created: s.Now(), Lineage: id}
	if from != nil {
		x.From(from)
	}
	return x, nil
}

// ptr32 returns nil for 0, which answers leave out.
func ptr32(n int32) *int32 {
	if n == 0 {
		return nil
	}
	return aws.Int32(n)
}
