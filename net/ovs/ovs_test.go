package ovs

import "testing"

// A wrong "no" would go unnoticed: Open vSwitch would forward in userspace, only slower.
func TestTheKernelIsAskedForItsFamilies(t *testing.T) {
	for name, want := range map[string]bool{"nlctrl": true, "hive_has_none": false} {
		if got := kernelHasFamily(name); got != want {
			t.Errorf("the kernel has %s: %v", name, got)
		}
	}
}
