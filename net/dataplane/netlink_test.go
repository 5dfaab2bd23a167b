package dataplane

import (
	"errors"
	"testing"

	"github.com/vishvananda/netlink"
)

func TestAnInterruptedDumpIsRepeated(t *testing.T) {
	for interruptions, want := range map[int]error{0: nil, 3: nil, dumpAttempts: netlink.ErrDumpInterrupted} {
		calls := 0
		list, err := consistentDump(func() ([]int, error) {
			if calls++; calls <= interruptions {
				return []int{1}, netlink.ErrDumpInterrupted
			}
			return []int{1, 2}, nil
		})
		if !errors.Is(err, want) || err == nil && len(list) != 2 {
			t.Errorf("after %d interruptions: %v, %v", interruptions, list, err)
		}
	}
}
