package dlm

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dlm/types"

	"hive/awsd/api/dlmapi"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/dlm/dlmfsm"
)

// Values of ResourceTypes.
const (
	ofVolumes   = types.ResourceTypeValuesVolume
	ofInstances = types.ResourceTypeValuesInstance
)

// maxYears is the longest retention.
const maxYears = 100

// supports refuses members of a request that Hive does not support.
func supports(in any, members ...string) error {
	codes := dlmapi.API().Service.Parameters
	return operation.Constants{}.Supports(&codes, in, members...)
}

// check checks what a policy with schedules is to do, and fills in the defaults as AWS answers them.
func check(d *types.PolicyDetails) error {
	switch d.PolicyType {
	case types.PolicyTypeValuesEbsSnapshotManagement, "":
		d.PolicyType = types.PolicyTypeValuesEbsSnapshotManagement
	case types.PolicyTypeValuesImageManagement:
		return invalid("The PolicyType IMAGE_MANAGEMENT is not supported: use EBS_SNAPSHOT_MANAGEMENT with the resource type INSTANCE, and register images of the snapshots when you need them.")
	default:
		return invalid("The PolicyType %s is not supported: use aws ec2 copy-snapshot to copy shared snapshots.", d.PolicyType)
	}
	if d.PolicyLanguage == types.PolicyLanguageValuesSimplified {
		return invalid("The PolicyLanguage SIMPLIFIED is only for default policies: specify DefaultPolicy too, or omit PolicyLanguage.")
	}
	d.PolicyLanguage = types.PolicyLanguageValuesStandard
	if err := supports(d, "PolicyType", "PolicyLanguage", "ResourceTypes", "ResourceLocations", "TargetTags", "Schedules", "Parameters"); err != nil {
		return err
	}
	if len(d.ResourceTypes) != 1 || d.ResourceTypes[0] != ofVolumes && d.ResourceTypes[0] != ofInstances {
		return invalid("ResourceTypes must be VOLUME or INSTANCE.")
	}
	if len(d.ResourceLocations) == 0 {
		d.ResourceLocations = []types.ResourceLocationValues{types.ResourceLocationValuesCloud}
	}
	if d.ResourceLocations[0] != types.ResourceLocationValuesCloud {
		return invalid("The resource location %s is not supported: specify CLOUD, or omit ResourceLocations.", d.ResourceLocations[0])
	}
	if len(d.TargetTags) == 0 {
		return invalid("TargetTags are required to select the resources that the policy applies to.")
	}
	if err := checkTags("TargetTags", d.TargetTags, false); err != nil {
		return err
	}
	if err := checkParameters(d); err != nil {
		return err
	}
	if len(d.Schedules) == 0 {
		return invalid("The policy requires at least one schedule.")
	}
	for i := range d.Schedules {
		x := &d.Schedules[i]
		if err := checkSchedule(x, d.ResourceTypes[0]); err != nil {
			return err
		}
		if slices.ContainsFunc(d.Schedules[:i], func(o types.Schedule) bool { return *o.Name == *x.Name }) {
			return invalid("Two schedules have the name %s.", *x.Name)
		}
	}
	return nil
}

func checkParameters(d *types.PolicyDetails) error {
	p := d.Parameters
	switch {
	case p == nil:
		return nil
	case aws.ToBool(p.NoReboot):
		return invalid("NoReboot is only for AMI policies. Omit it. Instances are never restarted for a snapshot.")
	case d.ResourceTypes[0] != ofInstances && (aws.ToBool(p.ExcludeBootVolume) || len(p.ExcludeDataVolumeTags) > 0):
		return invalid("ExcludeBootVolume and ExcludeDataVolumeTags are only for policies with the resource type INSTANCE.")
	}
	return checkTags("ExcludeDataVolumeTags", p.ExcludeDataVolumeTags, false)
}

