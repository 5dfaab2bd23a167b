package elb

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// A listener of a network load balancer has one rule, the default one. It has the listener's actions, and its id is that of the listener.

func ruleARN(listener string) string {
	return strings.Replace(listener, ":listener/", ":listener-rule/", 1) + listener[strings.LastIndexByte(listener, '/'):]
}

// listenerOfRule returns the ARN of the listener that has a rule, or "" if a default rule cannot have that ARN.
func listenerOfRule(rule string) string {
	listener := strings.Replace(rule[:max(0, strings.LastIndexByte(rule, '/'))], ":listener-rule/", ":listener/", 1)
	if !strings.Contains(listener, ":listener/") || ruleARN(listener) != rule {
		return ""
	}
	return listener
}

// DescribeRules describes the rules of a listener, or those of ARNs.
func (s *Service) DescribeRules(ctx context.Context, c *principal.Caller, in *sdk.DescribeRulesInput) (*sdk.DescribeRulesOutput, error) {
	if (in.ListenerArn == nil) == (len(in.RuleArns) == 0) {
		return nil, invalid("You must specify either listener rule ARNs or a listener ARN")
	}
	rows, next, err := operation.List(ctx, s.steps, in, operation.Listing[listenerRow]{
		Limits: pages, Key: func(r listenerRow) string { return r.ID },
		Rows: func(v *fsm.View) (out []listenerRow, err error) {
			d := fsm.NewDraft(v)
			if in.ListenerArn != nil {
				x, at, err := s.listener(d, c, *in.ListenerArn)
				if err != nil {
					return nil, err
				}
				return []listenerRow{rowOf(v, x, x.Listeners[at])}, nil
			}
			for _, arn := range in.RuleArns {
				x, at, err := s.listener(d, c, listenerOfRule(arn))
				if err != nil {
					return nil, bad("RuleNotFound", "Rule '%s' not found", arn)
				}
				out = append(out, rowOf(v, x, x.Listeners[at]))
			}
			return out, nil
		},
	})
	return &sdk.DescribeRulesOutput{NextMarker: next, Rules: operation.Each(rows, func(r listenerRow) types.Rule {
		return types.Rule{
			Actions: s.actionsOut(r), Conditions: []types.RuleCondition{}, IsDefault: aws.Bool(true), Priority: aws.String("default"),
			RuleArn: aws.String(ruleARN(r.balancer.ListenerARN(s.cfg.Region, r.Listener))),
		}
	})}, err
}
