package ec2

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/ec2/launchtemplate"
	"hive/fsm"
)

// spotPrice is the price of every Spot Instance. They run on ordinary capacity and are never interrupted.
const spotPrice = "0.000000"

const (
	maxLaunchGroup = 255      // bytes
	maxSpotLaunch  = 64 << 10 // bytes of JSON
)

// checkMarket reads the Spot options of a launch.
func (l *launch) checkMarket(in *sdk.RunInstancesInput) (err error) {
	market := valueOf(in.InstanceMarketOptions)
	if !launchtemplate.IsSpot(in) {
		return constants.Supports(&market)
	}
	o := valueOf(market.SpotOptions)
	err = constants.Supports(&o, "InstanceInterruptionBehavior", "MaxPrice", "SpotInstanceType", "ValidUntil")
	if err != nil {
		return err
	}
	if !launchtemplate.ValidPrice(o.MaxPrice) {
		return base.Invalid("Value (%s) for parameter MaxPrice is invalid. Specify a decimal number.", *o.MaxPrice)
	}
	l.spot = &fsm.SpotRequest{
		Account: base.Account(l.caller), Persistent: o.SpotInstanceType == types.SpotInstanceTypePersistent,
		MaxPrice:     aws.ToString(o.MaxPrice),
		Interruption: string(cmp.Or(o.InstanceInterruptionBehavior, types.InstanceInterruptionBehaviorTerminate)),
	}
	if o.ValidUntil != nil {
		l.spot.ValidUntil = max(o.ValidUntil.UnixMilli(), 1)
	}
	one := *in
	one.MinCount, one.MaxCount = aws.Int32(1), aws.Int32(1)
	one.ClientToken, one.DryRun, one.InstanceMarketOptions = nil, nil, nil
	one.TagSpecifications = launchtemplate.WithoutTags(in.TagSpecifications, types.ResourceTypeSpotInstancesRequest)
	if l.spot.Launch, err = launchtemplate.Encode(&one); err == nil && len(l.spot.Launch) > maxSpotLaunch {
		return base.TooLarge()
	}
	return err
}

// launchOfSpot returns the launch that fulfills a request.
func launchOfSpot(x *fsm.SpotRequest) (*sdk.RunInstancesInput, error) {
	in := &sdk.RunInstancesInput{}
	if err := json.Unmarshal(x.Launch, in); err != nil {
		return nil, fmt.Errorf("launch of the Spot request %s: %w", x.ID, err)
	}
	return in, nil
}

// newSpotRequest returns an open request for one instance of a launch.
func (s *Service) newSpotRequest(l *launch) (fsm.SpotRequest, error) {
	x := *l.spot
	if x.ValidUntil != 0 && x.ValidUntil <= max(s.cfg.ExpiryClock().UnixMilli(), x.ValidFrom) {
		return x, base.Invalid("Value (%s) for parameter ValidUntil is invalid. "+
			"It must be in the future and after ValidFrom.", base.Moment(x.ValidUntil)[0])
	}
	id, err := s.NewID("sir")
	x.ID, x.State, x.Created, x.Changed = fsm.SpotRequestID(id), fsm.SpotOpen, s.Now(), s.Now()
	return x, err
}

// addSpotRequests gives each instance of a Spot launch a new request.
func (s *Service) addSpotRequests(cmd *fsm.LaunchInstances, l *launch) error {
	if l.spot == nil {
		return nil
	}
	for n := range cmd.Instances {
		x, err := s.newSpotRequest(l)
		if err != nil {
			return err
		}
		fulfillSpot(cmd, &cmd.Instances[n], x)
		tagged(cmd, l, types.ResourceTypeSpotInstancesRequest, string(x.ID))
	}
	return nil
}

func fulfillSpot(cmd *fsm.LaunchInstances, i *fsm.Instance, x fsm.SpotRequest) {
	x.State, x.Status, x.Instance, x.Changed = fsm.SpotActive, fsm.Reason{}, i.ID, i.Created
	i.SpotRequest, cmd.SpotRequests = x.ID, append(cmd.SpotRequests, x)
}

// RequestSpotInstances launches instances at once. If there is no capacity, or ValidFrom is in the future, the
// requests stay open for the controller.
func (s *Service) RequestSpotInstances(
	ctx context.Context, c *principal.Caller, in *sdk.RequestSpotInstancesInput,
) (*sdk.RequestSpotInstancesOutput, error) {
	l, err := s.spotLaunch(c, in)
	if err != nil {
		return nil, err
	}
	var ids []string
	later := l.spot.ValidFrom > s.Now()
	if !later {
		l.amend = func(_ *fsm.View, cmd *fsm.LaunchInstances) ([]string, error) {
			return operation.Each(cmd.SpotRequests, func(x fsm.SpotRequest) string { return string(x.ID) }), nil
		}
		ids, err = s.run(ctx, l, in.DryRun)
	}
	if later || lacksCapacity(err) {
		ids, err = s.openSpotRequests(ctx, l, in.DryRun)
	}
	if err != nil {
		return nil, err
	}
	found, err := s.DescribeSpotInstanceRequests(ctx, c,
		&sdk.DescribeSpotInstanceRequestsInput{SpotInstanceRequestIds: ids})
	if err != nil {
		return nil, err
	}
	return &sdk.RequestSpotInstancesOutput{SpotInstanceRequests: found.SpotInstanceRequests}, nil
}

