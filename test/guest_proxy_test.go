//go:build system

package test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/test/rig"
)

// proxySockets returns a name for each load balancer proxy on the nodes. A new process has a new name.
func proxySockets(t *testing.T, nodes ...*rig.Node) (all []string) {
	for _, n := range nodes {
		sockets, err := filepath.Glob(filepath.Join(n.Dir, "run/proxy/*.sock"))
		must(t, err)
		all = append(all, sockets...)
	}
	return all
}

// proxySurvivesDaemon has a guest keep one connection to an Application Load Balancer while the daemons of its proxies
// are killed. The next daemons then change the listener's action for that same connection.
func proxySurvivesDaemon(t *testing.T, l *lab) {
	client := elb.New(elb.Options{
		Region: rig.Region, BaseEndpoint: new(l.Nodes[0].Endpoint()), HTTPClient: rig.WholeBodies{},
		Credentials: credentials.NewStaticCredentialsProvider(l.k.id, l.k.secret, ""),
	})
	balancer, group, listener := l.createALB(t, client)
	l.on(t, l.a.id, "mkdir /tmp/www && echo page >/tmp/www/index.html && httpd -p 8088 -h /tmp/www")
	l.waitSh(t, l.a.id, "a page", "timeout 5 wget -qO- http://"+*balancer.DNSName+"/ | grep -q page")
	waitFor(t, "a proxy in each zone", func() error { return l.hasProxies(t, 2) })
	l.on(t, l.a.id, "mkfifo /tmp/requests; setsid nc "+*balancer.DNSName+" 80 <>/tmp/requests >>/tmp/responses 2>&1 &")
	expect := func(text string) {
		t.Helper()
		l.on(t, l.a.id, ": >/tmp/responses")
		l.waitSh(t, l.a.id, text+" on the open connection",
			`printf 'GET / HTTP/1.1\r\nHost: web\r\n\r\n' 1<>/tmp/requests; grep -q `+text+" /tmp/responses")
	}
	expect("page")

	before := proxySockets(t, l.Nodes...)
	for _, n := range l.Nodes {
		if len(proxySockets(t, n)) > 0 {
			must(t, n.Kill())
			must(t, n.Start())
			must(t, l.Ready(soon(t)))
		}
	}
	expect("page")
	fixed := &types.FixedResponseActionConfig{
		StatusCode: new("200"), ContentType: new("text/plain"), MessageBody: new("changed"),
	}
	_, err := client.ModifyListener(soon(t), &elb.ModifyListenerInput{
		ListenerArn: listener, DefaultActions: []types.Action{{Type: "fixed-response", FixedResponseConfig: fixed}},
	})
	must(t, err)
	expect("changed")
	if after := proxySockets(t, l.Nodes...); !slices.Equal(before, after) {
		t.Errorf("the proxies %v were replaced by %v", before, after)
	}

	_, err = client.DeleteLoadBalancer(soon(t), &elb.DeleteLoadBalancerInput{LoadBalancerArn: balancer.LoadBalancerArn})
	must(t, err)
	_, err = client.DeleteTargetGroup(soon(t), &elb.DeleteTargetGroupInput{TargetGroupArn: group})
	must(t, err)
	waitFor(t, "the proxies to end", func() error { return l.hasProxies(t, 0) })
}

func (l *lab) hasProxies(t *testing.T, want int) error {
	if sockets := proxySockets(t, l.Nodes...); len(sockets) != want {
		return fmt.Errorf("running: %v", sockets)
	}
	return nil
}

// createALB creates an internal load balancer in both zones that forwards to port 8088 of the first guest.
func (l *lab) createALB(t *testing.T, client *elb.Client) (balancer types.LoadBalancer, group, listener *string) {
	subnets, err := l.via(1).DescribeSubnets(soon(t), &ec2.DescribeSubnetsInput{Filters: []ec2types.Filter{
		{Name: new("default-for-az"), Values: []string{"true"}},
		{Name: new("availability-zone"), Values: []string{oneNodeZone, twoNodeZone}},
	}})
	must(t, err)
	balancers, err := client.CreateLoadBalancer(soon(t), &elb.CreateLoadBalancerInput{
		Name: new("web"), Scheme: "internal", Subnets: []string{*subnets.Subnets[0].SubnetId, *subnets.Subnets[1].SubnetId},
	})
	must(t, err)
	groups, err := client.CreateTargetGroup(soon(t), &elb.CreateTargetGroupInput{
		Name: new("web"), Protocol: "HTTP", Port: new(int32(8088)), VpcId: &l.vpc,
	})
	must(t, err)
	balancer, group = balancers.LoadBalancers[0], groups.TargetGroups[0].TargetGroupArn
	_, err = client.ModifyLoadBalancerAttributes(soon(t), &elb.ModifyLoadBalancerAttributesInput{
		LoadBalancerArn: balancer.LoadBalancerArn,
		Attributes:      []types.LoadBalancerAttribute{{Key: new("idle_timeout.timeout_seconds"), Value: new("4000")}},
	})
	must(t, err)
	_, err = client.RegisterTargets(soon(t), &elb.RegisterTargetsInput{
		TargetGroupArn: group, Targets: []types.TargetDescription{{Id: &l.a.id}},
	})
	must(t, err)
	listeners, err := client.CreateListener(soon(t), &elb.CreateListenerInput{
		LoadBalancerArn: balancer.LoadBalancerArn, Protocol: "HTTP", Port: new(int32(80)),
		DefaultActions: []types.Action{{Type: "forward", TargetGroupArn: group}},
	})
	must(t, err)
	return balancer, group, listeners.Listeners[0].ListenerArn
}
