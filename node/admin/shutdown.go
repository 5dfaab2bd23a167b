package admin

import "hive/fsm"

// ShutdownRequest is the body of POST /v1/shutdown, which ends a node together with its guests.
type ShutdownRequest struct {
	Cluster bool `json:"cluster"` // all nodes
}

// Shutdown is the response, which does not wait for the guests.
type Shutdown struct {
	Unreachable []fsm.NodeID `json:"unreachable,omitempty"` // members that take no part
}
