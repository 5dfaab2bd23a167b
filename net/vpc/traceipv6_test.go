package vpc_test

import (
	"strings"
	"testing"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

func TestATraceFollowsIPv6(t *testing.T) {
	all := guests()
	w := world(t, all)
	w.Six(1)
	w.Six(2)
	near, far, peer := all[0], all[2], all[5]
	w.Assign(near, far, peer)
	for _, x := range []struct {
		name     string
		change   func()
		from, to string
		protocol string
		stops    string
		says     string
	}{
		{"in the VPC", nil, string(near.ID()), far.Six(), "tcp", "", "receives it on node n2"},
		{"by ICMP", nil, far.Six(), string(near.ID()), "icmp", "", "receives it on node n1"},
		{"a VPC that is not peered", nil, string(near.ID()), peer.Six(), "tcp", fsm.StopsNoRoute, "has no route to " + peer.Six()},
		{"a peer's security group", func() { w.SixPeers(1, 2) }, string(near.ID()), peer.Six(), "tcp", fsm.StopsSecurityGroup, "carries it from vpc-00000000000000001 to vpc-00000000000000002"},
		{"without a gateway", nil, string(near.ID()), "2001:4860::7", "tcp", fsm.StopsNoRoute, "has no route"},
		{"out", func() {
			w.Decide(func(d *fsm.Draft) {
				fsm.EgressGateways.Save(d, "eigw-1", fsm.EgressGateway{ID: "eigw-1", Account: "000000000001", VPC: nettest.VPC(1)})
			})
			w.SixRoute(1, "::/0", "eigw-1")
		}, string(near.ID()), "2001:4860::7", "tcp", "", "routes ::/0 to eigw-1"},
		{"a network ACL", func() {
			w.Decide(func(d *fsm.Draft) {
				fsm.NetworkACLs.Save(d, "acl-9", fsm.NetworkACL{
					ID: "acl-9", Account: "000000000001", VPC: nettest.VPC(1), Associations: []fsm.NetworkACLAssociation{{ID: "aclassoc-9", Subnet: nettest.Subnet(1, 0)}},
					Entries: []fsm.NetworkACLEntry{{Number: 20, Egress: true, Protocol: "tcp", From: 1, To: 1000, CIDR: "::/0"}},
				})
			})
		}, string(near.ID()), "2001:4860::7", "tcp", fsm.StopsNetworkACL, "rule 20 of acl-9 denies tcp 1-1000 to ::/0"},
	} {
		if x.change != nil {
			x.change()
		}
		port := uint16(443)
		if x.protocol == "icmp" {
			port = 0
		}
		got := trace(t, w, x.from, x.to, x.protocol, port)
		stops := ""
		for _, s := range got.Steps {
			if stops == "" {
				stops = s.Stops
			}
		}
		if got.Passes != (x.stops == "") || stops != x.stops || !strings.Contains(story(got), x.says) {
			t.Errorf("%s: want %q and %q:\n%s", x.name, x.stops, x.says, story(got))
		}
	}
	err := w.View(func(v *fsm.View) error {
		_, err := vpc.Trace(v, fsm.TraceQuestion{From: string(all[1].ID()), To: far.Six(), Protocol: "tcp", Port: 1}, vpc.Ground{Underlay: underlay})
		return err
	})
	if err == nil || !strings.Contains(err.Error(), "has no IPv6 address") {
		t.Errorf("%v", err)
	}
}
