//go:build system

package test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"hive/node/admin"
	"hive/test/rig"
)

// endpointSite is a network with hosts for nodes and a last one for a client.
type endpointSite struct {
	*network
	dir, floating string
	client        int
	env           []string
}

func newEndpointSite(t *testing.T, hosts int) *endpointSite {
	w := newNetwork(t, hosts+1)
	s := &endpointSite{network: w, dir: shortDir(t), floating: w.net + ".100", client: hosts}
	s.env = []string{"FLOATING=" + s.floating, "no_proxy=*", "AWS_EC2_METADATA_DISABLED=true"}
	s.ip("-n %s route del default", s.ns(s.client))
	s.write("resolv.conf", "nameserver 127.0.0.1\n")
	return s
}

func (s *endpointSite) write(name, content string) string {
	must(s.t, os.WriteFile(s.dir+"/"+name, []byte(content), 0o600))
	return s.dir + "/" + name
}

// daemon runs a program on a host until the test ends.
func (s *endpointSite) daemon(host int, argv ...string) {
	cmd := exec.Command("ip", slices.Concat([]string{"netns", "exec", s.ns(host)}, argv)...)
	cmd.Stderr = s.t.Output()
	must(s.t, cmd.Start())
	s.t.Cleanup(func() {
		must(s.t, cmd.Process.Kill())
		if err := cmd.Wait(); cmd.ProcessState.Exited() {
			s.t.Errorf("%s ended early: %v", argv[0], err)
		}
	})
}

// startResolver gives the client a recursive resolver whose root zone has the delegations that an operator would add.
func (s *endpointSite) startResolver() {
	zone := s.write("root.zone", `. 60 SOA root. root. 1 60 60 60 60
. 60 NS root.
root. 60 A 127.0.0.1
cloud.example.com. 60 NS ns.cloud.example.com.
ns.cloud.example.com. 60 A `+s.floating+`
example.org. 60 NS ns.cloud.example.com.
`)
	s.daemon(s.client, "/usr/sbin/unbound", "-d", "-c", s.write("unbound.conf", `server:
  username: ""
  chroot: ""
  pidfile: ""
  use-syslog: no
  do-ip6: no
  module-config: iterator
  qname-minimisation-strict: yes
  use-caps-for-id: yes
remote-control:
  control-enable: no
auth-zone:
  name: "."
  for-downstream: no
  zonefile: "`+zone+"\"\n"))
}

// try runs a script on the client. `ip netns exec` gives it a mount namespace of its own.
func (s *endpointSite) try(script string) (string, error) {
	script = "cd " + s.dir + "; mount --bind resolv.conf /etc/resolv.conf\n" + script
	return command(s.t, s.env, append(s.wrap(s.client), "bash", "-euc", script)...)
}

// await repeats a script until its output matches a regular expression.
func (s *endpointSite) await(script, want string) {
	s.t.Helper()
	waitFor(s.t, script, func() error {
		out, err := s.try(script)
		if err == nil && !regexp.MustCompile("(?s)"+want).MatchString(out) {
			err = fmt.Errorf("got %q, want %q", out, want)
		}
		return err
	})
}

func (s *endpointSite) hive(n *rig.Node, args ...string) string {
	s.t.Helper()
	out, err := n.Command(soon(s.t), args...)
	must(s.t, err)
	return string(out)
}

// holders returns the hosts whose kernel has an address.
func (s *endpointSite) holders(address string) (hosts []int) {
	for i := range s.client {
		out, err := command(s.t, nil, "ip", "-n", s.ns(i), "addr", "show", "to", address)
		if must(s.t, err); out != "" {
			hosts = append(hosts, i)
		}
	}
	return hosts
}

