package admin

import (
	"time"

	"hive/fsm"
	"hive/internal/metrics"
)

// Observed is an element of the answer of GET /v1/observe: what a node measures. The query's "seconds" says for how long back it lists slow
// requests.
type Observed struct {
	Node    fsm.NodeID        `json:"node_id"`
	Metrics string            `json:"metrics,omitempty"` // as Prometheus reads them
	Slow    []metrics.Request `json:"slow,omitempty"`    // the slowest first
	Error   string            `json:"error,omitempty"`   // why the node could not be asked

	Traffic []metrics.TrafficPoint `json:"traffic,omitempty"` // of the last hour
}

// LogLevelChange is the body of POST /v1/log-level.
type LogLevelChange struct {
	Level string        `json:"level"`             // debug, info, warn or error; "": only tell
	For   time.Duration `json:"for,omitempty"`     // 0: until the daemon ends
	Node  fsm.NodeID    `json:"node_id,omitempty"` // "": all nodes
}

// LogLevel is an element of its answer.
type LogLevel struct {
	Node  fsm.NodeID `json:"node_id"`
	Level string     `json:"level,omitempty"`
	Usual string     `json:"usual,omitempty"` // the level that the daemon was started with
	Until time.Time  `json:"until,omitzero"`  // when Usual comes back
	Error string     `json:"error,omitempty"`
}

// NodeFiles is an element of the answer of GET /v1/bundle, which is a stream of them: what a node says about itself for people who look for
// a fault. Secrets, and the names of buckets and objects, are replaced.
type NodeFiles struct {
	Node  fsm.NodeID        `json:"node_id"`
	Files map[string][]byte `json:"files,omitempty"` // by name
	Error string            `json:"error,omitempty"` // why the node could not be asked
}
