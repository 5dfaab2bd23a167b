package admin

import "hive/fsm"

// Recovery is the answer of GET /v1/recovery: how the cluster can go on when too many nodes are lost for good, and what is lost with
// them. POST /v1/recovery, with a RecoveryChoice, begins it.
type Recovery struct {
	Survivors []fsm.NodeID    `json:"survivors"`
	Lost      []fsm.NodeID    `json:"lost"`
	Groups    []RecoveryGroup `json:"groups"`

	Partitions     int `json:"partitions"`
	LostPartitions int `json:"lost_partitions"` // some or all of their objects cannot be read without the lost nodes

	Volumes      int            `json:"volumes"`
	LostLogs     []fsm.VolumeID `json:"volumes_without_log,omitempty"` // no copy of their log is left: they fall back to their last checkpoint
	WeakLogs     []fsm.VolumeID `json:"volumes_at_risk,omitempty"`     // a minority of the copies is left: the last flushed writes may be missing
	Instances    int            `json:"instances_lost"`                // that ran on lost nodes
	Refused      string         `json:"refused,omitempty"`             // why the cluster cannot, or need not, be recovered
	NothingWrong bool           `json:"healthy,omitempty"`             // every group has a leader
}

// RecoveryGroup says with which node's log a Raft group goes on.
type RecoveryGroup struct {
	Group  fsm.GroupID `json:"group"`
	Voters int         `json:"voters"`
	Alive  int         `json:"alive_voters"`
	Leader fsm.NodeID  `json:"leader,omitempty"`
	Head   fsm.NodeID  `json:"goes_on_with"`
	Term   uint64      `json:"term"`
	Index  uint64      `json:"index"`
}

// RecoveryChoice is the body of POST /v1/recovery: the nodes that the operator has seen named as lost.
type RecoveryChoice struct {
	Lost []fsm.NodeID `json:"lost"`
}
