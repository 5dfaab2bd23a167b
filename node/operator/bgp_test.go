package operator_test

import (
	"strings"
	"testing"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/operator/operatortest"
)

func TestRoutersThatNodesAnnounceAddressesTo(t *testing.T) {
	r := operatortest.New(t)
	made, err := r.AddBGPPeer(t.Context(), admin.BGPPeer{Address: "192.0.2.1", ASN: 65001, Password: "secret"})
	if err != nil || made.OwnASN != 64512 || !made.Signed || made.Password != "" {
		t.Errorf("%+v, %v", made, err)
	}
	for _, x := range []struct {
		in   admin.BGPPeer
		want string
	}{
		{admin.BGPPeer{Address: "192.0.2.1", ASN: 65001}, "peer 192.0.2.1 already exists"}, {admin.BGPPeer{Address: "router", ASN: 65001}, "invalid router address"},
		{admin.BGPPeer{Address: "fe80::1", ASN: 65001}, "invalid router address"}, {admin.BGPPeer{Address: "192.0.2.2"}, "router ASN is required"},
		{admin.BGPPeer{Address: "192.0.2.2", ASN: 65001, OwnASN: 23456}, "invalid local ASN"}, {admin.BGPPeer{Address: "192.0.2.2", ASN: 65001, Zone: "nowhere"}, "has no nodes"},
		{admin.BGPPeer{Address: "192.0.2.2", ASN: 65001, Password: strings.Repeat("x", 81)}, "longer than 80 bytes"},
	} {
		if _, err := r.AddBGPPeer(t.Context(), x.in); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%+v: %v", x.in, err)
		}
	}
	if all, err := r.BGPPeers(t.Context()); err != nil || len(all) != 1 || all[0].Address != "192.0.2.1" || all[0].Password != "" {
		t.Errorf("%+v, %v", all, err)
	}
	if err := r.Control.View(func(v *fsm.View) error {
		if x, _ := fsm.BGPPeers.Get(v, "192.0.2.1"); len(x.Password) == 0 || strings.Contains(string(x.Password), "secret") {
			t.Errorf("the record has the password %q", x.Password)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if err := r.RemoveBGPPeer(t.Context(), "192.0.2.1"); err != nil {
		t.Error(err)
	}
	if err := r.RemoveBGPPeer(t.Context(), "192.0.2.1"); err == nil || !strings.Contains(err.Error(), "not found") {
		t.Errorf("again: %v", err)
	}
}
