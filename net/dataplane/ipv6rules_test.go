//go:build system

package dataplane

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"hive/fsm"
	"hive/net/nettest"
)

func TestRulesJudgeIPv6AsTheySay(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1", "n2")
	account := w.Account(1)
	near := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	far := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.0.6", Number: 2}
	server := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.16.7", Number: 3}
	w.Launch(near, far, server)
	w.Six(1)
	w.Assign(near, far, server)
	one, two := twoNodes(t, w)
	a, b, s := readySix(t, one, near), readySix(t, two, far), readySix(t, one, server)
	a.reachesSix(s)
	b.reachesSix(s)
	out := fsm.SecurityGroupRule{Egress: true, Protocol: "-1", From: -1, To: -1, CIDR: "::/0"}
	tcp := func(cidr string) fsm.SecurityGroupRule {
		return fsm.SecurityGroupRule{Protocol: "tcp", From: 7, To: 7, CIDR: cidr}
	}
	list := func(cidrs ...string) (l fsm.PrefixList) {
		for _, c := range cidrs {
			l.Entries = append(l.Entries, fsm.PrefixListEntry{CIDR: c})
		}
		return l
	}
	entry := func(number int32, egress, allow bool, cidr string) fsm.NetworkACLEntry {
		return fsm.NetworkACLEntry{Number: number, Egress: egress, Allow: allow, Protocol: "-1", From: -1, To: -1, CIDR: cidr}
	}
	ofList := fsm.SecurityGroupRule{Protocol: "tcp", From: 7, To: 7, PrefixList: "pl-1"}
	open := []fsm.NetworkACLEntry{entry(1, false, true, "::/0"), entry(1, true, true, "::/0")}
	for _, x := range []struct {
		name            string
		rules           []fsm.SecurityGroupRule
		list            fsm.PrefixList
		acl             []fsm.NetworkACLEntry
		near, far, ping bool // who reaches the server by TCP, and whether the near one pings it
	}{
		{"no rules", nil, list(), open, false, false, false},
		{"the port from everywhere", []fsm.SecurityGroupRule{out, tcp("::/0")}, list(), open, true, true, false},
		{"the port from everywhere by IPv4", []fsm.SecurityGroupRule{out, tcp("0.0.0.0/0")}, list(), open, false, false, false},
		{"from one address", []fsm.SecurityGroupRule{out, tcp(far.Six() + "/128")}, list(), open, false, true, false},
		{"from a subnet, out by IPv4 alone", []fsm.SecurityGroupRule{tcp("fd00:0:1::/64"), {Egress: true, Protocol: "-1", From: -1, To: -1, CIDR: "0.0.0.0/0"}}, list(), open, false, false, false},
		{"members", []fsm.SecurityGroupRule{out, {Protocol: "-1", From: -1, To: -1, Peer: nettest.SecurityGroup(1)}}, list(), open, true, true, true},
		{"pings alone", []fsm.SecurityGroupRule{out, {Protocol: "icmpv6", From: 128, To: -1, CIDR: "::/0"}}, list(), open, false, false, true},
		{"pings by IPv4", []fsm.SecurityGroupRule{out, {Protocol: "icmp", From: -1, To: -1, CIDR: "0.0.0.0/0"}}, list(), open, false, false, false},
		{"a prefix list", []fsm.SecurityGroupRule{out, ofList}, list("10.0.0.0/8", near.Six()+"/128", "fd00:0:1:f::/64", "fd00:0:1:f::/65", "fd00:0:1:f:8000::/65"), open, true, false, false},
		{"a prefix list with everything", []fsm.SecurityGroupRule{out, ofList}, list("::/0", near.Six()+"/128"), open, true, true, false},
		{"an ACL against one address", []fsm.SecurityGroupRule{out, tcp("::/0")}, list(), append([]fsm.NetworkACLEntry{entry(1, false, false, near.Six()+"/128")}, entry(2, false, true, "::/0"), entry(1, true, true, "::/0")), false, true, false},
		{"an ACL for IPv4 alone", []fsm.SecurityGroupRule{out, tcp("::/0")}, list(), []fsm.NetworkACLEntry{entry(1, false, true, "0.0.0.0/0"), entry(1, true, true, "0.0.0.0/0")}, false, false, false},
	} {
		w.Decide(func(d *fsm.Draft) {
			for id := range fsm.SecurityGroupRules.ReadBy(d, fsm.BySecurityGroup, string(nettest.SecurityGroup(1))) {
				fsm.SecurityGroupRules.Remove(d, id)
			}
			for i, r := range x.rules {
				r.ID, r.Account, r.Group = fsm.SecurityGroupRuleID(fmt.Sprintf("sgr-%d", i)), account, nettest.SecurityGroup(1)
				fsm.SecurityGroupRules.Save(d, r.ID, r)
			}
			x.list.ID, x.list.Account, x.list.Max, x.list.Version = "pl-1", account, 10, 1
			fsm.PrefixLists.Save(d, x.list.ID, x.list)
			fsm.NetworkACLs.Save(d, "acl-1", fsm.NetworkACL{
				ID: "acl-1", Account: account, VPC: nettest.VPC(1), Entries: x.acl, Associations: []fsm.NetworkACLAssociation{{ID: "aclassoc-1", Subnet: nettest.Subnet(1, 1)}},
			})
		})
		for _, try := range []struct {
			who  string
			do   func() error
			want bool
		}{
			{"the near guest", func() error { _, err := a.once("tcp6", s.Address); return err }, x.near},
			{"the far guest", func() error { _, err := b.once("tcp6", s.Address); return err }, x.far},
			{"a ping", func() error { return a.ping(s.Address) }, x.ping},
		} {
			eventually(t, func() error {
				if err := try.do(); (err == nil) != try.want {
					return fmt.Errorf("%s: %s reaches the server: %t (%w)", x.name, try.who, err == nil, err)
				}
				return nil
			})
		}
	}
	settled(t, one)
	settled(t, two)
}

