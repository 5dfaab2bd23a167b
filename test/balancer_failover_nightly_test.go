//go:build system && nightly

package test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/fsm"
	"hive/test/rig"
)

// failoverLab watches one interface of an Application Load Balancer, on a node without guests. The guest is both the
// target and the client of the private address.
type failoverLab struct {
	*leaseLab
	owner   *rig.Node
	public  string
	answers map[string]*atomic.Pointer[time.Time] // when a new connection to each kind of address last got the page
}

const failoverLimit = 5 * time.Second

// TestALoadBalancerSurvivesItsNode lets time pass on purpose: it measures outages, and leases end by time.
//
//hive:test network 4m
func TestALoadBalancerSurvivesItsNode(t *testing.T) {
	l := &failoverLab{leaseLab: newLeaseLab(t, 3, 3)}
	remove := l.createBalancer(t)
	l.watchInterface(t)
	i := index(l.Cluster, l.owner)

	l.moves(t, "host down", func() { l.net.ip("-n %s link set p%d down", l.net.sw(), i) })
	l.net.ip("-n %s link set p%d up", l.net.sw(), i)
	l.returns(t)
	l.moves(t, "host cut off from the other nodes", func() { l.net.isolate(i) })
	l.net.heal(i)
	l.returns(t)

	l.restarts(t, "kill -9", l.owner.Kill)
	l.restarts(t, "graceful restart", func() error { return l.owner.Stop(soon(t)) })

	l.moves(t, "drain", func() {
		mustHive(t, "node", "drain", l.owner.Name, "--instances-only", "--yes", "--hive-dir", l.host.Dir)
	})
	remove()
	l.endLast(t, l.id)
}

func (l *failoverLab) createBalancer(t *testing.T) (remove func()) {
	mustHive(t, "network", "pool", "add", l.net.net+".200-210", "--hive-dir", l.Nodes[0].Dir)
	l.on(t, l.id, "mkdir /tmp/www && echo page >/tmp/www/index.html && httpd -p 80 -h /tmp/www")
	_, err := l.via(1).AuthorizeSecurityGroupIngress(soon(t), &ec2.AuthorizeSecurityGroupIngressInput{
		GroupId: l.describe(t, l.id).SecurityGroups[0].GroupId, CidrIp: aws.String("0.0.0.0/0"),
		IpProtocol: aws.String("tcp"), FromPort: aws.Int32(80), ToPort: aws.Int32(80),
	})
	must(t, err)
	subnets, err := l.via(1).DescribeSubnets(soon(t), &ec2.DescribeSubnetsInput{})
	must(t, err)
	in := &elb.CreateLoadBalancerInput{Name: aws.String("web")}
	for _, s := range subnets.Subnets {
		in.Subnets = append(in.Subnets, *s.SubnetId)
	}
	client := elb.New(elb.Options{
		Region: rig.Region, BaseEndpoint: aws.String(l.host.Endpoint()), HTTPClient: rig.WholeBodies{},
		Credentials: credentials.NewStaticCredentialsProvider(l.k.id, l.k.secret, ""),
	})
	balancers, err := client.CreateLoadBalancer(soon(t), in)
	must(t, err)
	groups, err := client.CreateTargetGroup(soon(t), &elb.CreateTargetGroupInput{
		Name: in.Name, Protocol: "HTTP", Port: aws.Int32(80), VpcId: &l.vpc,
	})
	must(t, err)
	balancer, group := balancers.LoadBalancers[0].LoadBalancerArn, groups.TargetGroups[0].TargetGroupArn
	_, err = client.RegisterTargets(soon(t), &elb.RegisterTargetsInput{
		TargetGroupArn: group, Targets: []types.TargetDescription{{Id: &l.id}},
	})
	must(t, err)
	_, err = client.CreateListener(soon(t), &elb.CreateListenerInput{
		LoadBalancerArn: balancer, Protocol: "HTTP", Port: aws.Int32(80),
		DefaultActions: []types.Action{{Type: "forward", TargetGroupArn: group}},
	})
	must(t, err)
	return func() {
		_, err := client.DeleteLoadBalancer(soon(t), &elb.DeleteLoadBalancerInput{LoadBalancerArn: balancer})
		must(t, err)
	}
}

