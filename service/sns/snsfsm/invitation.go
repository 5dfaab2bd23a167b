package snsfsm

import "hive/fsm"

// Invitation is an e-mail that asked an address to confirm a subscription. It outlives the subscription and its topic.
type Invitation struct {
	Mailbox uint64 `cbor:"1,keyasint"` // hash of the address
	Topic   uint64 `cbor:"2,keyasint"` // hash of the name
	Time    int64  `cbor:"3,keyasint"` // Unix ms
}

// Unanswered has the recent invitations of an account to addresses that have not confirmed since.
type Unanswered struct {
	fsm.Meta
	Invitations []Invitation `cbor:"1,keyasint,omitempty"`
}

// InvitationLevel is the cluster level from which invitations are recorded.
const InvitationLevel = 4

// Invitations has a record for each account.
var Invitations = fsm.NewTable(fsm.Schema[fsm.AccountID, Unanswered]{Name: "mail-invitation", KeyedByAccount: true})
