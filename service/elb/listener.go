package elb

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// maxListeners is how many listeners a load balancer can have, as in AWS.
const maxListeners = 50

// maxInVPC is how many listeners the load balancers of a VPC can have together. Every node with an instance of the VPC has rules for each.
const maxInVPC = 200

// CreateListener gives a load balancer a port. As in AWS, a repeated request finds what the first one has made.
func (s *Service) CreateListener(ctx context.Context, c *principal.Caller, in *sdk.CreateListenerInput) (*sdk.CreateListenerOutput, error) {
	if err := s.supports(nil, in, "DefaultActions", "LoadBalancerArn", "Port", "Protocol", "Tags"); err != nil {
		return nil, err
	}
	switch {
	case in.Port == nil:
		return nil, invalid("A port must be specified")
	case in.Protocol == "":
		return nil, invalid("A listener protocol must be specified")
	}
	tags, err := s.retag(nil, adding(in.Tags))
	if err != nil {
		return nil, err
	}
	id, err := s.newID()
	if err != nil {
		return nil, err
	}
	out := &sdk.CreateListenerOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.balancer(d, c, *in.LoadBalancerArn)
		if err != nil {
			return err
		}
		l := fsm.Listener{ID: id, Protocol: string(in.Protocol), Port: uint16(*in.Port), Tags: tags}
		if err := s.forward(d, c, &x, &l, in.DefaultActions); err != nil {
			return err
		}
		if at := slices.IndexFunc(x.Listeners, func(o fsm.Listener) bool { return o.Port == l.Port }); at >= 0 {
			old := x.Listeners[at]
			if old.Protocol != l.Protocol || old.Group != l.Group || !slices.Equal(old.Tags, l.Tags) {
				return duplicate(*in.LoadBalancerArn)
			}
			out.Listeners = []types.Listener{s.listenerOut(rowOf(d.View(), x, old))}
			return nil
		}
		if len(x.Listeners) >= maxListeners {
			return bad("TooManyListeners", "The maximum number of listeners has been reached: %d", maxListeners)
		}
		all := 0
		for _, o := range fsm.LoadBalancers.ReadBy(d, fsm.ByVPC, string(x.VPC)) {
			all += len(o.Listeners)
		}
		if all >= maxInVPC {
			return bad("TooManyListeners", "The maximum number of listeners in the VPC '%s' has been reached: %d. Delete some, or use another VPC.", x.VPC, maxInVPC)
		}
		x.Listeners = append(slices.Clone(x.Listeners), l)
		saveListeners(d, &x)
		out.Listeners = []types.Listener{s.listenerOut(rowOf(d.View(), x, l))}
		return nil
	})
}

func duplicate(balancer string) error {
	return bad("DuplicateListener", "A listener already exists on this port for this load balancer '%s'", balancer)
}

func saveListeners(d *fsm.Draft, x *fsm.LoadBalancer) {
	slices.SortFunc(x.Listeners, func(a, b fsm.Listener) int { return int(a.Port) - int(b.Port) })
	fsm.LoadBalancers.Save(d, x.Key(), *x)
}

// forward checks a listener's protocol, and sets the target group that its actions name.
func (s *Service) forward(d *fsm.Draft, c *principal.Caller, x *fsm.LoadBalancer, l *fsm.Listener, actions []types.Action) error {
	if !slices.Contains(protocols, l.Protocol) {
		return bad("UnsupportedProtocol", "Listeners with the protocol '%s' are not supported: use 'TCP', 'UDP' or 'TCP_UDP'.", l.Protocol)
	}
	if actions != nil {
		arn, err := s.forwardedTo(actions)
		if err != nil {
			return err
		}
		g, err := s.group(d, c, arn)
		if err != nil {
			return err
		}
		l.Group = g.Key()
	}
	g, _ := fsm.TargetGroups.Read(d, l.Group)
	arn := g.ARN(s.cfg.Region)
	switch {
	case g.VPC != x.VPC:
		return unsuitable("The target group '%s' is in the VPC '%s', and the load balancer in '%s': both must be in the same one", arn, g.VPC, x.VPC)
	case g.Protocol != l.Protocol && g.Protocol != fsm.ProtocolBoth:
		return bad("IncompatibleProtocols", "The listener protocol '%s' is not compatible with the protocol '%s' of the target group '%s'", l.Protocol, g.Protocol, arn)
	}
	for _, user := range usersOf(d, g) {
		if user.ID != x.ID {
			return bad("TargetGroupAssociationLimit", "The following target groups cannot be associated with more than one load balancer: %s", arn)
		}
	}
	return nil
}

// forwardedTo returns the ARN of the only target group that the actions name, in one of two ways or in both.
func (s *Service) forwardedTo(actions []types.Action) (string, error) {
	if len(actions) != 1 {
		return "", bad("TooManyActions", "A listener must have exactly one default action, not %d", len(actions))
	}
	a := actions[0]
	if a.Type != types.ActionTypeEnumForward {
		return "", bad("InvalidLoadBalancerAction", "The action type '%s' is not valid with a network load balancer: use 'forward'.", a.Type)
	}
	if err := s.supports(operation.Constants{"Action.Order": "1"}, &a, "ForwardConfig", "TargetGroupArn", "Type"); err != nil {
		return "", err
	}
	arn := aws.ToString(a.TargetGroupArn)
	if a.ForwardConfig != nil {
		if f := a.ForwardConfig.TargetGroupStickinessConfig; f != nil && aws.ToBool(f.Enabled) {
			return "", unsuitable("Target group stickiness is not supported. Omit it.")
		}
		if n := len(a.ForwardConfig.TargetGroups); n != 1 {
			return "", unsuitable("A listener must forward to exactly one target group in Hive, not %d", n)
		}
		t := a.ForwardConfig.TargetGroups[0]
		if arn != "" && arn != aws.ToString(t.TargetGroupArn) {
			return "", invalid("The target group ARN and the forward configuration of an action must name the same target group")
		}
		if t.Weight != nil && *t.Weight != 1 {
			return "", unsuitable("The weight of a listener's only target group must be 1. Omit it.")
		}
		arn = aws.ToString(t.TargetGroupArn)
	}
	if arn == "" {
		return "", invalid("A target group ARN must be specified")
	}
	return arn, nil
}

