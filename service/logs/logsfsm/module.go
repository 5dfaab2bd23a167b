// Package logsfsm has the records of CloudWatch Logs. The rules of package fsm apply to it.
package logsfsm

import "hive/fsm"

// Module adds the records to the state machine.
var Module = fsm.Register(fsm.Module{
	Service:  "logs",
	Tables:   []fsm.AnyTable{LogGroups, LogPolicies, logUsages, logStreams, logStreamOrder, deletedLogStreams, logBatches},
	Commands: logKinds,
	Quotas:   []fsm.Quota{{Name: QuotaLogMiB, Limit: 100 << 10, Size: true, Level: 3}},
	Store: &fsm.Store{
		Bucket: logBucket, Content: "log events", Owners: []fsm.AnyTable{LogGroups}, Quota: QuotaLogMiB,
		Bytes: func(v *fsm.View, id string) int64 { return LogUsageOf(v, LogGroupID(id)).Bytes },
	},
	Policies: func(v *fsm.View, owner fsm.AccountID, arn string) (texts []string) {
		if arn == "*" { // so no policy can keep the account from changing its policies
			return nil
		}
		all := LogPoliciesOf(v, owner, "")
		if x, ok := LogGroupByARN(v, owner, arn); ok {
			all = append(all, LogPoliciesOf(v, owner, x.ID)...)
		}
		for _, x := range all {
			texts = append(texts, x.Now(v))
		}
		return texts
	},
	DeliveryActions: []string{"logs:CreateLogStream", "logs:PutLogEvents"},
})
