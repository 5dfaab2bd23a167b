package dns

import (
	"strings"
	"testing"

	"github.com/miekg/dns"

	"hive/net/vpc"
)

func TestEscapesInValuesAreOctal(t *testing.T) {
	msg := dns.Msg{Answer: values("a.", vpc.HostedRecord{Type: "TXT", Values: []string{`"\052 \303\251 \\052 \""`}})}
	if wire, err := msg.Pack(); err != nil || !strings.HasSuffix(string(wire), `* é \052 "`) {
		t.Errorf("%q, %v", wire, err)
	}
}
