package operator_test

import (
	"strings"
	"testing"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/operator/operatortest"
)

func TestPoolsOfAddresses(t *testing.T) {
	r := operatortest.New(t)
	made, err := r.AddAddressPool(t.Context(), admin.AddressPool{Range: "192.168.1.200-220", Elastic: true})
	if err != nil || made.Range != "192.168.1.200-192.168.1.220" || made.Size != 21 || !made.Elastic {
		t.Errorf("%+v, %v", made, err)
	}
	for _, x := range []struct{ pool, zone, want string }{
		{"192.168.1.220-230", "", "overlaps with the pool 192.168.1.200-192.168.1.220"}, {"192.168.0.0/16", "", "overlaps"},
		{"here", "", "expected a range such as"}, {"192.0.2.1", "nowhere", "has no nodes"},
	} {
		if _, err := r.AddAddressPool(t.Context(), admin.AddressPool{Range: x.pool, Zone: x.zone}); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%s: %v", x.pool, err)
		}
	}
	if all, err := r.AddressPools(t.Context()); err != nil || len(all) != 1 || all[0] != made {
		t.Errorf("%+v, %v", all, err)
	}
	if err := r.RemoveAddressPool(t.Context(), "192.168.1.200-220"); err != nil {
		t.Error(err)
	}
	if err := r.RemoveAddressPool(t.Context(), "192.168.1.200-220"); err == nil || !strings.Contains(err.Error(), "not found") {
		t.Errorf("again: %v", err)
	}
}

func TestPoolsForANodeOrAnInterface(t *testing.T) {
	r := operatortest.New(t)
	self := r.Self.About().Node
	for _, x := range []struct {
		pool admin.AddressPool
		want string
	}{
		{admin.AddressPool{Range: "192.0.2.1", Node: "nobody"}, "n-nobody is not a member"},
		{admin.AddressPool{Range: "2001:db8:2::/48", Node: self}, "without --node"},
		{admin.AddressPool{Range: "192.0.2.1", Node: self, Interface: "missing0"}, "has no interface missing0"},
	} {
		if _, err := r.AddAddressPool(t.Context(), x.pool); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%+v: %v", x.pool, err)
		}
	}
	made, err := r.AddAddressPool(t.Context(), admin.AddressPool{Range: "192.0.2.1", Node: fsm.NodeID(strings.TrimPrefix(string(self), "n-")), Interface: "lo"})
	if err != nil || made.Node != self || made.Interface != "lo" {
		t.Errorf("%+v, %v", made, err)
	}
	if _, err := r.AddAddressPool(t.Context(), admin.AddressPool{Range: "198.51.100.7", Interface: "eth9"}); err != nil { // other nodes may have it
		t.Error(err)
	}
	if all, err := r.AddressPools(t.Context()); err != nil || len(all) != 2 || all[0] != made || all[1].Interface != "eth9" {
		t.Errorf("%+v, %v", all, err)
	}
}

func TestPoolsOfIPv6Addresses(t *testing.T) {
	r := operatortest.New(t)
	made, err := r.AddAddressPool(t.Context(), admin.AddressPool{Range: "2001:db8:1::/48"})
	if err != nil || made.Range != "2001:db8:1::/48" || made.Size != 256 || made.VPCBits != 56 {
		t.Errorf("%+v, %v", made, err)
	}
	for _, x := range []struct {
		pool admin.AddressPool
		want string
	}{
		{admin.AddressPool{Range: "2001:db8:1:100::/56"}, "overlaps with the pool 2001:db8:1::/48"}, {admin.AddressPool{Range: "fd00::/48"}, "such as 2001:db8:1::/48"},
		{admin.AddressPool{Range: "2001:db8:2::/48", Elastic: true}, "without --elastic-only"}, {admin.AddressPool{Range: "2001:db8:2::/48", Zone: "nowhere"}, "has no nodes"},
		{admin.AddressPool{Range: "127.0.0.0/28"}, "contains a node's address"},
	} {
		if _, err := r.AddAddressPool(t.Context(), x.pool); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%+v: %v", x.pool, err)
		}
	}
	use := func(six ...fsm.VPCBlock) {
		t.Helper()
		var cmd fsm.Command
		if err := r.Control.View(func(v *fsm.View) error {
			d := fsm.NewDraft(v)
			fsm.VPCs.Save(d, "vpc-1", fsm.VPC{ID: "vpc-1", Account: operatortest.First, CIDR: "10.0.0.0/16", VNI: 1, Six: six})
			cmd = d.Command()
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		if err := r.Control.Propose(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	use(fsm.VPCBlock{ID: "a", CIDR: "2001:db8:1:700::/56"})
	if all, err := r.AddressPools(t.Context()); err != nil || len(all) != 1 || all[0].Used != 1 {
		t.Errorf("%+v, %v", all, err)
	}
	if err := r.RemoveAddressPool(t.Context(), made.Range); err == nil || !strings.Contains(err.Error(), "such as 2001:db8:1:700::/56 of vpc-1") {
		t.Errorf("while a VPC has a part: %v", err)
	}
	use()
	if err := r.RemoveAddressPool(t.Context(), made.Range); err != nil {
		t.Error(err)
	}
}
