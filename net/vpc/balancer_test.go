package vpc_test

import (
	"strings"
	"testing"

	"hive/fsm"
	"hive/net/nettest"
)

func TestATargetGroupOverridesWhetherZonesAreCrossed(t *testing.T) {
	near, far := guests()[0], guests()[1]
	w := world(t, guests()[:2])
	crossing := func(value string) []fsm.Tag {
		if value == "" {
			return nil
		}
		return []fsm.Tag{{Key: fsm.CrossZone, Value: value}}
	}
	for _, c := range []struct {
		balancer, group string
		crosses         bool
	}{{"", "", false}, {"true", "", true}, {"", "true", true}, {"true", "false", false}} {
		group := fsm.TargetGroup{
			ID: "tg-1", Account: "000000000001", Name: "t", VPC: nettest.VPC(1), Protocol: fsm.ProtocolTCP, Port: 7777, Attributes: crossing(c.group),
			Targets: []fsm.Target{{ID: string(near.ID()), Port: 7777}, {ID: string(far.ID()), Port: 7777}},
		}
		b := fsm.LoadBalancer{
			ID: "elb-0123456789abcdef", Account: group.Account, Name: "b", VPC: group.VPC, Internal: true, Attributes: crossing(c.balancer),
			Listeners: []fsm.Listener{{ID: "1", Protocol: fsm.ProtocolTCP, Port: 80, Group: group.Key()}},
		}
		w.Decide(func(d *fsm.Draft) {
			fsm.TargetGroups.Save(d, group.Key(), group)
			fsm.LoadBalancers.Save(d, b.Key(), b)
			fsm.Interfaces.Save(d, "eni-elb", fsm.Interface{
				ID: "eni-elb", Account: b.Account, VPC: b.VPC, Subnet: nettest.Subnet(1, 0), Address: "172.31.0.50", MAC: "02:00:00:00:88:88", Manager: string(b.ID),
			})
		})
		plan := wanted(t, w, "n1", underlay)
		serves := func(g nettest.Guest) bool { return strings.Contains(plan, g.Address+":7777") }
		if !serves(near) || serves(far) != c.crosses {
			t.Errorf("%+v: the target in the zone gets connections: %v; that in the other one: %v", c, serves(near), serves(far))
		}
	}
}

func TestTheNodeOfAProxiedListenerHasTheVPCWithoutAnInstance(t *testing.T) {
	far := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.0.6", Number: 1}
	w := world(t, []nettest.Guest{far})
	for preserved, serves := range map[string]bool{"true": false, "false": true} {
		group := fsm.TargetGroup{
			ID: "tg-1", Account: "000000000001", Name: "t", VPC: nettest.VPC(1), Protocol: fsm.ProtocolTCP, Port: 7777,
			Attributes: []fsm.Tag{{Key: fsm.PreserveClientIP, Value: preserved}}, Targets: []fsm.Target{{ID: string(far.ID()), Port: 7777}},
		}
		b := fsm.LoadBalancer{
			ID: "elb-0123456789abcdef", Account: group.Account, Name: "b", VPC: group.VPC, Internal: true,
			Listeners: []fsm.Listener{{ID: "1", Protocol: fsm.ProtocolTCP, Port: 80, Group: group.Key()}},
		}
		w.Decide(func(d *fsm.Draft) {
			fsm.TargetGroups.Save(d, group.Key(), group)
			fsm.LoadBalancers.Save(d, b.Key(), b)
			fsm.Interfaces.Save(d, "eni-elb", fsm.Interface{
				ID: "eni-elb", Account: b.Account, VPC: b.VPC, Subnet: nettest.Subnet(1, 0), Address: "172.31.0.50", MAC: "02:00:00:00:88:88", Manager: string(b.ID),
			})
		})
		for node, want := range map[fsm.NodeID]bool{"n1": serves, far.Node: !serves} {
			if got := strings.Contains(wanted(t, w, node, underlay), far.Address+":7777"); got != want {
				t.Errorf("%s=%s: %s chooses targets: %v", fsm.PreserveClientIP, preserved, node, got)
			}
		}
	}
}
