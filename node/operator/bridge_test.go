package operator_test

import (
	"reflect"
	"strings"
	"testing"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/operator/operatortest"
)

func TestBridgedSubnets(t *testing.T) {
	r, ctx := operatortest.New(t), t.Context()
	check := func(err error, want string) {
		t.Helper()
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	var cmd fsm.Command
	check(r.Control.View(func(v *fsm.View) error {
		d, account := fsm.NewDraft(v), fsm.AccountID(operatortest.First)
		for i, cidr := range []string{"198.18.0.0/24", "198.18.0.0/24"} {
			vpc, id := fsm.VPCID("vpc-"+"12"[i:i+1]), fsm.SubnetID("subnet-"+"12"[i:i+1])
			fsm.VPCs.Save(d, vpc, fsm.VPC{ID: vpc, Account: account, CIDR: cidr, VNI: uint32(i + 1)})
			fsm.Subnets.Save(d, id, fsm.Subnet{ID: id, Account: account, VPC: vpc, CIDR: cidr})
		}
		fsm.Instances.Save(d, "i-1", fsm.Instance{ID: "i-1", Account: account, Node: "n-a", State: fsm.InstanceRunning})
		fsm.Interfaces.Save(d, "eni-1", fsm.Interface{
			ID: "eni-1", Account: account, VPC: "vpc-2", Subnet: "subnet-2", Address: "198.18.0.50", Instance: "i-1",
		})
		cmd = d.Command()
		return nil
	}), "")
	check(r.Control.Propose(ctx, cmd), "")
	_, err := r.AddAddressPool(ctx, admin.AddressPool{Range: "198.18.0.200-210"})
	check(err, "")
	good := admin.Bridge{Subnet: "subnet-1", Interface: "eth0", VLAN: 20, Range: "198.18.0.100-150", Gateway: "198.18.0.1"}
	made, err := r.SetBridge(ctx, good)
	check(err, "")
	for want, change := range map[string]func(*admin.Bridge){
		"":                               func(*admin.Bridge) {},
		"not found":                      func(b *admin.Bridge) { b.Subnet = "subnet-9" },
		"invalid interface":              func(b *admin.Bridge) { b.Interface = "../all" },
		"invalid VLAN":                   func(b *admin.Bridge) { b.VLAN = 4095 },
		"expected a range":               func(b *admin.Bridge) { b.Range = "" },
		"within 198.18.0.4-198.18.0.254": func(b *admin.Bridge) { b.Range = "198.18.0.240/28" },
		"invalid gateway":                func(b *admin.Bridge) { b.Gateway = "198.18.1.1" },
		"contains the gateway":           func(b *admin.Bridge) { b.Gateway = "198.18.0.150" },
		"overlaps with the pool":         func(b *admin.Bridge) { b.Range = "198.18.0.100-200" },
		"bridged subnet subnet-1":        func(b *admin.Bridge) { b.Subnet = "subnet-2" },
		"eni-1 has the address":          func(b *admin.Bridge) { b.Subnet, b.Range = "subnet-2", "198.18.0.60-70" },
		"stop the instance":              func(b *admin.Bridge) { b.Subnet, b.Range = "subnet-2", "198.18.0.50-70" },
	} {
		in := good
		change(&in)
		_, err := r.SetBridge(ctx, in)
		check(err, want)
	}
	_, err = r.AddAddressPool(ctx, admin.AddressPool{Range: "198.18.0.150-160"})
	check(err, "bridged subnet subnet-1")
	if all, err := r.Bridges(ctx); err != nil || !reflect.DeepEqual(all, []admin.Bridge{made}) || made.VLAN != 20 {
		t.Errorf("%+v, %v", all, err)
	}
	check(r.RemoveBridge(ctx, "subnet-1"), "")
	check(r.RemoveBridge(ctx, "subnet-1"), "not a bridged subnet")
}
