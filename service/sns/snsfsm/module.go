// Package snsfsm has the records of SNS. The rules of package fsm apply to it.
package snsfsm

import (
	"strings"

	"hive/fsm"
	"hive/service/sqs/sqsfsm"
)

// Module adds the records to the state machine.
var Module = fsm.Register(fsm.Module{
	Service: "sns",
	Tables:  []fsm.AnyTable{Topics, Subscriptions, Invitations},
	Store:   sqsfsm.StoreOf(Topics, Subscriptions),
	Sealed: []fsm.SealedTable{
		fsm.SealedIn(Subscriptions, func(x *Subscription) []fsm.SealedValue {
			return []fsm.SealedValue{{Value: &x.Sealed, Context: x.SealContext()}}
		}),
	},
	Receives: func(v *fsm.View, region string, account fsm.AccountID, arn string) bool {
		_, ok := TopicByARN(v, region, account, arn)
		return ok
	},
	Suspended: func(v *fsm.View) string {
		if Subscriptions.Count(v) == 0 {
			return ""
		}
		return "deliveries of SNS by HTTP and e-mail"
	},
	Policies: func(v *fsm.View, owner fsm.AccountID, arn string) []string {
		x, _ := Topics.Get(v, TopicKey(owner, arn[strings.LastIndexByte(arn, ':')+1:]))
		return []string{x.PolicyNow(v)}
	},
})
