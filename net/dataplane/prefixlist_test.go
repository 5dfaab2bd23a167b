//go:build system

package dataplane

import (
	"fmt"
	"testing"

	"hive/fsm"
	"hive/net/nettest"
)

func TestARuleWithAPrefixListPermitsItsRanges(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1")
	account := w.Account(1)
	low := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	high := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.16.9", Number: 2}
	server := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.7", Number: 3}
	w.Launch(low, high, server)
	list := fsm.PrefixList{ID: "pl-1", Account: account, Max: 10, Version: 1}
	w.Decide(func(d *fsm.Draft) {
		fsm.PrefixLists.Save(d, list.ID, list)
		fsm.SecurityGroups.Save(d, "sg-server", fsm.SecurityGroup{ID: "sg-server", Account: account, VPC: nettest.VPC(1), Name: "server", Ruled: true})
		fsm.SecurityGroupRules.Save(d, "sgr-1", fsm.SecurityGroupRule{ID: "sgr-1", Account: account, Group: "sg-server", Protocol: "tcp", From: 7, To: 7, PrefixList: list.ID})
		n, _ := fsm.Interfaces.Read(d, server.Interface())
		n.Groups = []fsm.SecurityGroupID{"sg-server"}
		fsm.Interfaces.Save(d, n.ID, n)
	})
	n := alone(t, w)
	a, b := ready(t, n, low), ready(t, n, high)
	ready(t, n, server)
	for _, x := range []struct {
		name      string
		cidrs     []string
		low, high bool
	}{
		{"no entry", nil, false, false},
		{"one address", []string{"172.31.0.5/32"}, true, false},
		{"two ranges side by side", []string{"172.31.0.0/20", "172.31.16.0/20"}, true, true},
		{"a range within another", []string{"172.31.0.0/16", "172.31.16.0/20"}, true, true},
		{"the address behind a range", []string{"172.31.0.0/30", "172.31.0.4/32", "172.31.16.8/31"}, false, true},
		{"everything", []string{"0.0.0.0/0"}, true, true},
		{"the last range", []string{"128.0.0.0/1"}, true, true},
		{"IPv6 alone", []string{"2001:db8::/32"}, false, false},
	} {
		list.Version++
		list.Entries = nil
		for _, cidr := range x.cidrs {
			list.Entries = append(list.Entries, fsm.PrefixListEntry{CIDR: cidr})
		}
		w.Decide(func(d *fsm.Draft) { fsm.PrefixLists.Save(d, list.ID, list) })
		for _, try := range []struct {
			from *guest
			want bool
		}{{a, x.low}, {b, x.high}} {
			eventually(t, func() error {
				if _, err := try.from.once("tcp4", server.Address); (err == nil) != try.want {
					return fmt.Errorf("%s: %s reaches the server: %t (%w)", x.name, try.from.Address, err == nil, err)
				}
				return nil
			})
		}
	}
	settled(t, n)
}
