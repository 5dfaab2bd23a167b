//go:build system && nightly

package test

import (
	"testing"

	"hive/test/guest"
)

//hive:test guests 15m
func TestTheTutorialWithCloudInit(t *testing.T) {
	newTutorial(t, guest.Debian(t)).follow(sh(t, ".", `. /etc/os-release; printf %s "$ID"`))
}

//hive:test guests 6m
func TestTheSmokeTestFindsAWrongMTUAndCleansUpAfterAKilledRun(t *testing.T) {
	u := newTutorial(t, guest.Tiny(t))
	u.setUp()
	_, err := u.on(0, `hive doctor --smoke >killed 2>&1 &
		until hive instance list | grep hive-smoke; do kill -0 $! && sleep 0.5 || exit; done
		kill -9 $!`)
	must(t, err)
	u.nft(0, "table inet hive {\n chain i { type filter hook input priority 0; udp dport 4789 ip length > 1400 drop; }\n}\n")
	out, err := u.on(0, "hive doctor --smoke")
	refused(t, out, err, "only small packets reach a guest", "the smoke test found 1 problem")
	u.isEmpty()
}
