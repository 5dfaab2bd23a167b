package elb

import (
	"cmp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/internal/tlspolicy"
	"hive/service/iam/actions"
)

// permissions completes the rows of service/iam/actions/data/elasticloadbalancing.txt.
var permissions = &actions.Rules{
	Service: "elasticloadbalancing",
	Finders: map[string]actions.Finder{
		"loadbalancer":  {ARN: findBalancing},
		"listener":      {ARN: findBalancing},
		"listener-rule": {ARN: findBalancing},
		"targetgroup":   {ARN: findBalancing},
		"truststore":    {ARN: findBalancing},
	},
	Operations: map[string]actions.Rule{
		"CreateListener":     actions.RuleOf(createListener),
		"CreateLoadBalancer": actions.RuleOf(createLoadBalancer),
		"CreateRule":         actions.RuleOf(createListenerRule),
		"ModifyListener":     actions.RuleOf(modifyListener),
	},
}

// findBalancing finds the resource of Elastic Load Balancing with an ARN.
func findBalancing(v *fsm.View, owner fsm.AccountID, arn string) (actions.Record, bool) {
	a, _ := principal.ParseARN(arn)
	region, path := a.Region, strings.Split(a.Resource, "/")
	if len(path) < 3 {
		return actions.Record{}, false
	}
	if path[0] == "targetgroup" {
		x, ok := fsm.TargetGroups.Get(v, fsm.BalancerKey(owner, path[1]))
		return actions.Record{Tags: x.Tags}, ok && x.ARN(region) == arn
	}
	if path[0] == "truststore" {
		x, ok := fsm.TrustStores.Get(v, fsm.BalancerKey(owner, path[1]))
		return actions.Record{Tags: x.Tags}, ok && x.ARN(region) == arn
	}
	x, ok := fsm.LoadBalancers.Get(v, fsm.BalancerKey(owner, path[2]))
	if path[0] == "loadbalancer" {
		return actions.Record{Tags: x.Tags}, ok && x.ARN(region) == arn
	}
	for _, l := range x.Listeners {
		if x.ListenerARN(region, l) == arn {
			return actions.Record{Tags: l.Tags}, true
		}
		for _, rule := range l.Rules {
			if x.RuleARN(region, l.ID, rule.ID) == arn {
				return actions.Record{Tags: rule.Tags}, true
			}
		}
	}
	return actions.Record{}, false
}

const balancing = "elasticloadbalancing"

func balancingResource(r *actions.Request, kind, arn string) actions.Target {
	return r.Exactly(r.Kind(balancing, kind), cmp.Or(arn, "*"))
}

func balancingTags(tags []types.Tag) (out []actions.Fact) {
	for _, t := range tags {
		out = append(out, actions.RequestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	return out
}

// needBalancingTags adds the permission to tag a new resource. Its ARN ends in the ID, for which * stands.
func needBalancingTags(r *actions.Request, x actions.Target, tags []types.Tag) {
	if len(tags) > 0 {
		r.NeedAction(balancing+":AddTags", x, balancingTags(tags), actions.Key(balancing+":createaction", r.Op))
	}
}

func createLoadBalancer(r *actions.Request, in *elb.CreateLoadBalancerInput) {
	prefix := cmp.Or(map[types.LoadBalancerTypeEnum]string{"network": "net/", "gateway": "gwy/"}[in.Type], "app/")
	x := r.Named(r.Kind(balancing, "loadbalancer"), prefix+aws.ToString(in.Name))
	subnets := slices.Clone(in.Subnets)
	for _, m := range in.SubnetMappings {
		subnets = append(subnets, actions.Given(m.SubnetId)...)
	}
	r.Need(x, balancingTags(in.Tags), actions.Key(balancing+":scheme", cmp.Or(string(in.Scheme), "internet-facing")),
		actions.Key(balancing+":securitygroup", in.SecurityGroups...), actions.Key(balancing+":subnet", subnets...))
	if r.LinkedRole(principal.BalancingService).Name == "" {
		r.NeedLinkedRole(principal.BalancingService)
	}
	needBalancingTags(r, x, in.Tags)
}

// listenerKeys has the policy that a listener gets, so that omitting it does not evade a condition.
func listenerKeys(protocol types.ProtocolEnum, policy, current string) []actions.Fact {
	if protocol == fsm.ProtocolHTTPS || protocol == fsm.ProtocolTLS {
		policy = cmp.Or(policy, current, tlspolicy.Default)
	}
	return slices.Concat(actions.Key(balancing+":listenerprotocol", actions.Chosen(protocol)...),
		actions.Key(balancing+":securitypolicy", actions.Chosen(policy)...))
}

func createListener(r *actions.Request, in *elb.CreateListenerInput) {
	parent := balancingResource(r, "loadbalancer", aws.ToString(in.LoadBalancerArn))
	r.Need(parent, balancingTags(in.Tags), listenerKeys(in.Protocol, aws.ToString(in.SslPolicy), ""))
	arn := strings.Replace(parent.ARN, ":loadbalancer/", ":listener/", 1) + "/*"
	needBalancingTags(r, balancingResource(r, "listener", arn), in.Tags)
}

func modifyListener(r *actions.Request, in *elb.ModifyListenerInput) {
	x, current := balancingResource(r, "listener", aws.ToString(in.ListenerArn)), ""
	if path := strings.Split(x.ARN, "/"); r.View != nil && len(path) == 5 {
		balancer, _ := fsm.LoadBalancers.Get(r.View, fsm.BalancerKey(r.Account(), path[2]))
		if at := slices.IndexFunc(balancer.Listeners, func(l fsm.Listener) bool { return l.ID == path[4] }); at >= 0 {
			current = balancer.Listeners[at].TLSPolicy
		}
	}
	r.Need(x, listenerKeys(in.Protocol, aws.ToString(in.SslPolicy), current))
}

func createListenerRule(r *actions.Request, in *elb.CreateRuleInput) {
	parent := balancingResource(r, "listener", aws.ToString(in.ListenerArn))
	r.Need(parent, balancingTags(in.Tags))
	arn := strings.Replace(parent.ARN, ":listener/", ":listener-rule/", 1) + "/*"
	needBalancingTags(r, balancingResource(r, "listener-rule", arn), in.Tags)
}
