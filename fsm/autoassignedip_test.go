package fsm_test

import (
	"testing"

	"hive/fsm"
)

func TestAnInstanceHasALentAddressWhileItRuns(t *testing.T) {
	s := newEC2State(t)
	s.view(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		fsm.AddressPools.Save(d, "192.0.2.1-192.0.2.2", fsm.AddressPool{Range: "192.0.2.1-192.0.2.2"})
		s.must(d.Command())
	})
	lent := func(public string, n string) []fsm.Address {
		return []fsm.Address{fsm.LendAddress(public, fsm.Interface{ID: fsm.InterfaceID("eni-" + n), Account: ec2Account, Address: "172.31.0." + n})}
	}
	has := func(public string, want bool) {
		t.Helper()
		s.view(func(v *fsm.View) {
			if fsm.Addresses.Has(v, public) != want {
				t.Errorf("%s is lent: %t", public, !want)
			}
			if n := fsm.UsedOf(v, ec2Account, fsm.QuotaAddresses); n != 0 {
				t.Errorf("%d addresses count against the quota", n)
			}
		})
	}
	first := launch("4", "172.31.0.4")
	first.Lent = lent("198.51.100.1", "4")
	s.refused(first, fsm.ErrConflict) // no pool has it
	first.Lent = lent("192.0.2.1", "4")
	s.must(first)
	has("192.0.2.1", true)
	second := launch("5", "172.31.0.5")
	second.Lent = lent("192.0.2.1", "5")
	s.refused(second, fsm.ErrConflict)

	s.must(&fsm.ObserveInstance{ID: "i-4", Boot: 1, State: fsm.InstanceRunning})
	s.must(&fsm.RecoverInstance{ID: "i-4", Boot: 1})
	has("192.0.2.1", true) // its owner has not stopped it
	s.must(&fsm.StopInstance{ID: "i-4", Account: ec2Account})
	has("192.0.2.1", true)
	s.must(&fsm.ObserveInstance{ID: "i-4", Boot: 2, State: fsm.InstanceStopped})
	has("192.0.2.1", false)
	start := &fsm.StartInstance{ID: "i-4", Account: ec2Account, Rev: s.instance("i-4").Rev, Node: "n-a", Capacity: ec2Capacity, Lent: lent("192.0.2.2", "4")}
	s.must(start)
	has("192.0.2.2", true)
	s.must(&fsm.TerminateInstance{ID: "i-4", Account: ec2Account})
	s.must(&fsm.ObserveInstance{ID: "i-4", Boot: 3, State: fsm.InstanceTerminated})
	has("192.0.2.2", false)
}

func TestPublicNamesAreAsInAWS(t *testing.T) {
	for region, want := range map[string]string{
		"us-east-1": "ec2-192-0-2-1.compute-1.amazonaws.com", "eu-west-3": "ec2-192-0-2-1.eu-west-3.compute.amazonaws.com",
	} {
		if got := fsm.PublicName(region, "192.0.2.1"); got != want {
			t.Errorf("%s: %s", region, got)
		}
	}
}
