package rds

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"net"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/managed"
	"hive/service/rds/dbagent"
	"hive/service/rds/rdsfsm"
)

const (
	dataDevice = "/dev/sdf"
	ownerTag   = "db-resource-id"
)

// site is a DB instance with what runs it.
type site struct {
	*rdsfsm.DBInstance
	guest   fsm.Instance // zero if it has none
	volume  fsm.Volume   // likewise
	growing bool         // the guest does not see the volume's new size yet
}

func siteOf(v *fsm.View, x *rdsfsm.DBInstance) site {
	out := site{DBInstance: x, guest: managed.GuestOf(v, x.Interface)}
	if out.volume, _ = fsm.Volumes.Get(v, x.Volume); x.Volume == "" { // its creation may not be recorded yet
		for _, volume := range fsm.Volumes.By(v, fsm.ByAccount, string(rdsfsm.Account)) {
			if slices.Contains(fsm.TagsOf(v, string(volume.ID)), fsm.Tag{Key: ownerTag, Value: x.ID}) {
				out.volume = volume
			}
		}
	}
	out.growing = out.volume.Modifying(v)
	return out
}

// outdated reports whether the guest is that of an earlier launch.
func (x site) outdated() bool {
	var boot dbagent.Boot
	return json.Unmarshal(x.guest.UserData, &boot) != nil || boot.Launch != x.Launch
}

// tend takes the next step toward the desired state of a DB instance.
func (s *Service) tend(ctx context.Context, id string) error {
	var x site
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		if db, ok := rdsfsm.DBInstanceByID(v, id); ok {
			x = siteOf(v, &db)
		}
		return nil
	})
	if err != nil || x.DBInstance == nil || x.Status == stopped {
		return err
	}
	ending := x.Status == stopping || x.Status == deleting
	if waits, err := s.account().Retire(ctx, &x.guest, !ending && !x.outdated()); waits {
		return err
	}
	switch {
	case x.Status == deleting:
		return s.remove(ctx, x)
	case x.Status == stopping:
		return s.update(ctx, x.DBInstance, func(_ *fsm.Draft, x *rdsfsm.DBInstance) error { x.Status, x.Problem = stopped, ""; return nil })
	case x.Volume == "":
		return s.blame(ctx, x, s.createVolume(ctx, x))
	case x.guest.ID == "":
		return s.blame(ctx, x, s.launch(ctx, x))
	case x.guest.State != fsm.InstanceRunning:
		return nil
	case x.volume.Attachment == nil:
		return s.blame(ctx, x, s.account().Call(ctx, &ec2.AttachVolumeInput{
			VolumeId: new(string(x.Volume)), InstanceId: new(string(x.guest.ID)), Device: new(dataDevice),
		}))
	}
	return errors.Join(s.modifyVolume(ctx, x), s.sync(ctx, x))
}

// blame shows the tenant why a step has failed, if that is something that can last.
func (s *Service) blame(ctx context.Context, x site, cause error) error {
	refusal, ok := errors.AsType[*protocol.Error](cause)
	if !ok {
		return cause
	}
	var status, problem string
	switch refusal.Code {
	case "InsufficientInstanceCapacity", "Unsupported":
		status, problem = noCapacity, "No node has capacity for "+x.Config.Shape.Class+". Choose a smaller class, or ask your operator."
	case "CustomerKeyHasBeenRevoked":
		status, problem = noKey, "The KMS key "+x.Config.KeyName+" is disabled or deleted."
	default:
		return cause
	}
	return s.update(ctx, x.DBInstance, func(_ *fsm.Draft, x *rdsfsm.DBInstance) error { x.Status, x.Problem = status, problem; return nil })
}

func (x site) tags(kind types.ResourceType) []types.TagSpecification {
	return []types.TagSpecification{{ResourceType: kind, Tags: []types.Tag{
		{Key: new(ownerTag), Value: &x.ID}, {Key: new("Name"), Value: new("rds/" + string(x.Account) + "/" + x.Name)},
	}}}
}

