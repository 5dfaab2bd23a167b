package admin

import (
	"time"

	"hive/fsm"
)

// BGPPeer is a router to which nodes announce the public addresses of their instances. GET /v1/network/bgp lists them. POST adds one. DELETE
// removes the one in the query's "address".
type BGPPeer struct {
	Address  string       `json:"address"`
	ASN      uint32       `json:"asn"`
	OwnASN   uint32       `json:"own_asn,omitempty"`  // of the nodes; 0 in a request means 64512
	Zone     string       `json:"zone,omitempty"`     // whose nodes alone have a session; "": all
	Password string       `json:"password,omitempty"` // only in a request
	Signed   bool         `json:"signed,omitempty"`   // it has a password
	Sessions []BGPSession `json:"sessions,omitempty"`
}

// BGPSession is the session of a node with a router.
type BGPSession struct {
	Node    fsm.NodeID `json:"node_id"`
	Address string     `json:"address"` // of the router
	Up      bool       `json:"up"`
	Since   time.Time  `json:"since,omitzero"`
	Routes  int        `json:"routes"`            // announced ones
	Problem string     `json:"problem,omitempty"` // why it is not up
}