func checkSchedule(x *types.Schedule, resources types.ResourceTypeValues) error {
	if aws.ToString(x.Name) == "" {
		return invalid("Each schedule requires a Name.")
	}
	name := *x.Name
	switch {
	case len(x.CrossRegionCopyRules) > 0:
		return invalid("The schedule %s has CrossRegionCopyRules, which are not supported: the cluster has only one Region. Omit them.", name)
	case x.ArchiveRule != nil:
		return invalid("The schedule %s has an ArchiveRule, which is not supported: there is no archive tier. Omit it.", name)
	case x.DeprecateRule != nil:
		return invalid("The schedule %s has a DeprecateRule, which is only for AMI policies. Omit it.", name)
	case len(x.VariableTags) > 0 && resources != ofInstances:
		return invalid("The schedule %s has VariableTags, which are only for policies with the resource type INSTANCE.", name)
	}
	if err := checkTend(x); err != nil {
		return err
	}
	if err := checkTags("TagsToAdd", x.TagsToAdd, true); err != nil {
		return err
	}
	if err := checkVariables(x.VariableTags); err != nil {
		return err
	}
	if err := checkTags("TagsToAdd and VariableTags", slices.Concat(x.TagsToAdd, x.VariableTags), true); err != nil {
		return err
	}
	x.CopyTags = aws.Bool(aws.ToBool(x.CopyTags))
	if err := checkCreate(name, x.CreateRule); err != nil {
		return err
	}
	return checkRetain(name, x.RetainRule)
}

// checkRetain checks how long a schedule's snapshots are kept: a number of them, or for a time.
func checkRetain(name string, r *types.RetainRule) error {
	if r == nil || (aws.ToInt32(r.Count) > 0) == (aws.ToInt32(r.Interval) > 0) {
		return invalid("The schedule %s requires a RetainRule with either a Count or an Interval above 0.", name)
	}
	if aws.ToInt32(r.Count) > 0 {
		if r.IntervalUnit != "" {
			return invalid("The RetainRule of the schedule %s has a Count, so it cannot have an IntervalUnit.", name)
		}
		r.Interval = aws.Int32(0)
		return nil
	}
	most := map[types.RetentionIntervalUnitValues]int32{
		types.RetentionIntervalUnitValuesDays: 365 * maxYears, types.RetentionIntervalUnitValuesWeeks: 52 * maxYears,
		types.RetentionIntervalUnitValuesMonths: 12 * maxYears, types.RetentionIntervalUnitValuesYears: maxYears,
	}[r.IntervalUnit]
	if most == 0 {
		return invalid("The RetainRule of the schedule %s has an Interval, so it requires an IntervalUnit: DAYS, WEEKS, MONTHS or YEARS.", name)
	}
	if *r.Interval > most {
		return invalid("The schedule %s can retain snapshots for at most %d years.", name, maxYears)
	}
	r.Count = nil
	return nil
}

// checkTags checks tags that snapshots get, or that resources are found by. A resource can be found by several values of a key.
func checkTags(member string, tags []types.Tag, unique bool) error {
	codes := dlmapi.API().Service.Parameters
	var seen []fsm.Tag
	for _, t := range tags {
		tag := fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)}
		if strings.ContainsAny(tag.Key, `\=`) {
			return invalid(`The key %s in %s is not valid: it must not contain \ or =.`, tag.Key, member)
		}
		if err := operation.CheckTags(&codes, []fsm.Tag{tag}); err != nil {
			return err
		}
		if slices.ContainsFunc(seen, func(o fsm.Tag) bool { return o == tag || unique && o.Key == tag.Key }) {
			return invalid("The key %s appears more than once in %s.", tag.Key, member)
		}
		seen = append(seen, tag)
	}
	if unique && len(tags) > maxTags {
		return invalid("%s can have at most %d tags.", member, maxTags)
	}
	return nil
}

// maxTags is how many tags a schedule can give.
const maxTags = 45

// Variables in the values of VariableTags.
const (
	instanceVariable = "$(instance-id)"
	timeVariable     = "$(timestamp)"
)

func checkVariables(tags []types.Tag) error {
	for _, t := range tags {
		if v := aws.ToString(t.Value); v != instanceVariable && v != timeVariable {
			return invalid("The value %s in VariableTags is not valid: specify $(instance-id) or $(timestamp).", v)
		}
	}
	return nil
}

// detailsOf returns what a policy does.
func detailsOf(x *dlmfsm.SnapshotPolicy) (*types.PolicyDetails, error) {
	d := &types.PolicyDetails{}
	if err := json.Unmarshal(x.Details, d); err != nil {
		return nil, fmt.Errorf("details of the lifecycle policy %s: %w", x.ID, err)
	}
	return d, nil
}
