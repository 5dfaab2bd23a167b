package node

import (
	"crypto/rand"
	"errors"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service/elb"
)

func (n *Node) newBalancing() *elb.Service {
	return elb.New(elb.Config{
		Region: n.cfg.Region, Control: everywhere{hopeful{n.control}}, Leads: n.control.IsLeader, Changed: n.control.Changed, Network: balancerNetwork{n}, Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
		LinkRole: n.who.users.EnsureLinkedRole,
	})
}

// balancerNetwork implements elb.Network.
type balancerNetwork struct{ n *Node }

// AddManaged adds the interfaces of a load balancer to a decision.
func (x balancerNetwork) AddManaged(d *fsm.Draft, c *principal.Caller, nics []fsm.Interface, allocations []string) error {
	compute := x.n.compute.Load()
	if compute == nil {
		return errors.New("the services of this node do not run yet")
	}
	return compute.AddManaged(d, c, nics, allocations)
}
