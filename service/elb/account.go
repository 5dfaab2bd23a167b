package elb

import (
	"context"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// DescribeAccountLimits describes how much of everything the account can have.
func (s *Service) DescribeAccountLimits(ctx context.Context, c *principal.Caller, in *sdk.DescribeAccountLimitsInput) (*sdk.DescribeAccountLimitsOutput, error) {
	rows, next, err := operation.List(ctx, s.steps, in, operation.Listing[types.Limit]{
		Limits: pages, Key: func(l types.Limit) string { return *l.Name },
		Rows: func(v *fsm.View) (out []types.Limit, err error) {
			for name, most := range map[string]int64{
				"network-load-balancers": fsm.QuotaOf(v, account(c), fsm.LoadBalancers.Is.Quota), "target-groups": fsm.QuotaOf(v, account(c), fsm.TargetGroups.Is.Quota),
				"listeners-per-network-load-balancer": maxListeners, "targets-per-target-group": maxTargets,
			} {
				out = append(out, types.Limit{Name: &name, Max: aws.String(strconv.FormatInt(most, 10))})
			}
			return out, nil
		},
	})
	return &sdk.DescribeAccountLimitsOutput{Limits: rows, NextMarker: next}, err
}

// DescribeSSLPolicies answers that there are none, because no listener speaks TLS.
func (s *Service) DescribeSSLPolicies(_ context.Context, _ *principal.Caller, in *sdk.DescribeSSLPoliciesInput) (*sdk.DescribeSSLPoliciesOutput, error) {
	if len(in.Names) > 0 {
		return nil, bad("SSLPolicyNotFound", "SSL policy '%s' not found: TLS listeners are not supported", in.Names[0])
	}
	return &sdk.DescribeSSLPoliciesOutput{SslPolicies: []types.SslPolicy{}}, nil
}

// DescribeCapacityReservation answers that a load balancer has no reserved capacity. Its nodes are those of the targets, so there is none to reserve.
func (s *Service) DescribeCapacityReservation(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeCapacityReservationInput,
) (*sdk.DescribeCapacityReservationOutput, error) {
	return &sdk.DescribeCapacityReservationOutput{}, s.read(ctx, func(d *fsm.Draft) error {
		_, err := s.balancer(d, c, *in.LoadBalancerArn)
		return err
	})
}
