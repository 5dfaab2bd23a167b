package fsm

import (
	"encoding/hex"
	"strings"
	"testing"
)

func TestTheBytesOfAlertsUsageAndNamesStay(t *testing.T) {
	for want, x := range map[string]any{
		"018161610241020341030404":       AlertSettings{Meta{}, []string{"a"}, []byte{2}, []byte{3}, 4},
		"016161026162":                   OpenProblem{Summary: "a", Remedy: "b"},
		"016161020203030404050506060707": UsageDay{Meta{}, "a", 2, 3, 4, 5, 6, 7},
		"01010202":                       CapacityDay{Usable: 1, Free: 2},
		"016161":                         AllowedIssuer{CA: "a"},
		"0b6161":                         Address{Domain: "a"},
		"116161":                         LoadBalancer{Domain: "a"},
		"181a01":                         Certificate{RetryAfter: 1},
		"0ba0":                           LaunchInstances{Restored: &FirmwareState{}},
	} {
		if got := hex.EncodeToString(must(encoder.Marshal(x))); !strings.HasSuffix(got, want) {
			t.Errorf("%T is %s, want the last fields %s", x, got, want)
		}
	}
}