func (s *Service) createVolume(ctx context.Context, x site) error {
	if x.volume.ID != "" {
		return s.update(ctx, x.DBInstance, func(_ *fsm.Draft, db *rdsfsm.DBInstance) error { db.Volume = x.volume.ID; return nil })
	}
	shape := volumeShape(x.Config.Shape)
	in := &ec2.CreateVolumeInput{
		ClientToken: &x.ID, AvailabilityZone: &x.Config.Zone, TagSpecifications: x.tags(types.ResourceTypeVolume),
		VolumeType: types.VolumeType(shape.Type), Size: shape.Size, Iops: shape.IOPS, Throughput: shape.Throughput,
		Encrypted: new(x.Config.KeyName != ""), KmsKeyId: nonZero(string(x.Config.Key)),
	}
	err := s.cfg.Control.View(func(v *fsm.View) error {
		from, _ := rdsfsm.DBSnapshotByID(v, x.Origin.Snapshot)
		in.SnapshotId = nonZero(string(from.Snapshot))
		return nil
	})
	return cmp.Or(err, s.account().Call(ctx, in))
}

// resized reports whether the volume has the shape of its DB instance.
func (x site) resized() bool {
	want := volumeShape(x.Config.Shape)
	return x.volume.Type == want.Type && x.volume.Size >= int64(*want.Size) && x.volume.IOPS == aws.ToInt32(want.IOPS) &&
		x.volume.Throughput == aws.ToInt32(want.Throughput)
}

func (s *Service) modifyVolume(ctx context.Context, x site) error {
	if x.resized() || x.growing {
		return nil
	}
	want := volumeShape(x.Config.Shape)
	return s.account().Call(ctx, &ec2.ModifyVolumeInput{
		VolumeId: new(string(x.Volume)), VolumeType: types.VolumeType(want.Type), Size: want.Size, Iops: want.IOPS, Throughput: want.Throughput,
	})
}

func (s *Service) launch(ctx context.Context, x site) error {
	var e engine
	err := s.cfg.Control.View(func(v *fsm.View) (err error) {
		e, err = findEngine(v, x.Config.Shape.Version, x.Config.Arch)
		return err
	})
	t, noType := typeFor(x.Config.Shape.Class, x.Config.Arch)
	token, noToken := s.cfg.Sealer.Open(x.Token, x.TokenContext())
	hash := sha256.Sum256(token)
	boot, noBoot := json.Marshal(dbagent.Boot{ID: x.ID, Launch: x.Launch, Volume: string(x.Volume), TokenHash: hash[:]})
	if err := errors.Join(err, noType, noToken, noBoot); err != nil {
		return err
	}
	return s.account().Launch(ctx, managed.Guest{
		Image: e.image, Type: t.Name, Interface: x.Interface, UserData: boot, Tags: x.tags(types.ResourceTypeInstance),
	})
}

// remove deletes a DB instance whose guest has ended, once its snapshots are complete.
func (s *Service) remove(ctx context.Context, x site) error {
	var waits bool
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		waits = slices.ContainsFunc(snapshots.ofAccount(d.View(), x.Account), func(snapshot *rdsfsm.DBSnapshot) bool {
			return snapshot.Source.ID == x.ID && snapshot.Status == creating
		})
		db, ok := rdsfsm.DBInstanceByID(d.View(), x.ID)
		if n, _ := fsm.Interfaces.Read(d, x.Interface); ok && !waits && x.volume.ID == "" && n.Instance == "" {
			removeSecret(d, &db)
			fsm.Interfaces.Remove(d, db.Interface)
			rdsfsm.DBInstances.Remove(d, db.Key())
		}
		return nil
	})
	if err != nil || waits || x.volume.ID == "" {
		return err
	}
	return s.account().Call(ctx, &ec2.DeleteVolumeInput{VolumeId: new(string(x.volume.ID))})
}

func (s *Service) agentOf(x site) (dbagent.Client, error) {
	token, err := s.cfg.Sealer.Open(x.Token, x.TokenContext())
	dial := func(ctx context.Context) (net.Conn, error) { return s.cfg.Dial(ctx, x.guest, dbagent.Port) }
	return dbagent.Client{Dial: dial, Token: string(token)}, err
}
