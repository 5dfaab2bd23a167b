package fsm

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// LoadBalancerID is "elb-" and 16 hex digits, which the load balancer's ARN has. Requests use the ARN or the name.
type LoadBalancerID string

// LoadBalancer is an Application or Network Load Balancer. It has an interface in each of its subnets, whose Manager is
// its ID.
type LoadBalancer struct {
	Meta
	ID         LoadBalancerID    `cbor:"1,keyasint"`
	Account    AccountID         `cbor:"2,keyasint"`
	Name       string            `cbor:"3,keyasint"`
	VPC        VPCID             `cbor:"4,keyasint"`
	Internal   bool              `cbor:"5,keyasint,omitempty"` // its interfaces have no public addresses
	Groups     []SecurityGroupID `cbor:"6,keyasint,omitempty"` // of the interfaces; none: everybody may connect
	Listeners  []Listener        `cbor:"7,keyasint,omitempty"` // in order of their ports
	Attributes []Tag             `cbor:"8,keyasint,omitempty"` // that differ from the defaults, by key
	Created    int64             `cbor:"9,keyasint"`           // Unix ms
	Tags       []Tag             `cbor:"10,keyasint,omitempty"`
	Drawn      []SubnetID        `cbor:"11,keyasint,omitempty"` // of an internal one: where its owner did not choose the private address
	Enforces   bool              `cbor:"12,keyasint,omitempty"` // its owner has said that Groups also judge PrivateLink traffic; AWS tells it only then

	Application bool `cbor:"13,keyasint,omitempty"` // false: a Network Load Balancer
	// IPAddressType is DualStack, DualStackWithoutPublicIPv4, or empty for IPv4. Unless it is empty, each interface has
	// one IPv6 address.
	IPAddressType string `cbor:"14,keyasint,omitempty"`
	// ChosenIPv6 lists the subnets in which the owner chose the IPv6 address.
	ChosenIPv6 []SubnetID `cbor:"15,keyasint,omitempty"`
	// ExemptsPrivateLink is the opposite of Enforces. It is only stored: no PrivateLink traffic reaches a load balancer.
	ExemptsPrivateLink bool `cbor:"16,keyasint,omitempty"`
	// Domain is the cluster's name at the creation of a public one. "" gives it a DNS name of AWS's form.
	Domain string `cbor:"17,keyasint,omitempty"`
}

// DualStackWithoutPublicIPv4 is the IP address type of a load balancer that the internet reaches only by IPv6.
const DualStackWithoutPublicIPv4 = "dualstack-without-public-ipv4"

// Protocols of listeners and target groups, as the API names them.
const (
	ProtocolTCP   = "TCP"
	ProtocolUDP   = "UDP"
	ProtocolBoth  = "TCP_UDP"
	ProtocolTLS   = "TLS"
	ProtocolHTTP  = "HTTP"
	ProtocolHTTPS = "HTTPS"
)

// Values of TargetGroup.ProtocolVersion.
const (
	VersionHTTP1 = "HTTP1"
	VersionHTTP2 = "HTTP2"
	VersionGRPC  = "GRPC"
)

// TargetGroupID is "tg-" and 16 hex digits, which the group's ARN has.
type TargetGroupID string

// TargetGroup has the instances or addresses to which a load balancer sends connections.
type TargetGroup struct {
	Meta
	ID         TargetGroupID `cbor:"1,keyasint"`
	Account    AccountID     `cbor:"2,keyasint"`
	Name       string        `cbor:"3,keyasint"`
	VPC        VPCID         `cbor:"4,keyasint"`
	Protocol   string        `cbor:"5,keyasint"`
	Port       uint16        `cbor:"6,keyasint"`           // of targets that have none of their own
	Addresses  bool          `cbor:"7,keyasint,omitempty"` // targets are IP addresses, not instances
	Check      HealthCheck   `cbor:"8,keyasint"`
	Targets    []Target      `cbor:"9,keyasint,omitempty"`  // by ID and port
	Attributes []Tag         `cbor:"10,keyasint,omitempty"` // that differ from the defaults, by key
	Created    int64         `cbor:"11,keyasint"`           // Unix ms
	Tags       []Tag         `cbor:"12,keyasint,omitempty"`

	ProtocolVersion string `cbor:"13,keyasint,omitempty"` // set exactly for HTTP and HTTPS groups
	IPv6            bool   `cbor:"14,keyasint,omitempty"` // targets are reached by IPv6
}

