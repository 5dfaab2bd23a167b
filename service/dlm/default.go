package dlm

import (
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/dlm"
	"github.com/aws/aws-sdk-go-v2/service/dlm/types"

	"hive/fsm"
)

// Limits and usual values of default policies, in days. Source: CreateLifecyclePolicy, Amazon Data Lifecycle Manager API Reference.
const (
	mostBetween  = 7
	usualBetween = 1
	leastKept    = 2
	mostKept     = 14
	usualKept    = 7
)

// defaultSchedule is the name of a default policy's only schedule.
const defaultSchedule = "Default"

// slack is how much younger than CreateInterval a snapshot may be so that another one is taken: a run can begin a little earlier than the last one.
const slack = time.Hour

// simple are the members of a default policy, which requests have themselves or in their PolicyDetails.
type simple struct {
	create, retain *int32
	copy, extend   *bool
	regions        []types.CrossRegionCopyTarget
	exclusions     *types.Exclusions
}

func (x *simple) given() bool {
	return x.create != nil || x.retain != nil || x.copy != nil || x.extend != nil || len(x.regions) > 0 || x.exclusions != nil
}

// putDefault changes what a default policy does by the members that are given.
func putDefault(d *types.PolicyDetails, x simple, in *types.PolicyDetails) error {
	if in != nil {
		if x.given() {
			return invalid("Specify the settings of a default policy either in the request or in PolicyDetails, but not in both.")
		}
		if in.PolicyLanguage == types.PolicyLanguageValuesStandard {
			return invalid("The PolicyLanguage of a default policy must be SIMPLIFIED.")
		}
		if in.ResourceType != "" && in.ResourceType != ofVolumes || in.PolicyType != "" && in.PolicyType != types.PolicyTypeValuesEbsSnapshotManagement {
			return invalid("Default policies for images are not supported: specify the ResourceType VOLUME and the PolicyType EBS_SNAPSHOT_MANAGEMENT.")
		}
		if err := supports(in, "PolicyLanguage", "PolicyType", "ResourceType", "CreateInterval", "RetainInterval", "CopyTags", "ExtendDeletion", "CrossRegionCopyTargets", "Exclusions"); err != nil {
			return err
		}
		x = simple{in.CreateInterval, in.RetainInterval, in.CopyTags, in.ExtendDeletion, in.CrossRegionCopyTargets, in.Exclusions}
	}
	for _, m := range []struct {
		into **int32
		from *int32
	}{{&d.CreateInterval, x.create}, {&d.RetainInterval, x.retain}} {
		if m.from != nil {
			*m.into = m.from
		}
	}
	if x.copy != nil {
		d.CopyTags = x.copy
	}
	if x.exclusions != nil {
		d.Exclusions = x.exclusions
	}
	switch between, kept := *d.CreateInterval, *d.RetainInterval; {
	case len(x.regions) > 0:
		return invalid("CrossRegionCopyTargets are not supported: the cluster has only one Region. Omit them.")
	case aws.ToBool(x.extend):
		return invalid("ExtendDeletion is not supported: the last snapshot of a deleted volume is retained until you delete it. Omit it.")
	case between < 1 || between > mostBetween:
		return invalid("CreateInterval must be from 1 to %d days.", mostBetween)
	case kept < leastKept || kept > mostKept || kept <= between:
		return invalid("RetainInterval must be from %d to %d days, and longer than CreateInterval.", leastKept, mostKept)
	}
	if d.Exclusions == nil {
		return nil
	}
	for _, kind := range d.Exclusions.ExcludeVolumeTypes {
		if !slices.Contains(volumeTypes, kind) {
			return invalid("The type %s in ExcludeVolumeTypes is not valid: specify standard, gp2, gp3, io1, io2, st1 or sc1.", kind)
		}
	}
	return checkTags("ExcludeTags", d.Exclusions.ExcludeTags, false)
}

var volumeTypes = []string{"standard", "gp2", "gp3", "io1", "io2", "st1", "sc1"}

// newDefault returns what a new default policy does.
func newDefault(in *sdk.CreateLifecyclePolicyInput) (*types.PolicyDetails, error) {
	if in.DefaultPolicy != types.DefaultPolicyTypeValuesVolume {
		return nil, invalid("The DefaultPolicy %s is not supported: it would create images. Use VOLUME to create snapshots of all volumes.", in.DefaultPolicy)
	}
	d := &types.PolicyDetails{
		PolicyLanguage: types.PolicyLanguageValuesSimplified, PolicyType: types.PolicyTypeValuesEbsSnapshotManagement, ResourceType: ofVolumes,
		CreateInterval: aws.Int32(usualBetween), RetainInterval: aws.Int32(usualKept), CopyTags: aws.Bool(false), ExtendDeletion: aws.Bool(false),
	}
	return d, putDefault(d, simple{in.CreateInterval, in.RetainInterval, in.CopyTags, in.ExtendDeletion, in.CrossRegionCopyTargets, in.Exclusions}, in.PolicyDetails)
}

// schedules returns when a policy runs. A default policy looks once a day for volumes that need a snapshot.
func schedules(d *types.PolicyDetails) []types.Schedule {
	if d.PolicyLanguage != types.PolicyLanguageValuesSimplified {
		return d.Schedules
	}
	return []types.Schedule{{
		Name: aws.String(defaultSchedule), CopyTags: d.CopyTags, CreateRule: &types.CreateRule{Interval: aws.Int32(24), Times: []string{usualTime}},
		RetainRule: &types.RetainRule{Interval: d.RetainInterval, IntervalUnit: types.RetentionIntervalUnitValuesDays},
	}}
}

// excluded tells whether a default policy leaves a volume out.
func excluded(v *fsm.View, x *fsm.Volume, not *types.Exclusions) bool {
	if not == nil {
		return false
	}
	if aws.ToBool(not.ExcludeBootVolumes) && x.Attachment != nil {
		if i, ok := fsm.Instances.Get(v, x.Attachment.Instance); ok && i.RootDevice == x.Attachment.Device {
			return true
		}
	}
	return slices.Contains(not.ExcludeVolumeTypes, x.Type) || tagged(fsm.TagsOf(v, string(x.ID)), not.ExcludeTags)
}

// recent returns the volumes of which a default policy needs no snapshot now, because there is one already, whoever took it.
func (e *execution) recent(v *fsm.View) map[fsm.VolumeID]bool {
	out := map[fsm.VolumeID]bool{}
	if e.Default == "" {
		return out
	}
	since := time.UnixMilli(e.Runs[e.at].Due).Add(slack).AddDate(0, 0, -int(*e.details.CreateInterval)).UnixMilli()
	for _, x := range fsm.Snapshots.By(v, fsm.ByAccount, string(e.Account)) {
		if x.Started >= since && x.State != fsm.SnapshotError {
			out[x.Volume] = true
		}
	}
	return out
}
