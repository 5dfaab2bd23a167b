package operator_test

import (
	"strings"
	"testing"

	"hive/fsm"
	"hive/node/operator/operatortest"
)

func TestATraceAsksForAPort(t *testing.T) {
	r := operatortest.New(t)
	for text, want := range map[string]fsm.TraceQuestion{
		"443": {Protocol: "tcp", Port: 443}, "53/udp": {Protocol: "udp", Port: 53}, "80/tcp": {Protocol: "tcp", Port: 80}, "icmp": {Protocol: "icmp"},
	} {
		want.From, want.To = "i-1", "internet"
		got, err := r.TraceNetwork(t.Context(), want.From, want.To, text)
		if err != nil || got.Protocol != want.Protocol || got.Port != want.Port || got.From.Address != want.From || got.To.Address != want.To {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "0", "65536", "80/sctp", "http", "icmp/8"} {
		if _, err := r.TraceNetwork(t.Context(), "i-1", "internet", text); err == nil || !strings.Contains(err.Error(), "expected a value such as 443") {
			t.Errorf("%q: %v", text, err)
		}
	}
}
