package admin

import "hive/fsm"

// Program is an element of the answer of GET /v1/programs: the version of hive that a node runs, and the one that is installed there.
type Program struct {
	Node      fsm.NodeID `json:"node_id"`
	Runs      string     `json:"runs,omitempty"`
	Installed string     `json:"installed,omitempty"`
	// Other says that another program is installed than the one that runs, perhaps of the same version.
	Other bool   `json:"other"`
	Error string `json:"error,omitempty"` // why the node cannot say it, or cannot run what is installed
	// Old says that the node's version cannot start itself again.
	Old bool `json:"old,omitempty"`
}

// Restart is the body of POST /v1/restart. The node ends as with `hive stop`, and goes on with the installed program.
type Restart struct {
	Node fsm.NodeID `json:"node_id"`
}
