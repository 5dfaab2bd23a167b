package actions

import "hive/fsm"

// findLifecyclePolicy finds a policy of Data Lifecycle Manager.
func findLifecyclePolicy(v *fsm.View, owner fsm.AccountID, id string) (record, bool) {
	x, ok := fsm.SnapshotPolicies.Get(v, fsm.SnapshotPolicyID(id))
	if !ok || x.Account != owner {
		return record{}, false
	}
	return record{tags: x.Tags}, true
}

func lifecyclePolicyByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	return findLifecyclePolicy(v, owner, lastOf(arn))
}
