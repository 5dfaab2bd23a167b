package elb

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// attribute is a setting of a load balancer, a target group or a listener. One with neither words nor a largest number always has its usual value here.
type attribute struct {
	key, usual string
	words      []string // that the value can be
	most       int      // of a number from 0 on
	// refuses says why the resource cannot have a value, before the other checks do. nil: it has no reasons of its own.
	refuses func(value string) error
}

const yes, no = "true", "false"

var yesOrNo = []string{yes, no}

// Attributes that operations follow themselves.
const (
	deletionProtection = "deletion_protection.enabled"
	deregistrationTime = "deregistration_delay.timeout_seconds"
)

// balancerAttributes returns the attributes of network load balancers. Source: "LoadBalancerAttribute", Elastic Load Balancing API Reference.
func balancerAttributes(x *fsm.LoadBalancer) []attribute {
	return []attribute{
		{key: "access_logs.s3.bucket"},
		{key: "access_logs.s3.enabled", usual: no},
		{key: "access_logs.s3.prefix"},
		{key: deletionProtection, usual: no, words: yesOrNo},
		{key: fsm.ClientRouting, usual: "any_availability_zone", words: []string{fsm.ZoneAffinity, fsm.PartialZoneAffinity, "any_availability_zone"}},
		{key: "ipv6.deny_all_igw_traffic", usual: strconv.FormatBool(x.Internal)},
		{key: "load_balancing.cross_zone.enabled", usual: no, words: yesOrNo},
		{key: "secondary_ips.auto_assigned.per_subnet", usual: "0"},
		{key: "zonal_shift.config.enabled", usual: no},
	}
}

// groupAttributes returns the attributes of the target groups of network load balancers. Source: "TargetGroupAttribute", as above. Records keep
// only what differs from the defaults, so a new default would change existing groups. That is why connections are never ended and the client's address
// is always preserved unless the owner says otherwise, also where AWS has other defaults.
func groupAttributes(x *fsm.TargetGroup) []attribute {
	const health = "target_group_health."
	return []attribute{
		{key: fsm.EndDeregistered, usual: no, words: yesOrNo},
		{key: deregistrationTime, usual: "300", most: 3600},
		{key: fsm.CrossZone, usual: "use_load_balancer_configuration", words: []string{yes, no, "use_load_balancer_configuration"}},
		{key: fsm.PreserveClientIP, usual: yes, words: yesOrNo, refuses: func(value string) error {
			if value != no || x.Protocol == fsm.ProtocolTCP {
				return nil
			}
			return unsuitable("Client IP preservation cannot be disabled for target groups with the %s protocol: use a group with TCP.", x.Protocol)
		}},
		{key: "proxy_protocol_v2.enabled", usual: no},
		{key: fsm.Stickiness, usual: no, words: yesOrNo},
		{key: "stickiness.type", usual: "source_ip", refuses: func(value string) error {
			if !slices.Contains([]string{"lb_cookie", "app_cookie", "source_ip_dest_ip", "source_ip_dest_ip_proto"}, value) {
				return nil
			}
			return unsuitable("Stickiness type '%s' is not supported for target groups with the %s protocol", value, x.Protocol)
		}},
		{key: health + "dns_failover.minimum_healthy_targets.count", usual: "1"},
		{key: health + "dns_failover.minimum_healthy_targets.percentage", usual: "off"},
		{key: health + "unhealthy_state_routing.minimum_healthy_targets.count", usual: "1"},
		{key: health + "unhealthy_state_routing.minimum_healthy_targets.percentage", usual: "off"},
		{key: fsm.EndUnhealthy, usual: no, words: yesOrNo},
		{key: "target_health_state.unhealthy.draining_interval_seconds", usual: "0"},
	}
}

// listenerAttributes returns the attributes of the listeners of network load balancers. Source: "ListenerAttribute", as above. A UDP listener has none.
func listenerAttributes(l *fsm.Listener) []attribute {
	if l.Protocol == fsm.ProtocolUDP {
		return nil
	}
	return []attribute{{key: "tcp.idle_timeout.seconds", usual: "350"}}
}

