package dlm

import (
	"hive/fsm"
	"hive/service/dlm/dlmfsm"
	"hive/service/iam/actions"
)

// permissions completes the rows of service/iam/actions/data/dlm.txt.
var permissions = &actions.Rules{
	Service: "dlm",
	Finders: map[string]actions.Finder{
		"policy": {Name: findLifecyclePolicy, ARN: lifecyclePolicyByARN},
	},
}

// findLifecyclePolicy finds a policy of Data Lifecycle Manager.
func findLifecyclePolicy(v *fsm.View, owner fsm.AccountID, id string) (actions.Record, bool) {
	x, ok := dlmfsm.SnapshotPolicies.Get(v, dlmfsm.SnapshotPolicyID(id))
	if !ok || x.Account != owner {
		return actions.Record{}, false
	}
	return actions.Record{Tags: x.Tags}, true
}

func lifecyclePolicyByARN(v *fsm.View, owner fsm.AccountID, arn string) (actions.Record, bool) {
	return findLifecyclePolicy(v, owner, actions.LastOf(arn))
}