// watchInterface starts the clients. It picks the leader's interface, whose loss also needs an election.
func (l *failoverLab) watchInterface(t *testing.T) {
	for l.owner == nil || l.owner == l.host {
		if l.owner != nil { // a daemon that stops hands over its leadership
			must(t, l.host.Stop(soon(t)))
			must(t, l.StartAll(soon(t)))
		}
		leader, err := l.Leader(soon(t), "control")
		must(t, err)
		l.owner = leader
	}
	l.waitSh(t, l.id, "its disk", "sync")
	interfaces, err := l.via(1).DescribeNetworkInterfaces(soon(t), &ec2.DescribeNetworkInterfacesInput{})
	must(t, err)
	var private string
	waitFor(t, "a page from "+l.owner.Name, func() error {
		for _, n := range interfaces.NetworkInterfaces {
			if n.Association == nil {
				continue
			}
			if l.public, private = *n.Association.PublicIp, *n.PrivateIpAddress; l.holds(t, l.owner) {
				return l.fetch()
			}
		}
		return errors.New("it has no address")
	})
	last := new(atomic.Pointer[time.Time])
	last.Store(aws.Time(time.Now()))
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	clients.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(300 * time.Millisecond) {
			clients.Go(func() {
				if l.fetch() == nil {
					last.Store(aws.Time(time.Now()))
				}
			})
		}
	})
	l.answers = map[string]*atomic.Pointer[time.Time]{
		"public":  last,
		"private": l.stream(t, "while usleep 400000; do wget -qO- http://"+private+"/ & done"),
	}
}

func (l *failoverLab) fetch() error {
	conn, err := net.DialTimeout("tcp", l.public+":80", time.Second)
	if err != nil {
		return err
	}
	defer conn.Close()
	return fetchPageOver(conn)
}

func fetchPageOver(conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(3 * failoverLimit)); err != nil {
		return err
	}
	if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: web\r\n\r\n"); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && string(body) != "page\n" {
		err = fmt.Errorf("%s: %q", resp.Status, body)
	}
	return err
}

// holds reports whether a node's host routes the public address to its VPC.
func (l *failoverLab) holds(t *testing.T, n *rig.Node) bool {
	out, err := exec.Command("ip", "-n", l.net.ns(index(l.Cluster, n)), "route", "show", l.public).Output()
	must(t, err)
	return len(out) > 0
}

func (l *failoverLab) moved(t *testing.T) bool {
	return slices.ContainsFunc(l.Nodes, func(n *rig.Node) bool { return n != l.owner && l.holds(t, n) })
}

// measure watches for longer than a lease, and checks the longest time without an answer.
func (l *failoverLab) measure(t *testing.T, event string) {
	t.Helper()
	gaps := map[string]time.Duration{}
	for began := time.Now(); time.Since(began) < 3*fsm.LeaseTime/2; time.Sleep(100 * time.Millisecond) {
		for kind, last := range l.answers {
			gaps[kind] = max(gaps[kind], time.Since(*last.Load()).Round(100*time.Millisecond))
		}
	}
	t.Logf("%s: longest time between two answers: %v", event, gaps)
	if max(gaps["public"], gaps["private"]) >= failoverLimit {
		t.Errorf("%s: an outage of %s or more", event, failoverLimit)
	}
}

func (l *failoverLab) moves(t *testing.T, event string, fault func()) {
	t.Helper()
	fault()
	l.measure(t, event)
	if !l.moved(t) {
		t.Fatalf("%s: the address has not moved", event)
	}
}

// returns waits until the load balancer's addresses are on different nodes again.
func (l *failoverLab) returns(t *testing.T) {
	t.Helper()
	must(t, l.Ready(soon(t)))
	waitFor(t, "the address to return", func() error {
		if l.moved(t) {
			return errors.New("another node has it")
		}
		return nil
	})
	l.measure(t, "move back to a node without a proxy")
}

// restarts checks that an open connection survives and new ones succeed, without the daemon and with the next.
func (l *failoverLab) restarts(t *testing.T, event string, stop func() error) {
	t.Helper()
	conn, err := net.DialTimeout("tcp", l.public+":80", patience)
	must(t, err)
	defer conn.Close()
	must(t, fetchPageOver(conn))
	must(t, stop())
	l.measure(t, event+", no daemon")
	l.net.ip("neigh flush dev %s", l.net.id) // the host must still answer ARP
	must(t, fetchPageOver(conn))
	must(t, l.owner.Start())
	l.measure(t, event+", next daemon")
	must(t, fetchPageOver(conn))
	must(t, l.Ready(soon(t)))
	if l.moved(t) {
		t.Fatalf("%s: the address has moved", event)
	}
}
