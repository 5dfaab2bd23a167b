// Package sqsfsm has the records of SQS and of its message store. The rules of package fsm apply to it.
package sqsfsm

import (
	"strings"

	"hive/fsm"
)

// Module adds the records to the state machine.
var Module = fsm.Register(fsm.Module{
	Service:  "sqs",
	Tables:   []fsm.AnyTable{Queues, backlogs, messages, messageContents, messageGroups, messageSchedule, messageOnces},
	Commands: messageKinds,
	Quotas:   []fsm.Quota{{Name: QuotaQueueMiB, Limit: 10 << 10, Size: true, Level: 3}},
	Store:    StoreOf(Queues),
	Receives: func(v *fsm.View, region string, account fsm.AccountID, arn string) bool {
		_, ok := QueueByARN(v, region, account, arn)
		return ok
	},
	Policies: func(v *fsm.View, owner fsm.AccountID, arn string) []string {
		x, _ := Queues.Get(v, QueueKey(owner, arn[strings.LastIndexByte(arn, ':')+1:]))
		return []string{x.PolicyNow(v)}
	},
})

// StoreOf describes the messages of resources that each have a queue with their ID.
func StoreOf(owners ...fsm.AnyTable) *fsm.Store {
	return &fsm.Store{
		Bucket: queueBucket, Content: "messages", Owners: owners, Quota: QuotaQueueMiB,
		Bytes: func(v *fsm.View, id string) int64 { return BacklogOf(v, QueueID(id)).Bytes },
	}
}
