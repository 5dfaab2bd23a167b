package gossip

import (
	"net/netip"
	"slices"
	"testing"
)

func TestAHostsFurtherAddressesSurviveTheEncoding(t *testing.T) {
	want := []netip.Addr{netip.MustParseAddr("192.168.1.7"), netip.MustParseAddr("10.20.0.7")}
	raw, err := Meta{OnLANs: want}.encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := decodeMeta(raw); err != nil || !slices.Equal(got.OnLANs, want) {
		t.Error(got.OnLANs, err)
	}
}
