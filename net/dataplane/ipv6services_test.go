//go:build system

package dataplane

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/net/nettest"
)

// readsMetadata changes whether the metadata options of a guest enable IPv6.
func readsMetadata(w *nettest.World, g nettest.Guest, on bool) {
	w.Decide(func(d *fsm.Draft) {
		i, _ := fsm.Instances.Read(d, g.ID())
		i.Metadata.Six = on
		fsm.Instances.Save(d, i.ID, i)
	})
}

// resolveSix returns the IPv6 addresses of a name as the VPC's name server tells them by IPv6.
func (g *guest) resolveSix(name string) (out []string, err error) {
	resolver := net.Resolver{PreferGo: true, Dial: func(_ context.Context, network, _ string) (net.Conn, error) {
		return g.dial(network, "[fd00:ec2::253]:53", deadline)
	}}
	list, err := resolver.LookupNetIP(g.t.Context(), "ip6", name)
	for _, a := range list {
		out = append(out, a.String())
	}
	slices.Sort(out)
	return out, err
}

func TestTheMetadataServiceAnswersByIPv6WhereItIsEnabled(t *testing.T) {
	t.Parallel()
	const url, token = "http://[fd00:ec2::254]/latest/", "X-aws-ec2-metadata-token"
	w := nettest.New(t, "n1")
	w.Account(1)
	enabled := func(i *fsm.Instance) { i.Metadata = fsm.MetadataOptions{TokensRequired: true, HopLimit: 2, Six: true} }
	a := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1, Change: enabled}
	b := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.6", Number: 2}
	w.Launch(a, b)
	w.Six(1)
	w.Assign(a, b)
	n := alone(t, w)
	x, y := readySix(t, n, a), readySix(t, n, b)
	status, key := x.get("PUT", url+"api/token", token+"-ttl-seconds", "60")
	if status != 200 {
		t.Fatalf("a token: %d", status)
	}
	if status, id := x.get("GET", url+"meta-data/instance-id", token, key); status != 200 || id != string(a.ID()) {
		t.Errorf("%d %s", status, id)
	}
	connects := func() error {
		conn, err := y.dial("tcp6", "[fd00:ec2::254]:80", time.Second)
		if err == nil {
			conn.Close()
		}
		return err
	}
	if connects() == nil {
		t.Error("a guest is connected whose options do not enable IPv6")
	}
	readsMetadata(w, b, true)
	eventually(t, connects)
	if status, id := y.get("GET", url+"meta-data/instance-id"); status != 200 || id != string(b.ID()) {
		t.Errorf("%d %s", status, id)
	}
	readsMetadata(w, b, false)
	eventually(t, func() error {
		if connects() == nil {
			return fmt.Errorf("a guest is connected after its options were changed")
		}
		return nil
	})
	settled(t, n)
}

func TestGuestsReachTheAPIAndItsEndpointsByIPv6(t *testing.T) {
	t.Parallel()
	const at = "fd00:0:1::77"
	w := nettest.New(t, "n1")
	account := w.Account(1)
	a := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	b := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.6", Number: 2}
	w.Launch(a, b)
	w.Six(1)
	w.Assign(a, b)
	e := fsm.Endpoint{ID: "vpce-1", Account: account, VPC: nettest.VPC(1), Service: "ec2", Names: true, Groups: []fsm.SecurityGroupID{"sg-api"}, Versions: fsm.DualStack}
	w.Decide(func(d *fsm.Draft) {
		fsm.SecurityGroups.Save(d, "sg-api", fsm.SecurityGroup{ID: "sg-api", Account: account, VPC: e.VPC, Name: "api", Ruled: true})
		fsm.SecurityGroupRules.Save(d, "sgr-1", fsm.SecurityGroupRule{ID: "sgr-1", Account: account, Group: "sg-api", Protocol: "tcp", From: 80, To: 80, CIDR: a.Six() + "/128"})
		fsm.Endpoints.Save(d, e.ID, e)
		fsm.Interfaces.Save(d, "eni-api", fsm.Interface{
			ID: "eni-api", Account: account, VPC: e.VPC, Subnet: nettest.Subnet(1, 0), Address: "172.31.0.77", Six: []string{at}, MAC: "02:00:00:00:77:77", Groups: e.Groups,
			Manager: string(e.ID),
		})
	})
	n := alone(t, w)
	x, y := readySix(t, n, a), readySix(t, n, b)
	for _, url := range []string{"http://[fd00:ec2::252]", "http://[fd00:ec2::252]:443", "http://[" + at + "]"} {
		if status, body := x.get("GET", url); status != 200 || body != string(e.VPC)+" "+a.Six() {
			t.Errorf("%s: %d %s", url, status, body)
		}
	}
	if status, _ := y.get("GET", "http://[fd00:ec2::252]"); status != 200 {
		t.Errorf("the other guest: %d", status)
	}
	if conn, err := y.dial("tcp6", "["+at+"]:80", time.Second); err == nil {
		conn.Close()
		t.Error("the endpoint's security group does not let the other guest in, and it is connected")
	}
	resolves := func(name, want string) {
		t.Helper()
		eventually(t, func() error {
			got, err := x.resolveSix(name)
			if strings.Join(got, " ") != want {
				return fmt.Errorf("%s is %v, %w; want %q", name, got, err, want)
			}
			return nil
		})
	}
	resolves("aws.internal.", "fd00:ec2::252")
	resolves("ec2.aws.internal.", at)
	resolves("s3.aws.internal.", "fd00:ec2::252")
	w.Decide(func(d *fsm.Draft) {
		e.Records = fsm.OnlyFour
		fsm.Endpoints.Save(d, e.ID, e)
	})
	resolves("ec2.aws.internal.", "")
	name := string(b.ID()) + "." + nettest.Region + ".compute.internal."
	resolves(name, b.Six())
	w.Decide(func(d *fsm.Draft) {
		i, _ := fsm.Instances.Read(d, b.ID())
		i.NameAAAA = new(bool)
		fsm.Instances.Save(d, i.ID, i)
	})
	resolves(name, "")
	settled(t, n)
}