// ModifyListener changes the port, the protocol or the target group of a listener.
func (s *Service) ModifyListener(ctx context.Context, c *principal.Caller, in *sdk.ModifyListenerInput) (*sdk.ModifyListenerOutput, error) {
	if err := s.supports(nil, in, "DefaultActions", "ListenerArn", "Port", "Protocol"); err != nil {
		return nil, err
	}
	out := &sdk.ModifyListenerOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, at, err := s.listener(d, c, *in.ListenerArn)
		if err != nil {
			return err
		}
		l := x.Listeners[at]
		if in.Port != nil {
			l.Port = uint16(*in.Port)
		}
		if in.Protocol != "" {
			l.Protocol = string(in.Protocol)
		}
		if err := s.forward(d, c, &x, &l, in.DefaultActions); err != nil {
			return err
		}
		if slices.ContainsFunc(x.Listeners, func(o fsm.Listener) bool { return o.Port == l.Port && o.ID != l.ID }) {
			return duplicate(x.ARN(s.cfg.Region))
		}
		if listenerAttributes(&l) == nil {
			l.Attributes = nil
		}
		x.Listeners[at] = l
		saveListeners(d, &x)
		out.Listeners = []types.Listener{s.listenerOut(rowOf(d.View(), x, l))}
		return nil
	})
}

// DeleteListener takes a port from a load balancer.
func (s *Service) DeleteListener(ctx context.Context, c *principal.Caller, in *sdk.DeleteListenerInput) (*sdk.DeleteListenerOutput, error) {
	return &sdk.DeleteListenerOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, at, err := s.listener(d, c, *in.ListenerArn)
		if err != nil {
			return err
		}
		x.Listeners = slices.Delete(x.Listeners, at, at+1)
		saveListeners(d, &x)
		return nil
	})
}

// listenerRow is a listener with its load balancer and its target group.
type listenerRow struct {
	fsm.Listener
	balancer fsm.LoadBalancer
	group    fsm.TargetGroup
}

func rowOf(v *fsm.View, x fsm.LoadBalancer, l fsm.Listener) listenerRow {
	g, _ := fsm.TargetGroups.Get(v, l.Group)
	return listenerRow{l, x, g}
}

// DescribeListeners describes listeners in order of their load balancers' names and their ports.
func (s *Service) DescribeListeners(ctx context.Context, c *principal.Caller, in *sdk.DescribeListenersInput) (*sdk.DescribeListenersOutput, error) {
	if (in.LoadBalancerArn == nil) == (len(in.ListenerArns) == 0) {
		return nil, invalid("You must specify either listener ARNs or a load balancer ARN")
	}
	rows, next, err := operation.List(ctx, s.steps, in, operation.Listing[listenerRow]{
		Limits: pages, Key: func(r listenerRow) string { return fmt.Sprintf("%s %05d", r.balancer.Name, r.Port) },
		Rows: func(v *fsm.View) (out []listenerRow, err error) {
			d := fsm.NewDraft(v)
			for _, arn := range in.ListenerArns {
				x, at, err := s.listener(d, c, arn)
				if err != nil {
					return nil, err
				}
				out = append(out, rowOf(v, x, x.Listeners[at]))
			}
			if in.LoadBalancerArn == nil {
				return out, nil
			}
			x, err := s.balancer(d, c, *in.LoadBalancerArn)
			return operation.Each(x.Listeners, func(l fsm.Listener) listenerRow { return rowOf(v, x, l) }), err
		},
	})
	return &sdk.DescribeListenersOutput{Listeners: operation.Each(rows, s.listenerOut), NextMarker: next}, err
}

func (s *Service) listenerOut(r listenerRow) types.Listener {
	return types.Listener{
		DefaultActions: s.actionsOut(r), ListenerArn: aws.String(r.balancer.ListenerARN(s.cfg.Region, r.Listener)), LoadBalancerArn: aws.String(r.balancer.ARN(s.cfg.Region)),
		Port: aws.Int32(int32(r.Port)), Protocol: types.ProtocolEnum(r.Protocol),
	}
}

func (s *Service) actionsOut(r listenerRow) []types.Action {
	arn := aws.String(r.group.ARN(s.cfg.Region))
	return []types.Action{{Order: aws.Int32(1), TargetGroupArn: arn, Type: types.ActionTypeEnumForward, ForwardConfig: &types.ForwardActionConfig{
		TargetGroups: []types.TargetGroupTuple{{TargetGroupArn: arn, Weight: aws.Int32(1)}}, TargetGroupStickinessConfig: &types.TargetGroupStickinessConfig{Enabled: aws.Bool(false)},
	}}}
}

// DescribeListenerCertificates answers that a listener has no certificates, because none speaks TLS.
func (s *Service) DescribeListenerCertificates(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeListenerCertificatesInput,
) (*sdk.DescribeListenerCertificatesOutput, error) {
	return &sdk.DescribeListenerCertificatesOutput{Certificates: []types.Certificate{}}, s.read(ctx, func(d *fsm.Draft) error {
		_, _, err := s.listener(d, c, *in.ListenerArn)
		return err
	})
}