// ping sends an echo request by ICMPv6 and waits for its answer.
func (g *guest) ping(address string) error {
	const request, reply = 128, 129
	conn, err := g.dial("ip6:ipv6-icmp", address, time.Second)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	id := rand.Uint32() // another connection each time
	if _, err := conn.Write(binary.BigEndian.AppendUint32([]byte{request, 0, 0, 0}, id)); err != nil {
		return err
	}
	for buf := make([]byte, 100); ; {
		if n, err := conn.Read(buf); err != nil || n > 0 && buf[0] == reply {
			return err
		}
	}
}

func TestPeeredVPCsReachEachOtherByIPv6(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1", "n2")
	var guests []nettest.Guest
	for n := 1; n <= 3; n++ {
		w.Account(n)
		w.Six(n)
		for i, node := range []fsm.NodeID{"n1", "n2"} {
			guests = append(guests, nettest.Guest{Account: n, Node: node, Address: fmt.Sprintf("172.31.0.%d", 5+i), Number: 10*n + i}) // equal ranges
		}
	}
	w.Launch(guests...)
	w.Assign(guests...)
	everybody := func(n int) {
		w.Decide(func(d *fsm.Draft) {
			g, _ := fsm.SecurityGroups.Read(d, nettest.SecurityGroup(n))
			id := fsm.SecurityGroupRuleID(fmt.Sprintf("sgr-all-%d", n))
			fsm.SecurityGroupRules.Save(d, id, fsm.SecurityGroupRule{ID: id, Account: g.Account, Group: g.ID, Protocol: "-1", From: -1, To: -1, CIDR: "::/0"})
		})
	}
	one, two := twoNodes(t, w)
	g := make([]*guest, len(guests))
	for i, x := range guests {
		everybody(x.Account)
		g[i] = readySix(t, map[fsm.NodeID]*node{"n1": one, "n2": two}[x.Node], x)
	}
	if got, err := g[0].once("tcp6", g[2].Address); err == nil {
		t.Errorf("a VPC that is not peered: %q", got)
	}
	w.SixPeers(1, 2)
	for _, pair := range [][2]int{{0, 2}, {0, 3}, {1, 2}, {1, 3}} {
		g[pair[0]].reachesSix(g[pair[1]])
		g[pair[1]].reachesSix(g[pair[0]])
	}
	for _, pair := range [][2]int{{0, 4}, {4, 3}, {1, 5}} {
		if got, err := g[pair[0]].once("tcp6", g[pair[1]].Address); err == nil {
			t.Errorf("%s of another VPC answered %s: %q", g[pair[1]].Address, g[pair[0]].Address, got)
		}
	}
	settled(t, one)
	settled(t, two)
}
