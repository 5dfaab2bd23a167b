package fsm

import (
	"encoding/hex"
	"testing"
)

func TestTheBytesOfLaunchRequestsStay(t *testing.T) {
	for want, x := range map[string]any{
		"ae01616102616203616304a101616405616506417b07f5080109020a030b040c61660d61670e6168": SpotRequest{
			ID: "a", Account: "b", State: "c", Status: Reason{Code: "d"}, Instance: "e", Launch: []byte("{"),
			Persistent: true, Created: 1, Changed: 2, ValidFrom: 3, ValidUntil: 4,
			MaxPrice: "f", Interruption: "g", LaunchGroup: "h",
		},
		"a701616102616203417b04010581a70101020203616304f50561640681616507a101616606f507f5": Fleet{
			ID: "a", Account: "b", Request: []byte("{"), Created: 1, Complete: true, Deleted: true,
			Launches: []FleetLaunch{{1, 2, "c", true, "d", []InstanceID{"e"}, Reason{Code: "f"}}},
		},
	} {
		raw, err := encoder.Marshal(x)
		if got := hex.EncodeToString(raw); err != nil || got != want {
			t.Errorf("%T: %s, %v; want %s", x, got, err, want)
		}
	}
}
