package actions

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// snapshot returns a snapshot that the account may use. Any other has only its id.
func (r *Request) snapshot(name *string) fsm.Snapshot {
	id := fsm.SnapshotID(aws.ToString(name))
	if r.View != nil {
		if x, ok := fsm.Snapshots.Get(r.View, id); ok && x.UsableBy(r.View, r.Account()) {
			return x
		}
	}
	return fsm.Snapshot{ID: id}
}

// snapshotOf returns the snapshot that a request takes of a volume.
func (r *Request) snapshotOf(volume *string, location types.SnapshotLocationEnum) Target {
	x := r.AnyEC2("snapshot")
	x.Facts = append(Key("ec2:parentvolume", r.arnOf("volume", volume)...),
		Fact{"ec2:location", cmp.Or(string(location), "regional")}, Fact{"ec2:owner", r.Caller.Account})
	if from, ok := r.volume(volume); ok {
		x.Facts = append(x.Facts, Fact{"ec2:sourceavailabilityzone", from.Zone},
			Fact{"ec2:volumesize", strconv.FormatInt(from.Size, 10)},
			Fact{"ec2:encrypted", strconv.FormatBool(len(from.Key) > 0)})
	}
	return x
}

// volumesOf returns the ids of an instance's volumes. If it knows none, it returns "", which stands for any.
func (r *Request) volumesOf(instance *string, except []string) (ids []string) {
	if i, ok := r.instance(instance); ok {
		for _, x := range fsm.VolumesOf(r.View, i.ID) {
			if !slices.Contains(except, string(x.ID)) {
				ids = append(ids, string(x.ID))
			}
		}
	}
	if len(ids) == 0 {
		return []string{""}
	}
	return ids
}

func createSnapshot(r *Request, in *sdk.CreateSnapshotInput) {
	r.Need(r.EC2("volume", in.VolumeId))
	r.Need(r.snapshotOf(in.VolumeId, in.Location), tagsFor("snapshot", in.TagSpecifications))
	r.needTagging(in.TagSpecifications)
}

// createSnapshots needs the permission on each volume of the instance that is not left out.
func createSnapshots(r *Request, in *sdk.CreateSnapshotsInput) {
	of := ValueOf(in.InstanceSpecification)
	r.Need(r.EC2("instance", of.InstanceId))
	for _, id := range r.volumesOf(of.InstanceId, of.ExcludeDataVolumeIds) {
		r.Need(r.snapshotOf(&id, in.Location), tagsFor("snapshot", in.TagSpecifications))
		r.Need(r.EC2("volume", &id))
	}
	r.needTagging(in.TagSpecifications)
}

func createImage(r *Request, in *sdk.CreateImageInput) {
	r.Need(r.EC2("instance", in.InstanceId))
	r.Need(r.AnyEC2("image"), imageFacts(r.Account(), false), tagsFor("image", in.TagSpecifications))
	for _, id := range r.volumesOf(in.InstanceId, nil) {
		r.Need(r.snapshotOf(&id, in.SnapshotLocation), tagsFor("snapshot", in.TagSpecifications))
	}
	r.needTagging(in.TagSpecifications)
}

// copySnapshot needs the permission on the copy and on its source.
func copySnapshot(r *Request, in *sdk.CopySnapshotInput) {
	encrypted := r.encrypts(in.Encrypted, r.snapshot(in.SourceSnapshotId))
	r.Need(r.AnyEC2("snapshot"), tagsFor("snapshot", in.TagSpecifications), Key("ec2:encrypted", Given(&encrypted)...),
		Key("ec2:parentsnapshot", r.arnOf("snapshot", in.SourceSnapshotId)...))
	r.NeedEach("snapshot", Given(in.SourceSnapshotId))
	r.needTagging(in.TagSpecifications)
}

// modifySnapshotAttribute reads permissions in both forms that a request can have.
func modifySnapshotAttribute(r *Request, in *sdk.ModifySnapshotAttributeInput) {
	verb := either(in.OperationType == types.OperationTypeRemove, "ec2:remove", "ec2:add")
	keys := append(Key(verb+"/group", in.GroupNames...), Key(verb+"/userid", in.UserIds...)...)
	if p := in.CreateVolumePermission; p != nil {
		keys = append(sharingKeys("ec2:add", p.Add), sharingKeys("ec2:remove", p.Remove)...)
	}
	attribute := cmp.Or(in.Attribute, types.SnapshotAttributeNameCreateVolumePermission)
	r.Need(r.EC2("snapshot", in.SnapshotId), keys, Key("ec2:attribute", string(attribute)))
}

func sharingKeys(verb string, list []types.CreateVolumePermission) (out []Fact) {
	for _, p := range list {
		out = append(out, Key(verb+"/group", Chosen(p.Group)...)...)
		out = append(out, Key(verb+"/userid", Given(p.UserId)...)...)
	}
	return out
}

// modifyImageAttribute has the attributes that the request changes, whether or not its member Attribute names them.
func modifyImageAttribute(r *Request, in *sdk.ModifyImageAttributeInput) {
	names := Given(in.Attribute)
	description := Given(ValueOf(in.Description).Value, in.Value)
	if in.Description != nil {
		names = append(names, "description")
	}
	if in.LaunchPermission != nil || len(in.UserGroups)+len(in.UserIds) > 0 {
		names = append(names, "launchPermission")
	}
	r.Need(r.EC2("image", in.ImageId), Key("ec2:attribute", slices.Compact(names)...),
		Key("ec2:attribute/description", description...))
}

func lockSnapshot(r *Request, in *sdk.LockSnapshotInput) {
	days := Given(in.LockDuration)
	if in.ExpirationDate != nil { // a date must not get around a limit on the duration
		days = []string{principal.Undecided}
	}
	r.Need(r.EC2("snapshot", in.SnapshotId), Key("ec2:snapshotlockduration", days...),
		Key("ec2:snapshotcooloffperiod", Given(in.CoolOffPeriod)...))
}

func unlockSnapshot(r *Request, in *sdk.UnlockSnapshotInput) {
	var keys []Fact
	if x := r.snapshot(in.SnapshotId); x.Lock != nil && x.Account == r.Account() {
		const day = 24 * 60 * 60 * 1000
		days := max(int64(x.Lock.Days), (x.Lock.Until-x.Lock.Created+day-1)/day)
		keys = append(Key("ec2:snapshotlockduration", Given(&days)...),
			Key("ec2:snapshotcooloffperiod", Given(&x.Lock.CoolOff)...)...)
	}
	r.Need(r.EC2("snapshot", in.SnapshotId), keys)
}
