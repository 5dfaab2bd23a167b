package autoscaling

import (
	"cmp"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// onDemandShare returns how much of a capacity should be On-Demand Instances. It is rounded up, as in AWS.
func onDemandShare(d *definition, capacity int32) int32 {
	x := distributionOf(d)
	base := min(max(aws.ToInt32(x.OnDemandBaseCapacity), 0), capacity)
	percent := *cmp.Or(x.OnDemandPercentageAboveBaseCapacity, aws.Int32(onDemand))
	return base + int32((int64(capacity-base)*int64(percent)+99)/100)
}

func isSpot(v *fsm.View, m *scalingfsm.ScalingMember) bool {
	i, _ := fsm.Instances.Get(v, m.Instance)
	return i.SpotRequest != ""
}

// nextIsSpot reports whether the group's distribution calls for a Spot Instance. Instances that are being replaced do
// not count. While older nodes cannot read Spot requests, all instances are On-Demand Instances.
func (w *work) nextIsSpot(v *fsm.View) bool {
	if !asksForSpot(&w.def) || !fsm.LevelReached(v, 3) {
		return false
	}
	var total, regular int32
	for _, m := range scalingfsm.ScalingMembers.By(v, fsm.ByScalingGroup, string(w.group.ID)) {
		if counts(&m) && w.due[m.Instance] == "" {
			if total += units(&m); !isSpot(v, &m) {
				regular += units(&m)
			}
		}
	}
	return regular >= onDemandShare(&w.def, total+1)
}

// inSurplusMarket narrows the candidates for a termination to the purchase option of which the group has too much.
func (l *look) inSurplusMarket(from []*scalingfsm.ScalingMember) []*scalingfsm.ScalingMember {
	if l.def.MixedInstancesPolicy == nil {
		return from
	}
	var regular int32
	for _, m := range l.members {
		if counts(&m) && !isSpot(l.d.View(), &m) {
			regular += units(&m)
		}
	}
	spot := regular <= onDemandShare(&l.def, l.want)
	return least(from, func(m *scalingfsm.ScalingMember) int64 {
		if isSpot(l.d.View(), m) == spot {
			return 0
		}
		return 1
	})
}