// awaitHolder waits until exactly one host, other than former, has the floating address and answers at it.
func (s *endpointSite) awaitHolder(former int) (holder int) {
	s.t.Helper()
	waitFor(s.t, "one holder", func() error {
		hosts := s.holders(s.floating)
		if len(hosts) != 1 || hosts[0] == former {
			return fmt.Errorf("the hosts %v have the address", hosts)
		}
		holder = hosts[0]
		conn, err := net.DialTimeout("tcp", s.floating+":9999", 200*time.Millisecond)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return holder
}

func TestOneEndpoint(t *testing.T) {
	t.Parallel()
	s := newEndpointSite(t, 3)
	for host := range 3 { // listens as the local resolvers of systemd and libvirt do
		s.ip("-n %s link add virbr0 up type bridge", s.ns(host))
		s.ip("-n %s addr add 192.168.122.1/24 dev virbr0", s.ns(host))
		s.ip("-n %s addr add 127.0.0.53/8 dev lo", s.ns(host))
		s.daemon(host, "/usr/sbin/dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file", "--no-resolv",
			"--bind-dynamic", "--interface=virbr0", "--listen-address=127.0.0.53")
	}
	c := form(t, 3, s.options, func(o *rig.Options) {
		o.Init = []string{"--cluster-name", "cloud.example.com", "--floating-address", s.floating,
			"--address-pool", s.net + ".32/28"}
	})
	s.env = slices.Concat(s.env, root(c).env(), []string{
		"AWS_CA_BUNDLE=" + c.CA, "CURL_CA_BUNDLE=" + c.CA, "AWS_ENDPOINT_URL=https://cloud.example.com:9999",
	})
	holder := s.awaitHolder(-1)
	s.startResolver()
	s.await("dig @$FLOATING +tcp cloud.example.com SOA", `flags: qr aa rd;.*ns\.cloud\.example\.com`)
	s.await("dig +short a.b.cloud.example.com", s.floating)
	s.await("dig cloud.example.com AAAA", "NOERROR.*ANSWER: 0.*SOA")
	s.await("dig @$FLOATING example.net", "REFUSED")
	fingerprint := sh(t, s.dir, "openssl x509 -in "+c.CA+" -outform DER | sha256sum")[:64]
	s.await(program(t)+" status --hive-dir "+c.Nodes[0].Dir, "Cluster name: cloud.example.com\nFloating address: "+
		s.floating+", held by n-node.*hive login https://cloud.example.com:9999 --ca-fingerprint sha256:"+fingerprint)
	s.checkRefusals(c.Nodes[0])
	s.checkHostNames()
	shared := s.shareThroughConsole(c.Nodes[(holder+1)%3])
	s.checkHostedZones(c.Nodes[0])
	s.checkFailover(c, shared)

	former := s.floating
	s.floating = s.net + ".101"
	s.hive(c.Nodes[1], "cluster", "settings", "endpoint.address="+s.floating, "endpoint.name=hive.example.net")
	s.awaitHolder(-1)
	s.await("dig +short example.org NS @"+s.floating, `^ns\.hive\.example\.net`)
	s.await("curl -sS --connect-to ::"+s.floating+": https://photos.hive.example.net:9999/k", "AccessDenied")
	if hosts := s.holders(former); hosts != nil {
		t.Errorf("the hosts %v still have the former address", hosts)
	}
}

func (s *endpointSite) checkRefusals(n *rig.Node) {
	for args, want := range map[string]string{
		"cluster settings endpoint.address=" + s.net + ".33":        "is in the address pool",
		"cluster settings endpoint.address=" + s.addr(1):            "in use by n-node2",
		"cluster settings endpoint.address=" + s.addr(s.client):     "in use by another host",
		"cluster settings endpoint.address=203.0.113.10":            "not in the network of any",
		"cluster settings endpoint.domain.example.org=000000000001": "not found",
		"network pool add " + s.net + ".96/28":                      "contains the floating address",
	} {
		_, err := n.Command(soon(s.t), strings.Fields(args)...)
		refused(s.t, fmt.Sprint(err), err, want)
	}
}

// checkHostNames uses a bucket and S3 Control under each of their host names, with verified TLS.
func (s *endpointSite) checkHostNames() {
	s.write("hosts.py", `import boto3, botocore.config, os
def client(service, host, style="virtual"):
    config = botocore.config.Config(s3={"addressing_style": style})
    return boto3.client(service, endpoint_url="https://%s:9999" % host, config=config)
s3 = client("s3", os.environ["FLOATING"], "path")
s3.create_bucket(Bucket="photos", CreateBucketConfiguration={"LocationConstraint": s3.meta.region_name})
s3.put_object(Bucket="photos", Key="a b+c", Body=b"content")
for host in "cloud.example.com", "s3.cloud.example.com":
    for style in "path", "virtual":
        assert client("s3", host, style).get_object(Bucket="photos", Key="a b+c")["Body"].read() == b"content"
    account = client("sts", host).get_caller_identity()["Account"]
    client("s3control", host).list_access_points(AccountId=account)
`)
	s.await("curl -sS https://photos.s3-website.cloud.example.com:9999/", "<html>.*NoSuchBucket")
	_, err := s.try("/usr/bin/python3 hosts.py")
	must(s.t, err)
}

// shareThroughConsole signs in at the endpoint with a link of the given node, and returns a link to an object.
func (s *endpointSite) shareThroughConsole(n *rig.Node) string {
	var link admin.ConsoleLink
	hiveJSON(s.t, n, &link, "console")
	secret, ok := strings.CutPrefix(link.Link, "https://cloud.example.com:9443/sign-in#")
	if !ok {
		s.t.Fatalf("the console's link is %s", link.Link)
	}
	signIn := "curl -fsS -c cookies " + link.URL + `-/session -d '{"Link":"` + secret + `"}'`
	s.await(signIn, `"endpoint":"https://cloud.example.com:9999"`)
	out, err := s.try("curl -fsS -b cookies " + link.URL + `-/share -d '{"Bucket":"photos","Key":"a b+c","Seconds":3600}'`)
	must(s.t, err)
	var shared struct{ URL string }
	must(s.t, json.Unmarshal([]byte(out), &shared))
	if !strings.HasPrefix(shared.URL, "https://cloud.example.com:9999/photos/") {
		s.t.Errorf("the share link is %s", shared.URL)
	}
	if out, err := s.try(signIn); err == nil {
		s.t.Errorf("the link worked twice: %s", out)
	}
	return shared.URL
}

func (s *endpointSite) checkHostedZones(n *rig.Node) {
	account, owner := tenant(s.t, n, "owner")
	_, other := tenant(s.t, n, "other")
	s.hive(n, "cluster", "settings", "endpoint.domain.example.org="+account)
	script := s.write("zones.py", `import boto3, sys
endpoint, address, *names = sys.argv[1:]
dns, ec2 = (boto3.client(service, endpoint_url=endpoint) for service in ("route53", "ec2"))
for name in names:
    more = {}
    if name.startswith("private."):
        vpc = ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
        more["VPC"] = {"VPCId": vpc, "VPCRegion": ec2.meta.region_name}
    zone = dns.create_hosted_zone(Name=name, CallerReference=name, **more)
    id = zone["HostedZone"]["Id"]
    dns.change_resource_record_sets(HostedZoneId=id, ChangeBatch={"Changes": [{"Action": "CREATE", "ResourceRecordSet":
        {"Name": "www." + name, "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": address}]}}]})
    if not more:
        ns = dns.list_resource_record_sets(HostedZoneId=id)["ResourceRecordSets"][0]["ResourceRecords"][0]["Value"]
        print(*zone["DelegationSet"]["NameServers"], ns)
`)
	create := func(k key, args ...string) string {
		out, err := command(s.t, k.env(), append([]string{"/usr/bin/python3", script, n.Endpoint()}, args...)...)
		must(s.t, err)
		return out
	}
	out := create(other, "192.0.2.66", "example.org", "shop.example.org", "cloud.example.com", "example.net")
	out += create(owner, "192.0.2.1", "private.example.org", "example.org")
	if out != strings.Repeat("ns.aws.internal ns.aws.internal.\n", 4)+"ns.cloud.example.com ns.cloud.example.com.\n" {
		s.t.Errorf("name servers of the zones:\n%s", out)
	}
	s.await("dig +short www.example.org @$FLOATING", "^192.0.2.1\n$")
	s.await("dig +short www.example.org", "^192.0.2.1\n$")
	s.await("dig www.example.org MX", `(?i)NOERROR.*ANSWER: 0.*SOA\sns\.cloud\.example\.com`)
	s.await("dig www.shop.example.org", "NXDOMAIN")
	s.await("dig www.private.example.org", "NXDOMAIN")
	s.await("dig www.example.net @$FLOATING", "REFUSED")
	s.await("dig +short www.cloud.example.com", s.floating)
}

// checkFailover measures from each fault until the old host has lost the address and a client connects to the new one.
func (s *endpointSite) checkFailover(c *rig.Cluster, shared string) {
	t := s.t
	kill := func(i int) { must(t, c.Nodes[i].Kill()) }
	start := func(i int) { must(t, c.Nodes[i].Start()) }
	cable := func(i int, state string) { s.ip("-n %s link set p%d %s", s.sw(), i, state) }
	node := func(args ...string) func(int) {
		return func(i int) { s.hive(c.Nodes[i], slices.Concat([]string{"node"}, args, []string{c.Nodes[i].Name})...) }
	}
	for _, fault := range []struct {
		name         string
		cause, clear func(int)
	}{
		{"kill -9", kill, start},
		{"host failure", func(i int) { kill(i); cable(i, "down") }, func(i int) { cable(i, "up"); start(i) }},
		{"partition", s.isolate, s.heal},
		{"stop", func(i int) { must(t, c.Nodes[i].Signal(syscall.SIGTERM)) },
			func(i int) { must(t, c.Nodes[i].Exited(soon(t))); start(i) }},
		{"drain", node("drain", "--instances-only", "--yes"), node("undrain")},
	} {
		former := s.awaitHolder(-1)
		began := time.Now()
		fault.cause(former)
		s.awaitHolder(former)
		within(t, "the move after "+fault.name, 5*time.Second, time.Since(began))
		s.await("dig +short @$FLOATING www.example.org; curl -fsS -m 10 '"+shared+"'", "^192.0.2.1\ncontent$")
		fault.clear(former)
		must(t, c.Ready(soon(t)))
		settled(t, c.Nodes[former].Dir, patience)
	}
}

func TestInitChecksTheEndpointFirst(t *testing.T) {
	t.Parallel()
	s := newEndpointSite(t, 1)
	n := &rig.Node{Bin: program(t), Wrap: s.wrap(0), Dir: s.dir + "/node"}
	initialize := func(flags string) (string, error) {
		args := strings.Fields("init --region eu-west-1 --node node1 --hive-dir " + n.Dir + " " + flags)
		return command(t, nil, slices.Concat(n.Wrap, []string{n.Bin}, args)...)
	}
	t.Cleanup(func() { _, err := n.Command(context.Background(), "stop"); must(t, err) })
	for flags, want := range map[string]string{
		"--cluster-name https://cloud.example.com": "without scheme or port",
		"--floating-address " + s.addr(0):          "in use by this host",
		"--floating-address " + s.addr(s.client):   "in use by another host",
		"--floating-address " + s.net + ".255":     "broadcast address",
		"--floating-address 203.0.113.10":          "not in the network of any",
		"--address-pool many":                      "expected a range",
		"--address-pool " + s.net + ".0/28":        "contains a node's address",

		"--address-pool " + s.net + ".96/28 --floating-address " + s.floating: "contains the floating address",
	} {
		out, err := initialize(flags)
		refused(t, out, err, want)
		if _, err := os.Stat(n.Dir); !errors.Is(err, os.ErrNotExist) {
			t.Fatalf("%s: the directory was created: %v", flags, err)
		}
	}
	out, err := initialize("--cluster-name cloud.example.com --floating-address " + s.floating) // without --bind
	must(t, err)
	login := regexp.MustCompile(`hive login https://cloud.example.com:9999 --ca-fingerprint sha256:\w{64}\n$`)
	if !login.MatchString(out) {
		t.Errorf("init does not end with the login command:\n%s", out)
	}
	_, err = s.try("curl -fsS --cacert node/ca.pem https://$FLOATING:9443/-/session")
	must(t, err)
	s.hive(n, "cluster", "settings", "endpoint.address=")
	s.await("dig +short s3.cloud.example.com @"+s.addr(0), "^"+s.addr(0)+"\n$")
}

// The original has no instances, so that it needs its BGP session for the floating address alone.
func TestARoutedFloatingAddressMovesToAStandbyOnlyAfterPromotion(t *testing.T) {
	t.Parallel()
	const routed = "203.0.113.10"
	s := newEndpointSite(t, 2)
	config := "router id " + s.addr(s.client) + ";\nprotocol device {}\nprotocol kernel { ipv4 { export all; }; }\n"
	for host := range 2 {
		config += "protocol bgp { local as 65001; neighbor " + s.addr(host) +
			" as 64512; passive; ipv4 { import all; export none; }; }\n"
	}
	s.daemon(s.client, "/usr/sbin/bird", "-f", "-c", s.write("bird.conf", config), "-s", s.dir+"/bird.ctl")
	original := form(t, 1, s.options, func(o *rig.Options) { o.Init = []string{"--cap", "api,s3,ebs"} })
	n := original.Nodes[0]
	s.hive(n, "network", "bgp", "add", s.addr(s.client), "--asn", "65001")
	s.hive(n, "cluster", "settings", "endpoint.address="+routed)
	connect := "curl -fsS -m 5 https://" + routed + ":9443/-/session --cacert "
	s.await(connect+original.CA, routed)

	keyFile := s.write("backup.key", s.hive(n, "backup", "key"))
	s.hive(n, "backup", "create", "--data", "--to", s.dir+"/backups")
	standby := rig.Made(rig.Options{
		Bin: n.Bin, Dir: shortDir(t), Nodes: 1, IPs: []string{s.addr(1)}, Wrap: func(int) []string { return s.wrap(1) },
	}, original.AccessKey, original.Secret)
	t.Cleanup(func() { must(t, standby.Kill()) })
	must(t, standby.Restore(soon(t), s.dir+"/backups", keyFile))
	s.await(n.Bin+" status --hive-dir "+standby.Nodes[0].Dir, "not claimed in standby.*login https://"+s.addr(1))
	s.await(n.Bin+" console --hive-dir "+standby.Nodes[0].Dir, "^https://"+s.addr(1))
	s.hive(n, "cluster", "settings", "endpoint.address=")
	s.await("ip route show "+routed, "^$")
	if slices.Contains(s.holders(routed), 1) {
		t.Error("the standby has claimed the address")
	}
	s.hive(standby.Nodes[0], "backup", "promote", "--yes")
	s.await(connect+standby.Nodes[0].Dir+"/ca.pem", routed)
}
