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
func (r *request) snapshot(name *string) fsm.Snapshot {
	id := fsm.SnapshotID(aws.ToString(name))
	if r.view != nil {
		if x, ok := fsm.Snapshots.Get(r.view, id); ok && x.UsableBy(r.view, r.account()) {
			return x
		}
	}
	return fsm.Snapshot{ID: id}
}

// snapshotOf returns the snapshot that a request takes of a volume.
func (r *request) snapshotOf(volume *string, location types.SnapshotLocationEnum) target {
	x := r.any("snapshot")
	x.facts = append(key("ec2:parentvolume", r.arnOf("volume", volume)...),
		fact{"ec2:location", cmp.Or(string(location), "regional")}, fact{"ec2:owner", r.caller.Account})
	if from, ok := r.volume(volume); ok {
		x.facts = append(x.facts, fact{"ec2:sourceavailabilityzone", from.Zone},
			fact{"ec2:volumesize", strconv.FormatInt(from.Size, 10)},
			fact{"ec2:encrypted", strconv.FormatBool(len(from.Key) > 0)})
	}
	return x
}

// volumesOf returns the ids of an instance's volumes. If it knows none, it returns "", which stands for any.
func (r *request) volumesOf(instance *string, except []string) (ids []string) {
	if i, ok := r.instance(instance); ok {
		for _, x := range fsm.VolumesOf(r.view, i.ID) {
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

func createSnapshot(r *request, in *sdk.CreateSnapshotInput) {
	r.need(r.one("volume", in.VolumeId))
	r.need(r.snapshotOf(in.VolumeId, in.Location), tagsFor("snapshot", in.TagSpecifications))
	r.needTagging(in.TagSpecifications)
}

// createSnapshots needs the permission on each volume of the instance that is not left out.
func createSnapshots(r *request, in *sdk.CreateSnapshotsInput) {
	of := valueOf(in.InstanceSpecification)
	r.need(r.one("instance", of.InstanceId))
	for _, id := range r.volumesOf(of.InstanceId, of.ExcludeDataVolumeIds) {
		r.need(r.snapshotOf(&id, in.Location), tagsFor("snapshot", in.TagSpecifications))
		r.need(r.one("volume", &id))
	}
	r.needTagging(in.TagSpecifications)
}

func createImage(r *request, in *sdk.CreateImageInput) {
	r.need(r.one("instance", in.InstanceId))
	r.need(r.any("image"), imageFacts(r.account(), false), tagsFor("image", in.TagSpecifications))
	for _, id := range r.volumesOf(in.InstanceId, nil) {
		r.need(r.snapshotOf(&id, in.SnapshotLocation), tagsFor("snapshot", in.TagSpecifications))
	}
	r.needTagging(in.TagSpecifications)
}

// copySnapshot needs the permission on the copy and on its source.
func copySnapshot(r *request, in *sdk.CopySnapshotInput) {
	encrypted := r.encrypts(in.Encrypted, r.snapshot(in.SourceSnapshotId))
	r.need(r.any("snapshot"), tagsFor("snapshot", in.TagSpecifications), key("ec2:encrypted", given(&encrypted)...),
		key("ec2:parentsnapshot", r.arnOf("snapshot", in.SourceSnapshotId)...))
	r.needEach("snapshot", given(in.SourceSnapshotId))
	r.needTagging(in.TagSpecifications)
}

// modifySnapshotAttribute reads permissions in both forms that a request can have.
func modifySnapshotAttribute(r *request, in *sdk.ModifySnapshotAttributeInput) {
	verb := either(in.OperationType == types.OperationTypeRemove, "ec2:remove", "ec2:add")
	keys := append(key(verb+"/group", in.GroupNames...), key(verb+"/userid", in.UserIds...)...)
	if p := in.CreateVolumePermission; p != nil {
		keys = append(sharingKeys("ec2:add", p.Add), sharingKeys("ec2:remove", p.Remove)...)
	}
	attribute := cmp.Or(in.Attribute, types.SnapshotAttributeNameCreateVolumePermission)
	r.need(r.one("snapshot", in.SnapshotId), keys, key("ec2:attribute", string(attribute)))
}

func sharingKeys(verb string, list []types.CreateVolumePermission) (out []fact) {
	for _, p := range list {
		out = append(out, key(verb+"/group", chosen(p.Group)...)...)
		out = append(out, key(verb+"/userid", given(p.UserId)...)...)
	}
	return out
}

// modifyImageAttribute has the attributes that the request changes, whether or not its member Attribute names them.
func modifyImageAttribute(r *request, in *sdk.ModifyImageAttributeInput) {
	names := given(in.Attribute)
	description := given(valueOf(in.Description).Value, in.Value)
	if in.Description != nil {
		names = append(names, "description")
	}
	if in.LaunchPermission != nil || len(in.UserGroups)+len(in.UserIds) > 0 {
		names = append(names, "launchPermission")
	}
	r.need(r.one("image", in.ImageId), key("ec2:attribute", slices.Compact(names)...),
		key("ec2:attribute/description", description...))
}

func lockSnapshot(r *request, in *sdk.LockSnapshotInput) {
	days := given(in.LockDuration)
	if in.ExpirationDate != nil { // a date must not get around a limit on the duration
		days = []string{principal.Undecided}
	}
	r.need(r.one("snapshot", in.SnapshotId), key("ec2:snapshotlockduration", days...),
		key("ec2:snapshotcooloffperiod", given(in.CoolOffPeriod)...))
}

func unlockSnapshot(r *request, in *sdk.UnlockSnapshotInput) {
	var keys []fact
	if x := r.snapshot(in.SnapshotId); x.Lock != nil && x.Account == r.account() {
		const day = 24 * 60 * 60 * 1000
		days := max(int64(x.Lock.Days), (x.Lock.Until-x.Lock.Created+day-1)/day)
		keys = append(key("ec2:snapshotlockduration", given(&days)...),
			key("ec2:snapshotcooloffperiod", given(&x.Lock.CoolOff)...)...)
	}
	r.need(r.one("snapshot", in.SnapshotId), keys)
}
