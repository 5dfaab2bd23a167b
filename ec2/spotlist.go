package ec2

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/ec2/launchtemplate"
	"hive/fsm"
)

// spotProduct is the platform of every instance.
const spotProduct = "Linux/UNIX"

// owned returns the caller's resources with these ids, or all of them if there are no ids.
func owned[K ~string, V any](v *fsm.View, t *fsm.Table[K, V], c *principal.Caller, ids []string) (out []V, err error) {
	if len(ids) == 0 {
		for _, x := range t.By(v, fsm.ByAccount, c.Account) {
			out = append(out, x)
		}
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if !strings.HasPrefix(id, t.Is.Prefix+"-") { // AWS's ids of these kinds are not hexadecimal
			return nil, base.CheckID(t.Is.Prefix, id)
		}
		x, ok := t.Get(v, K(id))
		if !ok || t.Owner(&x) != base.Account(c) {
			return nil, base.NotFound(id)
		}
		out = append(out, x)
	}
	return out, nil
}

// spotRow is a Spot request with what its description has from other records.
type spotRow struct {
	fsm.SpotRequest
	spec         types.LaunchSpecification
	status       fsm.Reason
	zone, zoneID string
	tags         []fsm.Tag
}

func (s *Service) newSpotRow(v *fsm.View, x fsm.SpotRequest) (spotRow, error) {
	i, _ := fsm.Instances.Get(v, x.Instance)
	r := spotRow{SpotRequest: x, status: s.spotStatus(&x, &i), zone: i.Zone, tags: fsm.TagsOf(v, string(x.ID))}
	if r.MaxPrice = cmp.Or(x.MaxPrice, spotPrice); i.Zone != "" {
		r.zoneID = s.ZoneID(i.Zone)
	}
	if x.State == fsm.SpotOpen {
		r.Instance = "" // the previous one is terminated
	}
	in, err := launchOfSpot(&x)
	if err != nil {
		return r, err
	}
	names := in.SecurityGroups
	in.SecurityGroups, in.UserData = nil, nil // reading user data requires ec2:DescribeInstanceAttribute
	err = launchtemplate.Convert(in, &r.spec)
	for _, name := range names {
		r.spec.SecurityGroups = append(r.spec.SecurityGroups, types.GroupIdentifier{GroupName: &name})
	}
	for _, id := range in.SecurityGroupIds {
		g, _ := fsm.SecurityGroups.Get(v, fsm.SecurityGroupID(id))
		r.spec.SecurityGroups = append(r.spec.SecurityGroups, types.GroupIdentifier{GroupId: &id, GroupName: &g.Name})
	}
	return r, err
}

// spotStatus explains the state of a request. i is its latest instance, or zero.
func (s *Service) spotStatus(x *fsm.SpotRequest, i *fsm.Instance) fsm.Reason {
	status := func(code, message string) fsm.Reason { return fsm.Reason{Code: code, Message: message} }
	switch {
	case x.Status.Code != "":
		return x.Status
	case x.State == fsm.SpotActive:
		return status("fulfilled", "Your Spot request is fulfilled.")
	case x.State == fsm.SpotOpen && x.ValidFrom > s.Now():
		return status("not-scheduled-yet", "Your Spot request is not valid yet.")
	case x.State == fsm.SpotOpen:
		return status("pending-evaluation", "Your Spot request is pending evaluation.")
	case x.Instance == "":
		return status("canceled-before-fulfillment", "Your Spot request was canceled before it was fulfilled.")
	case i.State == fsm.InstanceStopped:
		return status("instance-stopped-by-user", "Your Spot Instance is stopped.")
	case i.Runs():
		return status("request-canceled-and-instance-running", "Your Spot request is canceled. Its instance still runs.")
	}
	return status("instance-terminated-by-user", "Your Spot Instance is terminated.")
}

func (r spotRow) kind() types.SpotInstanceType {
	if r.Persistent {
		return types.SpotInstanceTypePersistent
	}
	return types.SpotInstanceTypeOneTime
}

