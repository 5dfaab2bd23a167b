package vm

import (
	"strings"
	"testing"
)

func TestTheStatusCheckTellsAHaltFromABoot(t *testing.T) {
	// Probes: y has a reply, - has none, s has none although the guest has sent something.
	for probes, fails := range map[string]bool{
		"y---": false, "y----": true, "y----y": false, "-----s---": false, "-s----": true, "yssss": true,
		strings.Repeat("-", missesBooting-1): false, strings.Repeat("-", missesBooting): true,
	} {
		c, sent := statusCheck{status: "running"}, uint64(7)
		for _, p := range probes {
			if p != '-' {
				sent++
			}
			c.note(probe{replied: p == 'y', sent: sent})
		}
		if (c.failure() != "") != fails {
			t.Errorf("%s: %q", probes, c.failure())
		}
	}
	if c := (statusCheck{status: "internal-error"}); c.failure() == "" {
		t.Error("internal-error passes")
	}
}

func TestEveryUnexpectedRunStateImpairsAGuest(t *testing.T) {
	for impaired, states := range map[bool]string{
		false: "running shutdown prelaunch inmigrate finish-migrate paused postmigrate",
		true:  "internal-error io-error guest-panicked watchdog suspended debug save-vm restore-vm colo a-new-one",
	} {
		for _, state := range strings.Fields(states) {
			if why := (&statusCheck{status: runState(state)}).failure(); (why != "") != impaired {
				t.Errorf("%s: %q", state, why)
			}
		}
	}
}