// check refuses a value that the attribute cannot have.
func (a attribute) check(value string) error {
	if a.refuses != nil {
		if err := a.refuses(value); err != nil {
			return err
		}
	}
	n, err := strconv.Atoi(value)
	switch {
	case value == a.usual, slices.Contains(a.words, value):
		return nil
	case a.most > 0 && err == nil && n >= 0 && n <= a.most && strconv.Itoa(n) == value:
		return nil
	case a.most > 0:
		return invalid("The value of the attribute '%s' must be a number between 0 and %d, not '%s'", a.key, a.most, value)
	case a.words != nil:
		return invalid("The value of the attribute '%s' must be one of '%s', not '%s'", a.key, strings.Join(a.words, ", "), value)
	case a.usual == "":
		return unsuitable("The attribute '%s' is not supported. Omit it.", a.key)
	}
	return unsuitable("The attribute '%s' is always '%s' in Hive.", a.key, a.usual)
}

// valueOf returns the value that one of the attributes has.
func valueOf(have []fsm.Tag, of []attribute, key string) string {
	if i := slices.IndexFunc(have, func(t fsm.Tag) bool { return t.Key == key }); i >= 0 {
		return have[i].Value
	}
	return of[slices.IndexFunc(of, func(a attribute) bool { return a.key == key })].usual
}

// allValues returns the values of all attributes.
func allValues(have []fsm.Tag, of []attribute) (out []fsm.Tag) {
	for _, a := range of {
		out = append(out, fsm.Tag{Key: a.key, Value: valueOf(have, of, a.key)})
	}
	return out
}

// alter returns attributes with changed ones. Usual values are not kept.
func alter(have []fsm.Tag, of []attribute, changes []fsm.Tag) ([]fsm.Tag, error) {
	out := slices.Clone(have)
	for _, t := range changes {
		i := slices.IndexFunc(of, func(a attribute) bool { return a.key == t.Key })
		if i < 0 {
			return nil, invalid("The attribute key '%s' is not recognized", t.Key)
		}
		if err := of[i].check(t.Value); err != nil {
			return nil, err
		}
		out = slices.DeleteFunc(out, func(o fsm.Tag) bool { return o.Key == t.Key })
		if t.Value != of[i].usual {
			out = append(out, t)
		}
	}
	slices.SortFunc(out, func(a, b fsm.Tag) int { return strings.Compare(a.Key, b.Key) })
	return out, nil
}

func balancerAttributesOut(x *fsm.LoadBalancer) []types.LoadBalancerAttribute {
	return operation.Each(allValues(x.Attributes, balancerAttributes(x)), func(t fsm.Tag) types.LoadBalancerAttribute {
		return types.LoadBalancerAttribute{Key: &t.Key, Value: &t.Value}
	})
}

// DescribeLoadBalancerAttributes describes the attributes of a load balancer.
func (s *Service) DescribeLoadBalancerAttributes(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeLoadBalancerAttributesInput,
) (*sdk.DescribeLoadBalancerAttributesOutput, error) {
	out := &sdk.DescribeLoadBalancerAttributesOutput{}
	return out, s.read(ctx, func(d *fsm.Draft) error {
		x, err := s.balancer(d, c, *in.LoadBalancerArn)
		out.Attributes = balancerAttributesOut(&x)
		return err
	})
}

// ModifyLoadBalancerAttributes changes attributes of a load balancer.
func (s *Service) ModifyLoadBalancerAttributes(
	ctx context.Context, c *principal.Caller, in *sdk.ModifyLoadBalancerAttributesInput,
) (*sdk.ModifyLoadBalancerAttributesOutput, error) {
	changes := operation.Each(in.Attributes, func(a types.LoadBalancerAttribute) fsm.Tag {
		return fsm.Tag{Key: aws.ToString(a.Key), Value: aws.ToString(a.Value)}
	})
	out := &sdk.ModifyLoadBalancerAttributesOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.balancer(d, c, *in.LoadBalancerArn)
		if err != nil {
			return err
		}
		if x.Attributes, err = alter(x.Attributes, balancerAttributes(&x), changes); err != nil {
			return err
		}
		fsm.LoadBalancers.Save(d, x.Key(), x)
		out.Attributes = balancerAttributesOut(&x)
		return nil
	})
}

