//go:build system

package dataplane

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

// ingress gives the VPC's internet gateway a route table that leads what comes in for a range to a guest.
func ingress(w *nettest.World, to string, box nettest.Guest) {
	w.Decide(func(d *fsm.Draft) {
		fsm.RouteTables.Save(d, "rtb-gateway", fsm.RouteTable{
			ID: "rtb-gateway", Account: "000000000001", VPC: nettest.VPC(1), Routes: []fsm.Route{{To: to, Target: string(box.Interface())}},
			Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-gateway", Gateway: fsm.InternetGatewayID(fmt.Sprintf("igw-%017x", 1))}},
		})
	})
}

// inspects turns on whether a guest passes packets of others on.
func (g *guest) inspects(on bool) {
	g.t.Helper()
	value := map[bool]string{true: "1", false: "0"}[on]
	g.do("sysctl -qw net.ipv4.ip_forward="+value, "sysctl -qw net.ipv4.conf.all.rp_filter=0", "sysctl -qw net.ipv4.conf.eth0.rp_filter=0", "sysctl -qw net.ipv4.conf.all.send_redirects=0",
		"sysctl -qw net.ipv4.conf.eth0.send_redirects=0")
}

func TestWhatComesInPassesTheInterfaceOfTheGatewaysRouteTable(t *testing.T) {
	t.Parallel()
	const public = "203.0.113.50"
	w := nettest.New(t, "n1", "n2", "n3")
	account := w.Account(1)
	w.Online(1)
	server := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	near := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.16.6", Number: 2}
	far := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.16.7", Number: 3}
	w.Launch(server, near, far)
	expose(w, public, &server)
	permit(w, 1)
	w.Decide(func(d *fsm.Draft) { // a box that sees answers alone has to let them in
		fsm.SecurityGroupRules.Save(d, "sgr-all", fsm.SecurityGroupRule{ID: "sgr-all", Account: account, Group: nettest.SecurityGroup(1), Protocol: "-1", From: -1, To: -1, CIDR: "0.0.0.0/0"})
	})
	nodes, internet, _ := lan(t, w, 3)
	s := ready(t, nodes[0], server)
	boxes := map[string]*guest{"on its node": ready(t, nodes[0], near), "on another node": ready(t, nodes[1], far)}
	reached := func(when string, want bool) {
		t.Helper()
		eventually(t, func() error {
			got, err := internet.once("tcp4", public)
			if (err == nil) != want || want && got != "203.0.113.2 hello at "+server.Address {
				return fmt.Errorf("%s: %q, %w", when, got, err)
			}
			return nil
		})
	}
	reached("without a route table of the gateway", true)
	igw := fsm.Route{To: "0.0.0.0/0", Target: fmt.Sprintf("igw-%017x", 1)}
	for where, box := range boxes {
		for _, back := range []fsm.Route{{To: "0.0.0.0/0", Target: string(box.Interface())}, igw} {
			when := fmt.Sprintf("%s, answers by %s", where, back.Target)
			anySource(w, box.Guest, true)
			box.inspects(true)
			w.Decide(func(d *fsm.Draft) {
				fsm.RouteTables.Save(d, "rtb-inspected", fsm.RouteTable{
					ID: "rtb-inspected", Account: account, VPC: nettest.VPC(1), Routes: []fsm.Route{back},
					Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-inspected", Subnet: nettest.Subnet(1, 0)}},
				})
			})
			ingress(w, "172.31.0.0/20", box.Guest)
			eventually(t, func() error { // packets pass the box, so it can stop them
				box.inspects(false)
				_, err := internet.once("tcp4", public)
				box.inspects(true)
				if err == nil {
					return fmt.Errorf("%s: the server is reached without the box", when)
				}
				_, err = internet.once("tcp4", public)
				return err
			})
			reached(when, true)
			says(t, s, "203.0.113.2", public+" hello at 203.0.113.2")
			refused := func() error {
				conn, err := internet.dial("udp4", public+":9", time.Second)
				if err != nil {
					return err
				}
				defer conn.Close()
				if _, err := conn.Write([]byte("x")); err != nil {
					return err
				}
				if err := conn.SetReadDeadline(time.Now().Add(time.Second)); err != nil {
					return err
				}
				_, err = conn.Read(make([]byte, 1))
				return err
			}
			eventually(t, func() error { // the error is about a packet that the client knows
				if err := refused(); !errors.Is(err, syscall.ECONNREFUSED) {
					return fmt.Errorf("%s: a closed port: %w", when, err)
				}
				return nil
			})
			var trace fsm.Trace
			must(t, w.View(func(v *fsm.View) (err error) {
				trace, err = vpc.Trace(v, fsm.TraceQuestion{From: "internet", To: public, Protocol: "tcp", Port: 7}, vpc.Ground{Underlay: nodes[0].cfg.Underlay()})
				return err
			}))
			if last := trace.Steps[len(trace.Steps)-1]; !trace.Passes || last.ID != string(box.Interface()) || !strings.Contains(last.Text, "forwarding depends on") {
				t.Errorf("%s: the trace is %+v", when, trace)
			}
			anySource(w, box.Guest, false)
			reached(when+", to a box whose check is enabled", false)
		}
	}
	w.Decide(func(d *fsm.Draft) {
		fsm.RouteTables.Remove(d, "rtb-gateway")
		fsm.RouteTables.Remove(d, "rtb-inspected")
	})
	reached("after the route table of the gateway", true)
	for _, n := range nodes {
		must(t, n.reconcile(true))
		settled(t, n)
	}
}

