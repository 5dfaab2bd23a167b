package ec2

import (
	"fmt"
	"testing"

	"hive/ec2/ec2test"
	"hive/fsm"
)

// BenchmarkDescribeInstancesBesideOthers is a listing of one account's 3 instances while another account has 10,000.
func BenchmarkDescribeInstancesBesideOthers(b *testing.B) {
	r := newRig(b)
	ami := r.Image()
	id := fsm.InstanceID(r.run(ami, "t3.nano", 3)[0])
	var like fsm.Instance
	r.View(func(v *fsm.View) { like, _ = fsm.Instances.Get(v, id) })
	const others, batch = 10_000, 500
	for n := 0; n < others; n += batch {
		cmd := &fsm.LaunchInstances{Capacity: []fsm.NodeCapacity{{Node: like.Node, VCPUs: 1 << 20, Memory: 1 << 40}}}
		for i := n; i < n+batch; i++ {
			x := like
			x.ID, x.Account, x.VCPUs = fsm.InstanceID(fmt.Sprintf("i-%017x", i)), ec2test.BobID, 0
			cmd.Instances = append(cmd.Instances, x)
		}
		r.Must(cmd)
	}
	for b.Loop() {
		if got := len(describe(b, r)); got != 3 {
			b.Fatalf("%d instances", got)
		}
	}
}
