package dlm

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dlm/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/fsm"
)

// Tags of the snapshots that policies take. Source: "Amazon Data Lifecycle Manager tags", Amazon EC2 User Guide.
const (
	policyTag   = "aws:dlm:lifecycle-policy-id"
	scheduleTag = "aws:dlm:lifecycle-schedule-name"
	expiryTag   = "aws:dlm:expirationTime"
	managedTag  = "dlm:managed"

	expiryForm = "2006-01-02T15:04:05.000Z"
)

// target is a resource that a policy is for.
type target struct {
	id      string         // of a volume or an instance
	tags    []fsm.Tag      // of a volume
	volumes []fsm.VolumeID // that snapshots are taken of
	without []string       // an instance's other data volumes
}

// ofVolumes tells whether the policy is for volumes, and not for instances with all of theirs.
func (e *execution) ofVolumes() bool {
	return e.Default != "" || e.details.ResourceTypes[0] == ofVolumes
}

// targets returns the resources that a policy is for: those with one of its tags, or all volumes.
func (e *execution) targets(v *fsm.View) (out []target) {
	if e.ofVolumes() {
		for id, x := range fsm.Volumes.By(v, fsm.ByAccount, string(e.Account)) {
			if tags := fsm.TagsOf(v, string(id)); tagged(tags, e.details.TargetTags) || e.Default != "" && !excluded(v, &x, e.details.Exclusions) {
				out = append(out, target{id: string(id), tags: tags, volumes: []fsm.VolumeID{id}})
			}
		}
		return out
	}
	p := e.details.Parameters
	if p == nil {
		p = &types.Parameters{}
	}
	for id, i := range fsm.Instances.By(v, fsm.ByAccount, string(e.Account)) {
		if i.State == fsm.InstanceTerminated || i.State == fsm.InstanceShuttingDown || !tagged(fsm.TagsOf(v, string(id)), e.details.TargetTags) {
			continue
		}
		t := target{id: string(id)}
		for _, x := range fsm.VolumesOf(v, id) {
			boots := x.Attachment.Device == i.RootDevice
			switch {
			case x.InCDROM(), boots && aws.ToBool(p.ExcludeBootVolume):
			case !boots && tagged(fsm.TagsOf(v, string(x.ID)), p.ExcludeDataVolumeTags):
				t.without = append(t.without, string(x.ID))
			default:
				t.volumes = append(t.volumes, x.ID)
			}
		}
		if len(t.volumes) > 0 {
			out = append(out, t)
		}
	}
	return out
}

// tagged tells whether a resource has one of several tags.
func tagged(have []fsm.Tag, wanted []types.Tag) bool {
	return slices.ContainsFunc(wanted, func(w types.Tag) bool {
		return slices.Contains(have, fsm.Tag{Key: aws.ToString(w.Key), Value: aws.ToString(w.Value)})
	})
}

// take takes the snapshots of a run.
func (e *execution) take(ctx context.Context) error {
	var all []target
	err := e.cfg.Control.View(func(v *fsm.View) error {
		recent := e.recent(v)
		all = slices.DeleteFunc(e.targets(v), func(t target) bool { return recent[fsm.VolumeID(t.id)] })
		return nil
	})
	if err != nil {
		return err
	}
	return each(all, func(t target) error {
		if !e.cfg.Leads() {
			return errFollows
		}
		if err := e.snapshot(ctx, t); err != nil && !e.gone(t) {
			return fmt.Errorf("snapshot of %s: %w", t.id, err)
		}
		return nil
	})
}

// gone tells whether a resource was deleted meanwhile.
func (e *execution) gone(t target) (gone bool) {
	err := e.cfg.Control.View(func(v *fsm.View) error {
		gone = !slices.ContainsFunc(e.targets(v), func(o target) bool { return o.id == t.id })
		return nil
	})
	return err == nil && gone
}

// snapshot takes the snapshots of one resource.
func (e *execution) snapshot(ctx context.Context, t target) error {
	role := *e.role // the authorizer writes to it
	name, due := *e.schedule.Name, e.Runs[e.at].Due
	token := fmt.Sprintf("%s/%s/%d/%s", e.ID, name, due, t.id)
	description := fmt.Sprintf("Created for policy: %s schedule: %s", e.ID, name)
	marks := []fsm.Tag{{Key: policyTag, Value: string(e.ID)}, {Key: scheduleTag, Value: name}, {Key: managedTag, Value: "true"}}
	if r := e.schedule.RetainRule; aws.ToInt32(r.Interval) > 0 {
		marks = append(marks, fsm.Tag{Key: expiryTag, Value: later(e.now, *r.Interval, r.IntervalUnit).UTC().Format(expiryForm)})
	}
	tags := e.tags(t)
	var specs []ec2types.TagSpecification
	if len(tags) > 0 {
		specs = []ec2types.TagSpecification{{ResourceType: ec2types.ResourceTypeSnapshot, Tags: tags}}
	}
	if e.ofVolumes() {
		return e.cfg.Compute.Snapshot(ctx, &role, &ec2.CreateSnapshotInput{VolumeId: &t.id, Description: &description, TagSpecifications: specs}, marks, token)
	}
	in := &ec2.CreateSnapshotsInput{Description: &description, TagSpecifications: specs, InstanceSpecification: &ec2types.InstanceSpecification{
		InstanceId: &t.id, ExcludeDataVolumeIds: t.without,
	}}
	if p := e.details.Parameters; p != nil {
		in.InstanceSpecification.ExcludeBootVolume = p.ExcludeBootVolume
	}
	if *e.schedule.CopyTags {
		in.CopyTagsFromSource = ec2types.CopyTagsFromSourceVolume
	}
	return e.cfg.Compute.SnapshotInstance(ctx, &role, in, marks, token)
}

// tags returns the tags that the schedule gives to a snapshot. Those of the volume give way to them.
func (e *execution) tags(t target) (out []ec2types.Tag) {
	for _, x := range e.schedule.TagsToAdd {
		out = append(out, ec2types.Tag{Key: x.Key, Value: x.Value})
	}
	for _, x := range e.schedule.VariableTags {
		value := t.id
		if *x.Value == timeVariable {
			value = time.UnixMilli(e.Runs[e.at].Due).UTC().Format(time.RFC3339)
		}
		out = append(out, ec2types.Tag{Key: x.Key, Value: &value})
	}
	if !*e.schedule.CopyTags {
		return out
	}
	for _, x := range t.tags {
		if !strings.HasPrefix(x.Key, "aws:") && x.Key != managedTag && !slices.ContainsFunc(out, func(o ec2types.Tag) bool { return *o.Key == x.Key }) {
			out = append(out, ec2types.Tag{Key: aws.String(x.Key), Value: aws.String(x.Value)})
		}
	}
	return out
}
