package autoscaling

import (
	"fmt"
	"testing"

	"hive/ec2/ec2test"
	"hive/fsm"
)

// BenchmarkALookAtManyGroups looks at 500 groups of 10 instances each, in which nothing is to be done.
func BenchmarkALookAtManyGroups(b *testing.B) {
	r := newRig(b)
	r.create("web", 0, 10, 0)
	var cmds []fsm.Command
	r.View(func(v *fsm.View) {
		model, _ := fsm.ScalingGroups.Get(v, fsm.ScalingGroupKey(ec2test.AliceID, "web"))
		for n := range 499 {
			d := fsm.NewDraft(v)
			g := model
			g.ID, g.Name, g.Desired = fsm.ScalingGroupID(fmt.Sprint("asg-", n)), fmt.Sprint("g", n), 10
			fsm.ScalingGroups.Save(d, g.Key(), g)
			for i := range 10 {
				id := fsm.InstanceID(fmt.Sprint("i-", n, "-", i))
				fsm.Instances.Save(d, id, fsm.Instance{ID: id, Account: g.Account, State: fsm.InstanceRunning, Node: "n-node1"})
				fsm.ScalingMembers.Save(d, id, fsm.ScalingMember{Instance: id, Group: g.ID, Account: g.Account, GroupName: g.Name, State: inService})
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
