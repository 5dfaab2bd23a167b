package scheduler

import (
	"fmt"

	"hive/fsm"
)

// gpuRequest is the GPUs that an instance needs.
type gpuRequest struct {
	count  int
	family string
	inUse  func(fsm.NodeID) int // of that family
}

func gpusFor(v *fsm.View, i fsm.Instance) gpuRequest {
	family := fsm.Family(i.Type)
	return gpuRequest{i.GPUs, family, func(node fsm.NodeID) int { return fsm.GPUsInUse(v, node, family) }}
}

// of returns how many GPUs a node has for the instance's type.
func (d gpuRequest) of(n Node) int {
	if d.count == 0 {
		return 0
	}
	return n.GPUs[d.family]
}

// left returns how many of them are unallocated.
func (d gpuRequest) left(n Node) int {
	if d.count == 0 {
		return 0
	}
	return max(d.of(n)-d.inUse(n.ID), 0)
}

// missing explains that a node has too few GPUs in total.
func (d gpuRequest) missing(n Node) string {
	return fmt.Sprintf("has %d GPUs for %s types, but the instance needs %d (add them with hive config gpus=… and "+
		"check them with hive doctor)", d.of(n), d.family, d.count)
}
