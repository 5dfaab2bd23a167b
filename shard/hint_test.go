package shard

import (
	"testing"
)

func TestKeepersLeaveEnoughForOneMoreLoss(t *testing.T) {
	for _, c := range []struct {
		k, width int
		live     []int
		ok       bool
	}{
		{2, 3, []int{0, 1, 2}, true}, {2, 3, []int{0, 2}, true}, {2, 3, []int{1}, false},
		{3, 5, []int{0, 1, 2, 3}, true}, {3, 5, []int{0, 2, 4}, true}, {3, 5, []int{1, 4}, true}, {3, 5, []int{4}, false},
		{1, 1, nil, false}, {1, 2, []int{1}, false},
	} {
		plan := keepers(c.k, c.width, c.live)
		if (plan != nil) != c.ok {
			t.Errorf("RS(%d,%d) with %v: %v", c.k, c.width-c.k, c.live, plan)
		}
		for _, lost := range c.live {
			if plan != nil && left(plan, c.live, lost) < c.k {
				t.Errorf("RS(%d,%d) with %v less %d: %v", c.k, c.width-c.k, c.live, lost, plan)
			}
		}
	}
}