func (r spotRow) out() types.SpotInstanceRequest {
	return types.SpotInstanceRequest{
		SpotInstanceRequestId: new(string(r.ID)), State: types.SpotInstanceState(r.State), Type: r.kind(),
		Status: &types.SpotInstanceStatus{
			Code: &r.status.Code, Message: &r.status.Message, UpdateTime: base.Time(r.Changed),
		},
		CreateTime: base.Time(r.Created), ValidFrom: base.Unless0(r.ValidFrom), ValidUntil: base.Unless0(r.ValidUntil),
		InstanceId: operation.Optional(string(r.Instance)), LaunchGroup: operation.Optional(r.LaunchGroup),
		InstanceInterruptionBehavior: types.InstanceInterruptionBehavior(r.Interruption),
		LaunchedAvailabilityZone:     operation.Optional(r.zone),
		LaunchedAvailabilityZoneId:   operation.Optional(r.zoneID),
		LaunchSpecification:          &r.spec, ProductDescription: spotProduct, SpotPrice: &r.MaxPrice,
		Tags: base.TagsOut(r.tags),
	}
}

// DescribeSpotInstanceRequests describes the account's Spot requests.
func (s *Service) DescribeSpotInstanceRequests(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeSpotInstanceRequestsInput,
) (*sdk.DescribeSpotInstanceRequestsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[spotRow]{
		Filters: spotRequestFilters, Key: func(r spotRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (rows []spotRow, err error) {
			all, err := owned(v, fsm.SpotRequests, c, in.SpotInstanceRequestIds)
			for _, x := range all {
				r, err := s.newSpotRow(v, x)
				if err != nil {
					return nil, err
				}
				rows = append(rows, r)
			}
			return rows, err
		},
	})
	return &sdk.DescribeSpotInstanceRequestsOutput{
		SpotInstanceRequests: operation.Each(rows, spotRow.out), NextToken: next,
	}, err
}

// DescribeSpotPriceHistory lists the one constant price for each type in each zone that offers it.
func (s *Service) DescribeSpotPriceHistory(
	ctx context.Context, _ *principal.Caller, in *sdk.DescribeSpotPriceHistoryInput,
) (*sdk.DescribeSpotPriceHistoryOutput, error) {
	linux := base.Asked(in.ProductDescriptions, spotProduct) || slices.Contains(in.ProductDescriptions, spotProductInVPC)
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[types.SpotPrice]{
		Limits: operation.Limits{Least: 1, Most: 1000}, Filters: spotPriceFilters,
		Key: func(p types.SpotPrice) string { return fsm.Key(string(p.InstanceType), *p.AvailabilityZone) },
		Rows: func(v *fsm.View) (rows []types.SpotPrice, err error) {
			at := s.Clock()
			if in.EndTime != nil && in.EndTime.Before(at) {
				at = *in.EndTime
			}
			at = at.UTC().Truncate(24 * time.Hour)
			for _, o := range s.offerings(v, types.LocationTypeAvailabilityZone) {
				typ, zone, zoneID := types.InstanceType(o.typ), o.location, s.ZoneID(o.location)
				if linux && (len(in.InstanceTypes) == 0 || slices.Contains(in.InstanceTypes, typ)) &&
					cmp.Or(aws.ToString(in.AvailabilityZone), zone) == zone &&
					cmp.Or(aws.ToString(in.AvailabilityZoneId), zoneID) == zoneID {
					rows = append(rows, types.SpotPrice{
						AvailabilityZone: &zone, AvailabilityZoneId: &zoneID, InstanceType: typ,
						ProductDescription: spotProduct, SpotPrice: new(spotPrice), Timestamp: &at,
					})
				}
			}
			return rows, nil
		},
	})
	return &sdk.DescribeSpotPriceHistoryOutput{SpotPriceHistory: append([]types.SpotPrice{}, rows...), NextToken: next}, err
}
