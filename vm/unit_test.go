package vm

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

func TestGuestsKeepTheirDevicesWhenTheyLeaveTheDaemonsUnit(t *testing.T) {
	allowed := func(unit string) []string {
		text, err := os.ReadFile("../packaging/" + unit)
		if err != nil {
			t.Fatal(err)
		}
		return regexp.MustCompile(`(?m)^DeviceAllow=.*`).FindAllString(string(text), -1)
	}
	daemon, guests := allowed("hive.service"), allowed("hive-guests.service")
	if !slices.Equal(daemon, guests) || !slices.Contains(guests, "DeviceAllow=char-vfio rwm") {
		t.Errorf("the daemon has %q, and guests have %q", daemon, guests)
	}
}
