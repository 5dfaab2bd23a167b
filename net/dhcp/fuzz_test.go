package dhcp_test

import (
	"testing"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"hive/net/dhcp"
)

func FuzzAnswer(f *testing.F) {
	discover, err := dhcpv4.NewDiscovery(mac)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(discover.ToBytes(), "a.example b.example")
	f.Fuzz(func(t *testing.T, packet []byte, domain string) {
		req, err := dhcpv4.FromBytes(packet)
		if err != nil {
			return
		}
		l := lease()
		l.Domain = domain
		if resp, err := dhcp.Answer(req, l); err == nil && resp != nil {
			got, err := dhcpv4.FromBytes(resp.ToBytes())
			if err != nil || !got.YourIPAddr.IsUnspecified() && !got.YourIPAddr.Equal(l.Address.AsSlice()) {
				t.Errorf("%v, %v", got, err)
			}
		}
	})
}
