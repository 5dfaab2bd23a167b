package elb

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/fsm"
)

func TestAListenerSendsToTheTargetsOfItsGroup(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	g, b := r.group("web"), r.balancer("front", r.subnets...)
	l := r.listen(b, 443, g)
	id := r.instance("i-0123456789abcdef0", fsm.InstanceRunning)
	if _, err := r.client.RegisterTargets(ctx, &sdk.RegisterTargetsInput{TargetGroupArn: g.TargetGroupArn, Targets: []types.TargetDescription{{Id: &id}}}); err != nil {
		t.Fatal(err)
	}

	balancers, err := r.client.DescribeLoadBalancers(ctx, &sdk.DescribeLoadBalancersInput{Names: []string{"front"}})
	if err != nil || len(balancers.LoadBalancers) != 1 {
		t.Fatalf("%v, %v", balancers, err)
	}
	x := balancers.LoadBalancers[0]
	hex := (*x.LoadBalancerArn)[strings.LastIndexByte(*x.LoadBalancerArn, '/')+1:]
	if x.State.Code != types.LoadBalancerStateEnumActive || *x.DNSName != "front-"+hex+".elb.us-test-1.amazonaws.com" || *x.VpcId != r.vpc || len(x.AvailabilityZones) != 2 || *x.AvailabilityZones[0].SubnetId != r.subnets[0] {
		t.Errorf("load balancer %+v", x)
	}
	if n := len(r.interfaces()); n != 2 {
		t.Errorf("%d interfaces", n)
	}
	for _, n := range r.interfaces() {
		if *n.Description != "ELB net/front/"+hex || !*n.RequesterManaged || n.InterfaceType != "network_load_balancer" || n.Association != nil {
			t.Errorf("interface %+v", n)
		}
	}
	groups, err := r.client.DescribeTargetGroups(ctx, &sdk.DescribeTargetGroupsInput{LoadBalancerArn: b.LoadBalancerArn})
	if err != nil || len(groups.TargetGroups) != 1 || *groups.TargetGroups[0].TargetGroupArn != *g.TargetGroupArn || len(groups.TargetGroups[0].LoadBalancerArns) != 1 {
		t.Errorf("target groups %+v, %v", groups, err)
	}
	listeners, err := r.client.DescribeListeners(ctx, &sdk.DescribeListenersInput{LoadBalancerArn: b.LoadBalancerArn})
	if err != nil || len(listeners.Listeners) != 1 || *listeners.Listeners[0].ListenerArn != *l.ListenerArn || *listeners.Listeners[0].DefaultActions[0].TargetGroupArn != *g.TargetGroupArn {
		t.Errorf("listeners %+v, %v", listeners, err)
	}
	health, err := r.client.DescribeTargetHealth(ctx, &sdk.DescribeTargetHealthInput{TargetGroupArn: g.TargetGroupArn})
	if err != nil || len(health.TargetHealthDescriptions) != 1 {
		t.Fatalf("health %+v, %v", health, err)
	}
	if h := health.TargetHealthDescriptions[0]; aws.ToString(h.Target.Id) != id || *h.Target.Port != 80 || h.TargetHealth.State != types.TargetHealthStateEnumInitial {
		t.Errorf("health %+v", h)
	}
}
