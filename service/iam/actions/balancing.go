package actions

import (
	"slices"
	"strings"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// findBalancing finds the load balancer, the target group or the listener of an ARN.
func findBalancing(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	a, _ := principal.ParseARN(arn)
	region, path := a.Region, strings.Split(a.Resource, "/")
	if len(path) < 3 {
		return record{}, false
	}
	if path[0] == "targetgroup" {
		x, ok := fsm.TargetGroups.Get(v, fsm.BalancerKey(owner, path[1]))
		return record{tags: x.Tags}, ok && x.ARN(region) == arn
	}
	x, ok := fsm.LoadBalancers.Get(v, fsm.BalancerKey(owner, path[2]))
	if path[0] == "loadbalancer" {
		return record{tags: x.Tags}, ok && x.ARN(region) == arn
	}
	at := slices.IndexFunc(x.Listeners, func(l fsm.Listener) bool { return x.ListenerARN(region, l) == arn })
	if at < 0 {
		return record{}, false
	}
	return record{tags: x.Listeners[at].Tags}, true
}
