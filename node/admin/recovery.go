package admin

import (
	"fmt"
	"slices"
	"strings"

	"hive/fsm"
)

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

	Intact bool `json:"intact,omitempty"` // it has its quorum and continues as it is
	Empty  bool `json:"empty,omitempty"`  // no replica is left, so it starts empty on Head
	// LostKeys is set if an empty group had keys.
	LostKeys *KeyRange `json:"lost_keys,omitempty"`
	// LostData has the resources whose data is among those keys.
	LostData []Holder `json:"lost_data,omitempty"`
}

// KeyRange has the objects of a keyspace from Start up to but excluding End. Each is BUCKET/KEY, or "" for no bound.
type KeyRange struct {
	Keyspace int    `json:"keyspace"`
	Start    string `json:"start"`
	End      string `json:"end"`
}

// CheckDiscard returns an error unless the operator has named exactly the groups whose keys are lost.
func (r Recovery) CheckDiscard(named []fsm.GroupID) error {
	var lost []fsm.GroupID
	for _, g := range r.Groups {
		if g.LostKeys != nil {
			lost = append(lost, g.Group)
		}
	}
	for _, id := range named {
		if !slices.Contains(lost, id) {
			return fmt.Errorf("cannot discard %s: it is not a group that has lost all replicas", id)
		}
	}
	if !slices.ContainsFunc(lost, func(id fsm.GroupID) bool { return !slices.Contains(named, id) }) {
		return nil
	}
	var flags strings.Builder
	for _, id := range lost {
		flags.WriteString(" --discard " + string(id))
	}
	return fmt.Errorf("part of the object index has no replica left: start one of its nodes, restore a backup, "+
		"or give up its objects with `hive recover%s`", flags.String())
}

// RecoveryChoice is the body of POST /v1/recovery: the nodes that the operator has seen named as lost.
type RecoveryChoice struct {
	Lost    []fsm.NodeID  `json:"lost"`
	Discard []fsm.GroupID `json:"discard,omitempty"` // the groups that may continue without their keys
}
