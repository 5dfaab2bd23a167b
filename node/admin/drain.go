package admin

import "hive/fsm"

// Drain tells what a node still keeps. GET /v1/drain?node=NODE returns it.
type Drain struct {
	Node      fsm.NodeID      `json:"node_id"`
	State     string          `json:"state"`
	Places    int             `json:"places"`     // for objects: shards of partitions
	LogCopies int             `json:"log_copies"` // of volumes' logs
	Leads     []fsm.GroupID   `json:"leads"`      // Raft groups
	Votes     []fsm.GroupID   `json:"votes"`
	Instances []DrainInstance `json:"instances"`         // that run there
	Volumes   []fsm.VolumeID  `json:"volumes"`           // that are attached there: the node serves them until they are detached
	Refused   string          `json:"refused,omitempty"` // why the node cannot be drained now
	// Only says that the node gives away its instances and nothing else.
	Only bool `json:"instances_only,omitempty"`
}

// DrainInstance is an instance that keeps a node from being empty.
type DrainInstance struct {
	Why     string         `json:"why,omitempty"` // it cannot move while it runs; "": it moves, or will
	ID      fsm.InstanceID `json:"instance_id"`
	Account fsm.AccountID  `json:"account_id"`
	Name    string         `json:"name,omitempty"`
}

// States of a Drain.
const (
	DrainInUse   = "in-use"   // the node is not being drained
	DrainRunning = "draining" // something has yet to move
	DrainHeld    = "held"     // what moves by itself has moved, and instances still run there
	DrainDone    = "drained"  // the node can be removed, and nothing is lost
)

// Moves reports whether something has yet to move by itself.
func (d Drain) Moves() bool { return d.Places+d.LogCopies+len(d.Leads)+len(d.Votes) > 0 }

// DrainChange is the body of POST /v1/drain.
type DrainChange struct {
	Node fsm.NodeID `json:"node_id"`
	Undo bool       `json:"undo,omitempty"`
	Stop bool       `json:"stop,omitempty"`           // instances that cannot move while they run are shut down, and start on other nodes
	Only bool       `json:"instances_only,omitempty"` // the node gives away nothing but its instances
}

// CordonChange is the body of POST /v1/cordon. The answer is a Cordoned.
type CordonChange struct {
	Node fsm.NodeID `json:"node_id"`
	Undo bool       `json:"undo,omitempty"`
}

// Cordoned tells whether a node gets no new instances.
type Cordoned struct {
	Node     fsm.NodeID `json:"node_id"`
	Cordoned bool       `json:"cordoned"`
}
