package fsm

import (
	"encoding/hex"
	"testing"
)

func TestTheBytesOfABridgeStay(t *testing.T) {
	raw, err := encoder.Marshal(Subnet{Bridge: &Bridge{Link: "a", VLAN: 20, Range: "b", Gateway: "c"}})
	const want = "a6" + "01600260036004600560" + "0da4" + "016161" + "0214" + "036162" + "046163"
	if got := hex.EncodeToString(raw); err != nil || got != want {
		t.Errorf("%s, %v; want %s", got, err, want)
	}
}
