package operator

import "testing"

func TestUsableSpaceAllowsForParityAndUnequalNodes(t *testing.T) {
	for want, nodes := range map[int64][]int64{180: {90, 90, 90}, 20: {90, 10, 90}, 240: {90, 90, 90, 90}, 30: {10, 10, 10, 999}} {
		if got := usable(nodes, 2, 1); got != want {
			t.Errorf("%v hold %d, want %d", nodes, got, want)
		}
	}
}
