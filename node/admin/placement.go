package admin

import "hive/fsm"

// Placement tells which nodes keep objects, and what is to change. GET /v1/placement returns it. With the query's "plan", it tells what the
// PlacementChange would do that has the "without" of the query.
type Placement struct {
	Profile string          `json:"profile"`          // such as RS(2,1)
	State   string          `json:"state"`            // settled, moving or paused; planned in a plan
	Moving  int             `json:"moving"`           // partitions that new nodes copy now
	Moves   int             `json:"moves"`            // shards of partitions that still have to move, without those
	Bytes   int64           `json:"bytes"`            // what they have, as far as this node can tell
	Growth  string          `json:"growth,omitempty"` // see Places
	Nodes   []PlacementNode `json:"nodes"`

	Cold       string `json:"cold,omitempty"`        // the profile of the places for cold objects, if there are some
	ColdGrowth string `json:"cold_growth,omitempty"` // the one that the nodes allow, if there are none
}

// PlacementNode is a node that keeps objects. A place is a shard of a partition.
type PlacementNode struct {
	Node    fsm.NodeID `json:"node_id"`
	Zone    string     `json:"zone"`
	Places  int        `json:"places"`
	After   int        `json:"places_after"`
	Without bool       `json:"without,omitempty"` // it is to keep no objects
	Holds   int64      `json:"holds,omitempty"`   // bytes of shards that its disks can hold; 0 if it does not say so
	Free    int64      `json:"free,omitempty"`    // how many of these are left
	// Replaced says that the node has been away for long, so that others got its places. It gets some again when it is back.
	Replaced bool `json:"replaced,omitempty"`
}

// States of a Placement.
const (
	PlacementSettled = "settled"
	PlacementMoving  = "moving"
	PlacementPaused  = "paused"
	PlacementPlanned = "planned"
)

// PlacementChange is the body of POST /v1/placement.
type PlacementChange struct {
	Action  string       `json:"action"`            // apply, pause, resume, grow or cold
	Without []fsm.NodeID `json:"without,omitempty"` // for apply: nodes that are to keep no objects
}

// Actions of a PlacementChange.
const (
	PlacementApply  = "apply"
	PlacementPause  = "pause"
	PlacementResume = "resume"
	PlacementGrow   = "grow"
	PlacementCold   = "cold"
)
