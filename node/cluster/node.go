package cluster

import (
	"hive/fsm"
)

// Version is the version of this binary.
const Version = "0.4.0"

// Ports of a node, on its bind address.
const (
	Port        = "8443"
	GossipPort  = "7946"
	APIPort     = "9999"
	ConsolePort = "9443"
)

// MemberIDs returns the ids of all members.
func MemberIDs(v *fsm.View) (ids []fsm.NodeID) {
	for id := range fsm.Members.Scan(v, "") {
		ids = append(ids, id)
	}
	return ids
}
