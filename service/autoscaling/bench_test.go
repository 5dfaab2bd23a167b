package autoscaling

import (
	"fmt"
	"testing"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// BenchmarkALookAtManyGroups looks at 500 groups of 10 instances each, in which nothing is to be done.
func BenchmarkALookAtManyGroups(b *testing.B) {
	r := newRig(b)
	r.create("web", 0, 10, 0)
	var cmds []fsm.Command
	r.View(func(v *fsm.View) {
		model, _ := scalingfsm.ScalingGroups.Get(v, scalingfsm.ScalingGroupKey(ec2test.AliceID, "web"))
		for n := range 499 {
			d := fsm.NewDraft(v)
			g := model
			g.ID, g.Name, g.Desired = scalingfsm.ScalingGroupID(fmt.Sprint("asg-", n)), fmt.Sprint("g", n), 10
			scalingfsm.ScalingGroups.Save(d, g.Key(), g)
			for i := range 10 {
				id := fsm.InstanceID(fmt.Sprint("i-", n, "-", i))
				fsm.Instances.Save(d, id, fsm.Instance{ID: id, Account: g.Account, State: fsm.InstanceRunning, Node: "n-node1"})
				scalingfsm.ScalingMembers.Save(d, id, scalingfsm.ScalingMember{Instance: id, Group: g.ID, Account: g.Account, GroupName: g.Name, State: inService})
			}
			cmds = append(cmds, d.Command())
		}
	})
	r.Must(cmds...)
	r.NoError(r.scaling.reconcileAll(b.Context(), &r.seen))
	for b.Loop() {
		r.NoError(r.scaling.reconcileAll(b.Context(), &r.seen))
	}
}
