//go:build system

package dataplane

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"hive/fsm"
	"hive/net/nettest"
)

func TestFlowLogsCountWhatPassesAndWhatIsRejected(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1")
	account := w.Account(1)
	client := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	server := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.16.6", Number: 2}
	w.Launch(client, server)
	permit(w, 1) // TCP to port 7
	n := alone(t, w)
	a, b := ready(t, n, client), ready(t, n, server)
	says(t, a, server.Address, client.Address+" hello at "+server.Address)
	if out, err := n.in(nettest.VPC(1), "nft list tables"); err != nil || out != "table arp hive\ntable inet hive\n" {
		t.Errorf("without a log: %s, %v", out, err)
	}
	watch := func(id fsm.FlowLogID, resource string) {
		w.Decide(func(d *fsm.Draft) {
			fsm.FlowLogs.Save(d, id, fsm.FlowLog{ID: id, Account: account, Resource: resource, Traffic: "ALL", Seconds: 60})
		})
	}
	watch("fl-1", string(nettest.Subnet(1, 1))) // the server's
	total := map[string]uint64{}
	// counted adds what was counted since the last call to total, and tells whether there is any of a kind.
	counted := func(kind string) error {
		sample, err := n.Flows()
		for f, x := range sample.Flows {
			port := f.TargetPort
			if !f.Outgoing && f.Source.String() != client.Address || f.Outgoing && f.Destination.String() != client.Address {
				t.Errorf("a flow of another: %+v", f)
			}
			if f.Outgoing {
				port = f.SourcePort
			}
			total[fmt.Sprintf("%s %d %d out=%t rejected=%t", f.Interface, f.Protocol, port, f.Outgoing, f.Rejected)] += x.Packets
		}
		if err == nil && total[kind] == 0 {
			err = fmt.Errorf("no %q in %v", kind, total)
		}
		return err
	}
	const passed, answers, rejected = "eni-00000000000000002 6 7 out=false rejected=false", "eni-00000000000000002 6 7 out=true rejected=false", "eni-00000000000000002 17 7 out=false rejected=true"
	eventually(t, func() error {
		_, err := a.once("tcp4", server.Address)
		if err != nil {
			return err
		}
		return counted(passed)
	})
	if total[answers] == 0 {
		t.Errorf("no answers in %v", total)
	}
	if got, err := a.once("udp4", server.Address); err == nil {
		t.Fatalf("the security group lets UDP pass: %q", got)
	}
	must(t, counted(rejected))
	if total[rejected] != 1 || len(total) != 3 {
		t.Errorf("counted %v", total)
	}
	before := total[passed]
	must(t, counted(passed))
	if total[passed] != before {
		t.Errorf("packets were counted twice: %v", total)
	}

	// A change of what is watched loses nothing, and neither does one of the rules.
	if _, err := a.once("tcp4", server.Address); err != nil {
		t.Fatal(err)
	}
	watch("fl-2", string(client.Interface()))
	eventually(t, func() error {
		sample, err := n.Flows()
		for f, x := range sample.Flows {
			if f.Interface == server.Interface() && !f.Outgoing && f.Protocol == unix.IPPROTO_TCP {
				total[passed] += x.Packets
			}
		}
		if err == nil && (len(sample.Interfaces) != 2 || total[passed] == before) {
			err = fmt.Errorf("%d interfaces, %d packets", len(sample.Interfaces), total[passed]-before)
		}
		return err
	})
	w.Decide(func(d *fsm.Draft) {
		fsm.FlowLogs.Remove(d, "fl-1")
		fsm.FlowLogs.Remove(d, "fl-2")
	})
	eventually(t, func() error {
		out, err := n.in(nettest.VPC(1), "nft list tables")
		if err == nil && out != "table arp hive\ntable inet hive\n" {
			err = fmt.Errorf("after the last log: %s", out)
		}
		return err
	})
	b.unplug()
}

func TestFlowLogsCountIPv6(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1")
	account := w.Account(1)
	client := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	server := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.16.6", Number: 2}
	w.Launch(client, server)
	w.Decide(func(d *fsm.Draft) {
		fsm.FlowLogs.Save(d, "fl-1", fsm.FlowLog{ID: "fl-1", Account: account, Resource: string(server.Interface()), Traffic: "ALL", Seconds: 60})
	})
	n := alone(t, w)
	a, b := ready(t, n, client), ready(t, n, server)
	a.reaches(b)
	w.Six(1) // while the log is there
	w.Assign(client, server)
	for _, g := range []*guest{a, b} {
		eventually(t, func() error { // the node may know of the VPC's range before it knows of the addresses
			if len(g.leaseSix().Options.OneIANA().Options.Addresses()) == 0 {
				return errors.New("DHCPv6 has no address for the guest")
			}
			return nil
		})
		g.configureSix()
		g.Address = g.Six()
	}
	b.serveEchoBy("6")
	seen := map[Flow]uint64{}
	eventually(t, func() error {
		if _, err := a.once("tcp6", b.Address); err != nil {
			return err
		}
		sample, err := n.Flows()
		for f, x := range sample.Flows {
			if f.SourcePort, f.TargetPort = min(f.SourcePort, 8), min(f.TargetPort, 8); !f.Outgoing { // 8 stands for the client's
				seen[f] += x.Packets
			}
		}
		want := Flow{
			Interface: server.Interface(), Source: netip.MustParseAddr(a.Address), Destination: netip.MustParseAddr(b.Address), SourcePort: 8, TargetPort: 7, Protocol: unix.IPPROTO_TCP,
		}
		if err == nil && seen[want] == 0 {
			err = fmt.Errorf("no %+v in %v", want, seen)
		}
		return err
	})
}
