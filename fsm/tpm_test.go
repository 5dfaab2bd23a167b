package fsm

import (
	"encoding/hex"
	"testing"
)

// TestTheBytesOfTPMsStay holds what logs and snapshots have of them. New fields must leave these bytes as they are.
func TestTheBytesOfTPMsStay(t *testing.T) {
	raw, err := encoder.Marshal(TPM{Node: "n", State: []byte{1}, Keys: []EndorsementKey{{Type: "t", TPMT: []byte{2}, DER: []byte{3}}}})
	const want = "a3" + "01616e" + "024101" + "0381a3" + "016174" + "024102" + "034103"
	if got := hex.EncodeToString(raw); err != nil || got != want {
		t.Errorf("%s, %v; want %s", got, err, want)
	}
}