func groupAttributesOut(x *fsm.TargetGroup) []types.TargetGroupAttribute {
	return operation.Each(allValues(x.Attributes, groupAttributes(x)), func(t fsm.Tag) types.TargetGroupAttribute {
		return types.TargetGroupAttribute{Key: &t.Key, Value: &t.Value}
	})
}

// DescribeTargetGroupAttributes describes the attributes of a target group.
func (s *Service) DescribeTargetGroupAttributes(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeTargetGroupAttributesInput,
) (*sdk.DescribeTargetGroupAttributesOutput, error) {
	out := &sdk.DescribeTargetGroupAttributesOutput{}
	return out, s.read(ctx, func(d *fsm.Draft) error {
		x, err := s.group(d, c, *in.TargetGroupArn)
		out.Attributes = groupAttributesOut(&x)
		return err
	})
}

// ModifyTargetGroupAttributes changes attributes of a target group.
func (s *Service) ModifyTargetGroupAttributes(
	ctx context.Context, c *principal.Caller, in *sdk.ModifyTargetGroupAttributesInput,
) (*sdk.ModifyTargetGroupAttributesOutput, error) {
	changes := operation.Each(in.Attributes, func(a types.TargetGroupAttribute) fsm.Tag {
		return fsm.Tag{Key: aws.ToString(a.Key), Value: aws.ToString(a.Value)}
	})
	out := &sdk.ModifyTargetGroupAttributesOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.group(d, c, *in.TargetGroupArn)
		if err != nil {
			return err
		}
		if x.Attributes, err = alter(x.Attributes, groupAttributes(&x), changes); err != nil {
			return err
		}
		fsm.TargetGroups.Save(d, x.Key(), x)
		out.Attributes = groupAttributesOut(&x)
		return nil
	})
}

func listenerAttributesOut(l *fsm.Listener) []types.ListenerAttribute {
	return operation.Each(allValues(l.Attributes, listenerAttributes(l)), func(t fsm.Tag) types.ListenerAttribute {
		return types.ListenerAttribute{Key: &t.Key, Value: &t.Value}
	})
}

// DescribeListenerAttributes describes the attributes of a listener.
func (s *Service) DescribeListenerAttributes(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeListenerAttributesInput,
) (*sdk.DescribeListenerAttributesOutput, error) {
	out := &sdk.DescribeListenerAttributesOutput{}
	return out, s.read(ctx, func(d *fsm.Draft) error {
		x, at, err := s.listener(d, c, *in.ListenerArn)
		if err == nil {
			out.Attributes = listenerAttributesOut(&x.Listeners[at])
		}
		return err
	})
}

// ModifyListenerAttributes changes attributes of a listener.
func (s *Service) ModifyListenerAttributes(
	ctx context.Context, c *principal.Caller, in *sdk.ModifyListenerAttributesInput,
) (*sdk.ModifyListenerAttributesOutput, error) {
	changes := operation.Each(in.Attributes, func(a types.ListenerAttribute) fsm.Tag {
		return fsm.Tag{Key: aws.ToString(a.Key), Value: aws.ToString(a.Value)}
	})
	out := &sdk.ModifyListenerAttributesOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, at, err := s.listener(d, c, *in.ListenerArn)
		if err != nil {
			return err
		}
		l := &x.Listeners[at]
		if l.Attributes, err = alter(l.Attributes, listenerAttributes(l), changes); err != nil {
			return err
		}
		fsm.LoadBalancers.Save(d, x.Key(), x)
		out.Attributes = listenerAttributesOut(l)
		return nil
	})
}