// IsHTTP reports whether the group is for an Application Load Balancer.
func (x *TargetGroup) IsHTTP() bool { return x.Protocol == ProtocolHTTP || x.Protocol == ProtocolHTTPS }

// HealthCheck says how the targets of a group are examined.
type HealthCheck struct {
	Protocol  string `cbor:"1,keyasint"`           // TCP, HTTP or HTTPS
	Port      uint16 `cbor:"2,keyasint,omitempty"` // 0: that of the target
	Path      string `cbor:"3,keyasint,omitempty"`
	Codes     string `cbor:"4,keyasint,omitempty"` // healthy HTTP or gRPC status codes: "200-399", "0,12"
	Interval  int32  `cbor:"5,keyasint"`           // seconds
	Timeout   int32  `cbor:"6,keyasint"`           // seconds
	Healthy   int32  `cbor:"7,keyasint"`           // successes in a row that make a target healthy
	Unhealthy int32  `cbor:"8,keyasint"`           // failures in a row that make it unhealthy
}

// Target is a member of a target group.
type Target struct {
	ID       string `cbor:"1,keyasint"`           // of an instance, or an IP address
	Port     uint16 `cbor:"2,keyasint"`           // never 0
	Zone     string `cbor:"3,keyasint,omitempty"` // as it was registered: "" or "all"
	Draining int64  `cbor:"4,keyasint,omitempty"` // Unix ms: until when it is listed after it was deregistered; it gets no new connections
}

// TargetHealth is the last change of a target's health that a node has found.
type TargetHealth struct {
	Meta
	Group   string `cbor:"1,keyasint"` // key of the target group
	Target  string `cbor:"2,keyasint"`
	Port    uint16 `cbor:"3,keyasint"`
	Healthy bool   `cbor:"4,keyasint,omitempty"`
	Why     string `cbor:"5,keyasint,omitempty"` // it is not healthy, in the words of the API's descriptions
	VPC     VPCID  `cbor:"6,keyasint"`           // of the group
	Boot    uint64 `cbor:"7,keyasint"`           // of the instance; what was found before its last start says nothing
}

var (
	// LoadBalancers has the load balancers of all accounts. The key is BalancerKey.
	LoadBalancers = NewTable(Schema[string, LoadBalancer]{
		Name: "load-balancer", Owner: func(x *LoadBalancer) AccountID { return x.Account }, ID: func(x *LoadBalancer) string { return string(x.ID) },
		Is: Resource{
			Type: "load-balancer", Prefix: "elb", Service: "elasticloadbalancing", Quota: QuotaNLBs, Limit: 50, Trail: "AWS::ElasticLoadBalancingV2::LoadBalancer",
			Needs: []string{"subnet", "security-group", "network-interface", "elastic-ip", "trust-store"},
		},
		Indexes: []TableIndex[LoadBalancer]{
			{ByVPC, func(x *LoadBalancer) []string { return Under(x.VPC) }},
			{ByName, func(x *LoadBalancer) []string { return Under(strings.ToLower(x.dnsLabel())) }},
		},
		QuotaFor: func(x *LoadBalancer) string {
			if x.Application {
				return QuotaALBs
			}
			return QuotaNLBs
		},
	})
	// TargetGroups has the target groups of all accounts. The key is BalancerKey.
	TargetGroups = NewTable(Schema[string, TargetGroup]{
		Name: "target-group", Owner: func(x *TargetGroup) AccountID { return x.Account }, ID: func(x *TargetGroup) string { return string(x.ID) }, Watch: dropHealth,
		Is: Resource{
			Type: "target-group", Prefix: "tg", Service: "elasticloadbalancing", Quota: "target-groups", Limit: 3_000, Trail: "AWS::ElasticLoadBalancingV2::TargetGroup",
			Needs: []string{"vpc", "instance"},
		},
		Indexes: []TableIndex[TargetGroup]{{ByVPC, func(x *TargetGroup) []string { return Under(x.VPC) }}},
	})
	// TargetHealths has what nodes have found out about targets. The key is TargetHealthKey.
	TargetHealths = NewTable(Schema[string, TargetHealth]{
		Name: "target-health", Indexes: []TableIndex[TargetHealth]{{ByVPC, func(x *TargetHealth) []string { return Under(x.VPC) }}},
	})
)

// BalancerKey returns the key of an account's load balancer or target group.
func BalancerKey(account AccountID, name string) string { return Key(string(account), name) }

// Key returns the load balancer's key.
func (x *LoadBalancer) Key() string { return BalancerKey(x.Account, x.Name) }

