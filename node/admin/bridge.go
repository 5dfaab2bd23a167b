package admin

import "hive/fsm"

// Bridge connects a subnet to a LAN of the hosts. GET /v1/network/bridges lists them. PUT adds or changes one. DELETE
// removes that of the query's "subnet".
type Bridge struct {
	Subnet    fsm.SubnetID `json:"subnet_id"`
	Interface string       `json:"interface"`
	VLAN      int          `json:"vlan,omitempty"`
	Range     string       `json:"range"` // the addresses for network interfaces
	Gateway   string       `json:"gateway,omitempty"`

	// The remaining fields are only in responses.
	Account  fsm.AccountID `json:"account_id,omitempty"`
	Zone     string        `json:"zone,omitempty"`
	Problems []string      `json:"problems,omitempty"` // each begins with a node
}