// spotLaunch checks the form of a request.
func (s *Service) spotLaunch(c *principal.Caller, in *sdk.RequestSpotInstancesInput) (*launch, error) {
	err := constants.Supports(in, "ClientToken", "InstanceCount", "InstanceInterruptionBehavior", "LaunchGroup",
		"LaunchSpecification", "SpotPrice", "TagSpecifications", "Type", "ValidFrom", "ValidUntil")
	if err != nil {
		return nil, err
	}
	if _, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeSpotInstancesRequest); err != nil {
		return nil, err
	}
	run, err := launchtemplate.OfSpotRequest(in)
	if err != nil {
		return nil, err
	}
	l, err := s.newLaunch(c, run)
	if err != nil {
		return nil, err
	}
	if l.spot.LaunchGroup = aws.ToString(in.LaunchGroup); len(l.spot.LaunchGroup) > maxLaunchGroup {
		return nil, base.Invalid("Value (%.20s...) for parameter LaunchGroup is invalid. "+
			"It must be at most %d characters.", l.spot.LaunchGroup, maxLaunchGroup)
	}
	if in.ValidFrom != nil {
		l.spot.ValidFrom = in.ValidFrom.UnixMilli()
	}
	l.once, err = s.Steps.Once(c, in, s.Clock())
	return l, err
}

// openSpotRequests records requests without instances.
func (s *Service) openSpotRequests(ctx context.Context, l *launch, dry *bool) (ids []string, err error) {
	if err := s.EnsureDefaultVPC(ctx, l.spot.Account); err != nil {
		return nil, err
	}
	l.keys = keyUserOf(l.caller, dry)
	decide := func(d *fsm.Draft) (err error) {
		if ids, err = s.Steps.Made(d.View(), l.once); err != nil || ids != nil {
			return err
		}
		if err := s.checkDeferred(d.View(), l); err != nil {
			return err
		}
		for range l.min {
			x, err := s.newSpotRequest(l)
			if err != nil {
				return err
			}
			fsm.SpotRequests.Save(d, x.ID, x)
			d.Tag(x.Account, string(x.ID), l.tags[types.ResourceTypeSpotInstancesRequest])
			ids = append(ids, string(x.ID))
		}
		d.Once(l.once, ids...)
		return nil
	}
	err = s.withKeys(ctx, l.keys, func() error { return s.Decide(ctx, dry, decide) })
	return ids, err
}

// checkDeferred checks a launch that will later run as the account. A plan without capacity ends before it reaches
// the KMS keys, so the caller's permission to use them is checked here.
func (s *Service) checkDeferred(v *fsm.View, l *launch) error {
	if _, err := s.plan(v, l); !lacksCapacity(err) {
		return err
	}
	image, err := imageToRun(v, l)
	if err != nil {
		return err
	}
	volumes, err := volumesOf(v, l, image)
	if err != nil {
		return err
	}
	for _, d := range volumes {
		x, err := s.newVolume(base.Account(l.caller), l.zone, nil)
		if err != nil {
			return err
		}
		d.Fill(&x)
		if err := s.encrypt(v, l.keys, &x, keyWish{encrypted: d.Encrypted, key: d.Key}); err != nil {
			return err
		}
	}
	return nil
}

// CancelSpotInstanceRequests cancels requests. It does not terminate their instances.
func (s *Service) CancelSpotInstanceRequests(
	ctx context.Context, c *principal.Caller, in *sdk.CancelSpotInstanceRequestsInput,
) (*sdk.CancelSpotInstanceRequestsOutput, error) {
	if len(in.SpotInstanceRequestIds) == 0 {
		return nil, base.Missing("SpotInstanceRequestId")
	}
	out := &sdk.CancelSpotInstanceRequestsOutput{}
	return out, s.Decide(ctx, in.DryRun, func(d *fsm.Draft) error {
		all, err := owned(d.View(), fsm.SpotRequests, c, in.SpotInstanceRequestIds)
		out.CancelledSpotInstanceRequests = nil
		for _, x := range all {
			if x.State != fsm.SpotClosed && x.State != fsm.SpotCancelled {
				x.State, x.Status, x.Changed = fsm.SpotCancelled, fsm.Reason{}, s.Now()
				fsm.SpotRequests.Save(d, x.ID, x)
			}
			out.CancelledSpotInstanceRequests = append(out.CancelledSpotInstanceRequests,
				types.CancelledSpotInstanceRequest{
					SpotInstanceRequestId: new(string(x.ID)), State: types.CancelSpotInstanceRequestState(x.State),
				})
		}
		return err
	})
}
