package vpc_test

import (
	"strings"
	"testing"

	"hive/fsm"
)

func TestAClusterInStandbyClaimsNoPublicAddress(t *testing.T) {
	const public = "192.0.2.1"
	w, g := world(t, guests()), guests()[0]
	w.Online(1)
	for _, standby := range []bool{true, false} {
		w.Decide(func(d *fsm.Draft) {
			fsm.Addresses.Save(d, public, fsm.LendAddress(public, fsm.Interface{ID: g.Interface(), Address: g.Address}))
			c, _ := fsm.ReadCluster(d)
			c.Restored.Standby = standby
			fsm.SaveCluster(d, c)
		})
		if got := wanted(t, w, "n1", underlay); strings.Contains(got, "public "+public+" of ") == standby {
			t.Errorf("standby %t:\n%s", standby, got)
		}
	}
}
