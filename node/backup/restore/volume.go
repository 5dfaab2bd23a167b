package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/operation"
	"hive/fsm"
)

func ec2Tags(tags []fsm.Tag) []types.Tag {
	return operation.Each(tags, func(t fsm.Tag) types.Tag { return types.Tag{Key: &t.Key, Value: &t.Value} })
}

// tagSpecifications returns the tags of a restored instance or volume, whose name differs from the original's.
func (j *job) tagSpecifications(saved *fsm.View, kind types.ResourceType) []types.TagSpecification {
	name := cmp.Or(j.in.As, fmt.Sprintf("%.240s-restored", cmp.Or(j.original.Name, j.original.ID)))
	tags := fsm.MergeTags(fsm.TagsOf(saved, j.original.ID), []fsm.Tag{{Key: "Name", Value: name}})
	return []types.TagSpecification{{ResourceType: kind, Tags: ec2Tags(j.marked(tags))}}
}

// blockDevice describes a volume like the original, with the content of the snapshot.
func (d *disk) blockDevice() *types.EbsBlockDevice {
	out := &types.EbsBlockDevice{SnapshotId: new(string(d.snapshot.ID)), VolumeType: types.VolumeType(d.Type)}
	if d.IOPS > 0 && d.Type != "gp2" {
		out.Iops = &d.IOPS
	}
	if d.Throughput > 0 {
		out.Throughput = &d.Throughput
	}
	return out
}

func (j *job) volume(ctx context.Context, saved *fsm.View) (id string, err error) {
	original, _ := fsm.Volumes.Get(saved, fsm.VolumeID(j.original.ID))
	var zone string
	look := func(v *fsm.View) error {
		for _, x := range fsm.Volumes.By(v, fsm.ByAccount, string(j.account)) {
			if j.marks(fsm.TagsOf(v, string(x.ID))) {
				id = string(x.ID)
			}
		}
		zones := fsm.Zones(v)
		zone = zones[max(0, slices.Index(zones, original.Zone))]
		return nil
	}
	if err := j.live(ctx, look); err != nil {
		return "", err
	}
	if id != "" {
		return id, j.deleteSnapshots(ctx)
	}
	disks, err := j.restoreDisks(ctx, saved, j.account, original)
	if err != nil {
		return "", err
	}
	d := disks[0].blockDevice()
	err = j.call(ctx, j.account, &sdk.CreateVolumeInput{
		SnapshotId: d.SnapshotId, VolumeType: d.VolumeType, Iops: d.Iops, Throughput: d.Throughput,
		AvailabilityZone: &zone, MultiAttachEnabled: &original.Multi, ClientToken: d.SnapshotId,
		TagSpecifications: j.tagSpecifications(saved, types.ResourceTypeVolume),
	})
	if err != nil {
		return "", err
	}
	if err := j.live(ctx, look); err != nil {
		return "", err
	}
	return id, j.deleteSnapshots(ctx)
}