// Key returns the group's key.
func (x *TargetGroup) Key() string { return BalancerKey(x.Account, x.Name) }

// TargetHealthKey returns the key of a target's health.
func TargetHealthKey(group, target string, port uint16) string {
	return Key(group, target, strconv.Itoa(int(port)))
}

// Key returns the health's key.
func (x *TargetHealth) Key() string { return TargetHealthKey(x.Group, x.Target, x.Port) }

// ARN returns the load balancer's ARN.
func (x *LoadBalancer) ARN(region string) string {
	return balancingARN(region, x.Account, "loadbalancer/"+x.Path())
}

// Path returns the part of the load balancer's ARN that the ARNs of its listeners share.
func (x *LoadBalancer) Path() string {
	kind := "net/"
	if x.Application {
		kind = "app/"
	}
	return kind + x.Name + "/" + strings.TrimPrefix(string(x.ID), "elb-")
}

// ListenerARN returns the ARN of one of the load balancer's listeners.
func (x *LoadBalancer) ListenerARN(region string, l Listener) string {
	return balancingARN(region, x.Account, "listener/"+x.Path()+"/"+l.ID)
}

// RuleARN returns the ARN of a listener's rule. The default rule has the ID of its listener.
func (x *LoadBalancer) RuleARN(region, listenerID, ruleID string) string {
	return balancingARN(region, x.Account, "listener-rule/"+x.Path()+"/"+listenerID+"/"+ruleID)
}

// Path returns the resource part of the group's ARN.
func (x *TargetGroup) Path() string {
	return "targetgroup/" + x.Name + "/" + strings.TrimPrefix(string(x.ID), "tg-")
}

// ARN returns the group's ARN.
func (x *TargetGroup) ARN(region string) string {
	return balancingARN(region, x.Account, x.Path())
}

func balancingARN(region string, account AccountID, rest string) string {
	return "arn:aws:elasticloadbalancing:" + region + ":" + string(account) + ":" + rest
}

// HealthOf returns what is known of a target whose instance is in this start of it.
func HealthOf(v *View, group *TargetGroup, t Target, boot uint64) (x TargetHealth, known bool) {
	x, known = TargetHealths.Get(v, TargetHealthKey(group.Key(), t.ID, t.Port))
	return x, known && x.Boot == boot
}

// Healths returns a function that tells what is known of the group's targets.
func (x *TargetGroup) Healths(v *View) func(Target) (TargetHealth, bool) {
	find := x.Finder(v)
	return func(t Target) (TargetHealth, bool) {
		i, _, _ := find(t)
		return HealthOf(v, x, t, i.Boot)
	}
}

// Finder returns a function that finds the instance that a target of the group means, and the target's address.
func (x *TargetGroup) Finder(v *View) func(Target) (i Instance, address string, ok bool) {
	if !x.Addresses {
		return func(t Target) (Instance, string, bool) {
			i, ok := Instances.Get(v, InstanceID(t.ID))
			if !ok || !x.IPv6 {
				return i, i.Address, ok && i.VPC == x.VPC
			}
			n, _ := Interfaces.Get(v, i.Interface)
			if len(n.Six) == 0 {
				return i, "", false
			}
			return i, n.Six[0], i.VPC == x.VPC
		}
	}
	holders := map[string]InstanceID{}
	for _, n := range Interfaces.By(v, ByVPC, string(x.VPC)) {
		for _, a := range append(n.Held(), n.HeldSix()...) {
			holders[a] = n.Instance
		}
	}
	return func(t Target) (Instance, string, bool) {
		i, ok := Instances.Get(v, cmp.Or(holders[t.ID], holders[sixPrefixOf(t.ID)]))
		return i, t.ID, ok
	}
}

// BalancersOf returns the load balancers with a listener that sends to a target group.
func BalancersOf(v *View, group TargetGroup) (out []LoadBalancer) {
	for _, x := range LoadBalancers.By(v, ByVPC, string(group.VPC)) {
		if slices.Contains(x.TargetGroupKeys(), group.Key()) {
			out = append(out, x)
		}
	}
	return out
}

// dropHealth removes what is known of targets that a group has no more.
func dropHealth(w *Writer, key string, _, now *TargetGroup) {
	has := map[string]bool{}
	if now != nil {
		for _, t := range now.Targets {
			has[TargetHealthKey(key, t.ID, t.Port)] = true
		}
	}
	for _, x := range Collect(TargetHealths.Scan(&w.View, Key(key, ""))) {
		if !has[x.Key()] {
			TargetHealths.Delete(w, x.Key())
		}
	}
}
