package dhcp6_test

import (
	"bytes"
	"testing"

	"github.com/insomniacslk/dhcp/dhcpv6"

	"hive/net/dhcp6"
)

func FuzzAnswer(f *testing.F) {
	solicit, err := dhcpv6.NewSolicit([]byte{2, 0, 0, 0, 0, 1})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(solicit.ToBytes(), "a.example b.example")
	f.Fuzz(func(t *testing.T, packet []byte, domain string) {
		p := port()
		p.Domain = domain
		if message, err := dhcp6.Advertisement(p); err == nil && len(message)%8 != 0 {
			t.Errorf("an advertisement has %d bytes", len(message))
		}
		req, err := dhcpv6.MessageFromBytes(packet)
		if err != nil {
			return
		}
		if resp := dhcp6.Answer(req, p, duid(t, "")); resp != nil && !bytes.Equal(resp.ToBytes()[1:4], packet[1:4]) {
			t.Errorf("the answer has another transaction id: %v", resp)
		}
	})
}
