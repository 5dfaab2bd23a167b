package ec2

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/ec2/launchtemplate"
	"hive/fsm"
)

var fleetFilters = operation.Filters[types.FleetData]{Names: map[string]func(types.FleetData) []string{
	"activity-status":             func(x types.FleetData) []string { return base.One(x.ActivityStatus) },
	"fleet-state":                 func(x types.FleetData) []string { return base.One(x.FleetState) },
	"replace-unhealthy-instances": func(x types.FleetData) []string { return ifSet(x.ReplaceUnhealthyInstances) },
	"type":                        func(x types.FleetData) []string { return base.One(x.Type) },
	"excess-capacity-termination-policy": func(x types.FleetData) []string {
		return base.YesNo(x.ExcessCapacityTerminationPolicy == types.FleetExcessCapacityTerminationPolicyTermination)
	},
}}

// DescribeFleets describes the account's fleets.
func (s *Service) DescribeFleets(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeFleetsInput,
) (*sdk.DescribeFleetsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[types.FleetData]{
		Filters: fleetFilters, Key: func(x types.FleetData) string { return *x.FleetId },
		Rows: func(v *fsm.View) (rows []types.FleetData, err error) {
			all, err := owned(v, fsm.Fleets, c, in.FleetIds)
			for _, x := range all {
				row, err := s.fleetOut(v, &x)
				if err != nil {
					return nil, fmt.Errorf("describe the fleet %s: %w", x.ID, err)
				}
				rows = append(rows, row)
			}
			return rows, err
		},
	})
	return &sdk.DescribeFleetsOutput{Fleets: append([]types.FleetData{}, rows...), NextToken: next}, err
}

func fleetState(v *fsm.View, x *fsm.Fleet) types.FleetStateCode {
	switch {
	case !x.Deleted:
		return types.FleetStateCodeActive
	case len(liveInstancesOf(v, x)) > 0:
		return types.FleetStateCodeDeletedTerminatingInstances
	}
	return types.FleetStateCodeDeleted
}

func (s *Service) fleetOut(v *fsm.View, x *fsm.Fleet) (types.FleetData, error) {
	out := types.FleetData{
		FleetState: fleetState(v, x), CreateTime: base.Time(x.Created), Tags: base.TagsHeld(fsm.TagsOf(v, string(x.ID))),
		ReplaceUnhealthyInstances: new(false), TerminateInstancesWithExpiration: new(false),
	}
	in := &sdk.CreateFleetInput{}
	if err := errors.Join(json.Unmarshal(x.Request, in), json.Unmarshal(x.Request, &out)); err != nil {
		return out, err
	}
	if o := out.SpotOptions; o != nil && o.InstancePoolsToUseCount == nil {
		o.InstancePoolsToUseCount = new(int32(1)) // Terraform would replace the fleet without this default
	}
	onDemand, spot := fleetCapacity(x, in, false), fleetCapacity(x, in, true)
	out.FulfilledCapacity, out.FulfilledOnDemandCapacity = new(onDemand+spot), &onDemand
	switch {
	case !x.Complete:
		out.ActivityStatus = types.FleetActivityStatusPendingFulfillment
	case onDemand < float64(launchtemplate.FleetTarget(in, false)), spot < float64(launchtemplate.FleetTarget(in, true)):
		out.ActivityStatus = types.FleetActivityStatusError
	default:
		out.ActivityStatus = types.FleetActivityStatusFulfilled
	}
	result, err := s.fleetResult(x, in)
	if err == nil {
		err = launchtemplate.Convert(result, &out)
	}
	return out, err
}

// fleetResult returns what a fleet has launched, and what it could not.
func (s *Service) fleetResult(x *fsm.Fleet, in *sdk.CreateFleetInput) (*sdk.CreateFleetOutput, error) {
	out := &sdk.CreateFleetOutput{
		FleetId: new(string(x.ID)), Errors: []types.CreateFleetError{}, Instances: []types.CreateFleetInstance{},
	}
	for _, l := range x.Launches {
		o, from := launchtemplate.FleetOverride(in, l.Config, l.Override), &types.LaunchTemplateAndOverridesResponse{}
		if o.InstanceType = types.InstanceType(l.Type); l.Zone != "" {
			o.AvailabilityZone = &l.Zone
		}
		template := in.LaunchTemplateConfigs[l.Config].LaunchTemplateSpecification
		err := errors.Join(
			launchtemplate.Convert(o, &from.Overrides), launchtemplate.Convert(template, &from.LaunchTemplateSpecification))
		if err != nil {
			return nil, err
		}
		lifecycle := types.InstanceLifecycleOnDemand
		if l.Spot {
			lifecycle = types.InstanceLifecycleSpot
		}
		if l.Error.Code != "" {
			out.Errors = append(out.Errors, types.CreateFleetError{
				ErrorCode: &l.Error.Code, ErrorMessage: &l.Error.Message,
				LaunchTemplateAndOverrides: from, Lifecycle: lifecycle,
			})
			continue
		}
		out.Instances = append(out.Instances, types.CreateFleetInstance{
			InstanceIds:  operation.Each(l.Instances, func(id fsm.InstanceID) string { return string(id) }),
			InstanceType: o.InstanceType, LaunchTemplateAndOverrides: from, Lifecycle: lifecycle,
			AvailabilityZone: &l.Zone, AvailabilityZoneId: new(s.ZoneID(l.Zone)), SubnetId: o.SubnetId,
		})
	}
	return out, nil
}
