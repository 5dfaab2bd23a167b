package admin

import (
	"hive/fsm"
)

// Endpoint describes how clients reach the cluster.
type Endpoint struct {
	URL           string     `json:"url"` // of the API; that of this node if the cluster has no name or address
	Name          string     `json:"name,omitempty"`
	Address       string     `json:"address,omitempty"`
	Holder        fsm.NodeID `json:"holder,omitempty"` // of Address; only with ?nodes=all
	CAFingerprint string     `json:"ca_fingerprint"`
}

// LoginCommand returns the command that configures a client.
func (e Endpoint) LoginCommand() string {
	return "hive login " + e.URL + " --ca-fingerprint " + e.CAFingerprint
}

// Kinds of Trouble with the endpoint. Cause has the reason.
const (
	TroubleFloating   = "floating-address" // the node cannot hold the floating address
	TroubleNameServer = "name-server"      // the node cannot answer DNS queries
)

// InStandby reports whether the cluster is restored and not promoted, so that it does not claim its endpoint.
func (s Status) InStandby() bool { return s.Restored != nil && s.Restored.Standby }
