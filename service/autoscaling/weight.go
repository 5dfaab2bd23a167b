package autoscaling

import (
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

const maxWeight = 999

func overridesOf(d *definition) []types.LaunchTemplateOverrides {
	if d.MixedInstancesPolicy == nil {
		return nil
	}
	return d.MixedInstancesPolicy.LaunchTemplate.Overrides
}

func hasWeight(o types.LaunchTemplateOverrides) bool { return o.WeightedCapacity != nil }

// weighted tells whether a group's sizes are in other units than instances.
func weighted(d *definition) bool {
	return capacityType(d) != inUnits || slices.ContainsFunc(overridesOf(d), hasWeight)
}

// checkWeights refuses overrides unless none has a weight, or each instance type has exactly one.
func checkWeights(all []types.LaunchTemplateOverrides) error {
	if !slices.ContainsFunc(all, hasWeight) {
		return nil
	}
	known := map[string]int{}
	for _, o := range all {
		n, err := strconv.Atoi(aws.ToString(o.WeightedCapacity))
		if err != nil || n < 1 || n > maxWeight || o.InstanceType == nil {
			return invalid("If one override has a WeightedCapacity, each must have an InstanceType and a WeightedCapacity of 1 to %d.", maxWeight)
		}
		if other, ok := known[*o.InstanceType]; ok && other != n {
			return invalid("The instance type %s has two different weights: specify only one.", *o.InstanceType)
		}
		known[*o.InstanceType] = n
	}
	return nil
}

// weigh returns the weight that the group gives an instance now. One whose type is no longer listed keeps its last weight.
func (l *look) weigh(m *scalingfsm.ScalingMember) int32 {
	if !weighted(&l.def) {
		return 0
	}
	if kind := capacityType(&l.def); kind != inUnits {
		i, ok := fsm.Instances.Get(l.d.View(), m.Instance)
		switch {
		case !ok:
			return m.Weight
		case kind == inVCPUs:
			return int32(i.VCPUs)
		}
		return int32(i.Memory)
	}
	for _, o := range overridesOf(&l.def) {
		if n, err := strconv.ParseInt(*o.WeightedCapacity, 10, 32); err == nil && *o.InstanceType == m.Type {
			return int32(n)
		}
	}
	return m.Weight
}

// reweigh records the weights that have changed, and reports whether all are now up to date.
func (l *look) reweigh() bool {
	for i := range l.members {
		m := &l.members[i]
		if w := l.weigh(m); w != m.Weight {
			if len(l.changed) == maxChanges {
				return false
			}
			m.Weight, l.changed[m.Instance] = w, true
		}
	}
	return true
}

// units returns how much an instance adds to its group's capacity.
func units(m *scalingfsm.ScalingMember) int32 { return max(m.Weight, 1) }

// lessBy returns the desired capacity without an instance. The last instance may have exceeded it, so the minimum bounds the result.
func (l *look) lessBy(m *scalingfsm.ScalingMember) int32 { return max(l.Desired-units(m), l.Min) }

func weightOut(m *scalingfsm.ScalingMember) *string {
	if m.Weight == 0 {
		return nil
	}
	return aws.String(strconv.Itoa(int(m.Weight)))
}