func TestWhatComesInByPublicIPv6PassesTheInterfaceToo(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1", "n2")
	account := w.Account(1)
	w.PublicSix(1)
	w.Online(1)
	igw := fsm.Route{To: "::/0", Target: fmt.Sprintf("igw-%017x", 1)}
	w.SixRoute(1, igw.To, igw.Target)
	server := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	far := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.16.7", Number: 2}
	w.Launch(server, far)
	w.AssignPublic(server, far)
	permitSix(w, 1)
	w.Decide(func(d *fsm.Draft) {
		fsm.SecurityGroupRules.Save(d, "sgr-all", fsm.SecurityGroupRule{ID: "sgr-all", Account: account, Group: nettest.SecurityGroup(1), Protocol: "-1", From: -1, To: -1, CIDR: "::/0"})
	})
	nodes, internet, _ := lan(t, w, 2)
	world, _ := sixLAN(t, nodes, internet)
	s, box := readyPublic(t, nodes[0], server), readyPublic(t, nodes[1], far)
	passes := func(on bool) {
		box.do("sysctl -qw net.ipv6.conf.eth0.accept_ra=2", "sysctl -qw net.ipv6.conf.all.forwarding="+map[bool]string{true: "1", false: "0"}[on])
	}
	reached := func(when string, want bool) {
		t.Helper()
		eventually(t, func() error {
			got, err := world.once("tcp6", s.Address)
			if (err == nil) != want || want && !strings.HasPrefix(got, internetSix+" hello") {
				return fmt.Errorf("%s: %q, %w", when, got, err)
			}
			return nil
		})
	}
	reached("without a route table of the gateway", true)
	anySource(w, far, true)
	for _, back := range []fsm.Route{{To: "::/0", Target: string(far.Interface())}, igw} {
		when := "answers by " + back.Target
		w.Decide(func(d *fsm.Draft) {
			fsm.RouteTables.Save(d, "rtb-inspected", fsm.RouteTable{
				ID: "rtb-inspected", Account: account, VPC: nettest.VPC(1), Routes: []fsm.Route{back},
				Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-inspected", Subnet: nettest.Subnet(1, 0)}},
			})
		})
		ingress(w, "2001:db8:a:100::/64", far)
		passes(false)
		reached(when+", and the box passes nothing on", false)
		passes(true)
		reached(when, true)
		eventually(t, func() error {
			got, err := s.once("tcp6", internetSix)
			if err == nil && !strings.HasPrefix(got, s.Address+" hello") {
				err = fmt.Errorf("%q", got)
			}
			return err
		})
		var trace fsm.Trace
		must(t, w.View(func(v *fsm.View) (err error) {
			trace, err = vpc.Trace(v, fsm.TraceQuestion{From: "internet", To: s.Address, Protocol: "tcp", Port: 7}, vpc.Ground{Underlay: nodes[0].cfg.Underlay()})
			return err
		}))
		if last := trace.Steps[len(trace.Steps)-1]; !trace.Passes || last.ID != string(far.Interface()) {
			t.Errorf("%s: the trace is %+v", when, trace)
		}
	}
	for _, n := range nodes {
		must(t, n.reconcile(true))
		settled(t, n)
	}
}
