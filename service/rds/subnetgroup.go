package rds

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/awsd/auth/principal"
	"hive/ec2/network"
	"hive/fsm"
	"hive/service/rds/rdsfsm"
)

const (
	defaultSubnetGroup = "default"
	maxSubnets         = 20
	maxDescription     = 255
)

func checkDescription(text string) error {
	if text == "" || len(text) > maxDescription {
		return invalid("The description must have 1 to %d characters.", maxDescription)
	}
	return nil
}

// CreateDBSubnetGroup creates a subnet group. Unlike in AWS, one zone is enough.
func (s *Service) CreateDBSubnetGroup(
	ctx context.Context, c *principal.Caller, in *sdk.CreateDBSubnetGroupInput,
) (*sdk.CreateDBSubnetGroupOutput, error) {
	if strings.EqualFold(*in.DBSubnetGroupName, defaultSubnetGroup) {
		return nil, invalid("The name %s is reserved. Choose another.", defaultSubnetGroup)
	}
	out := &sdk.CreateDBSubnetGroupOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) (err error) {
		x := &rdsfsm.DBSubnetGroup{Description: *in.DBSubnetGroupDescription}
		if x.DBResource, err = subnetGroups.newHead(s, d, fsm.AccountID(c.Account), *in.DBSubnetGroupName, in.Tags); err != nil {
			return err
		}
		out.DBSubnetGroup, err = s.saveSubnetGroup(d, x, in.SubnetIds)
		return err
	})
}

func (s *Service) saveSubnetGroup(d *fsm.Draft, x *rdsfsm.DBSubnetGroup, ids []string) (*types.DBSubnetGroup, error) {
	if err := checkDescription(x.Description); err != nil {
		return nil, err
	}
	if len(ids) == 0 {
		return nil, invalid("A DB subnet group needs at least one subnet.")
	} else if len(ids) > maxSubnets {
		return nil, bad("DBSubnetQuotaExceededFault", "A DB subnet group can have at most %d subnets.", maxSubnets)
	}
	x.Subnets = nil
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		subnet, _ := fsm.Subnets.Read(d, fsm.SubnetID(id))
		if x.VPC == "" {
			x.VPC = subnet.VPC
		}
		if subnet.Account != x.Account || subnet.VPC != x.VPC || subnet.SixOnly {
			return nil, bad("InvalidSubnet", "The subnet %.64s is invalid. Specify subnets of one VPC that have IPv4.", id)
		}
		x.Subnets = append(x.Subnets, subnet.ID)
	}
	subnetGroups.save(d, x)
	return new(s.subnetGroupOut(d.View(), x)), nil
}

// ModifyDBSubnetGroup replaces the subnets of a group.
func (s *Service) ModifyDBSubnetGroup(
	ctx context.Context, c *principal.Caller, in *sdk.ModifyDBSubnetGroupInput,
) (*sdk.ModifyDBSubnetGroupOutput, error) {
	out := &sdk.ModifyDBSubnetGroupOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := subnetGroups.find(d.View(), s.scope(c), *in.DBSubnetGroupName)
		if err != nil {
			return err
		}
		for _, db := range rdsfsm.DBInstances.ReadBy(d, fsm.ByAccount, c.Account) {
			if n, _ := fsm.Interfaces.Get(d.View(), db.Interface); db.SubnetGroup == x.Name && !slices.Contains(in.SubnetIds, string(n.Subnet)) {
				return bad("SubnetAlreadyInUse", "The subnet %s is in use by DB instance %s, so it must stay in the group.", n.Subnet, db.Name)
			}
		}
		set(&x.Description, in.DBSubnetGroupDescription)
		out.DBSubnetGroup, err = s.saveSubnetGroup(d, x, in.SubnetIds)
		return err
	})
}

// DeleteDBSubnetGroup deletes a group that no DB instance uses.
func (s *Service) DeleteDBSubnetGroup(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteDBSubnetGroupInput,
) (*sdk.DeleteDBSubnetGroupOutput, error) {
	return &sdk.DeleteDBSubnetGroupOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := subnetGroups.find(d.View(), s.scope(c), *in.DBSubnetGroupName)
		if err != nil {
			return err
		}
		for _, db := range rdsfsm.DBInstances.ReadBy(d, fsm.ByAccount, c.Account) {
			if db.SubnetGroup == x.Name {
				return bad("InvalidDBSubnetGroupStateFault",
					"Cannot delete the subnet group '%s' because at least one database instance: %s is still using it.", x.Name, db.Name)
			}
		}
		rdsfsm.DBSubnetGroups.Remove(d, x.Key())
		return nil
	})
}

// DescribeDBSubnetGroups lists subnet groups.
func (s *Service) DescribeDBSubnetGroups(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeDBSubnetGroupsInput,
) (out *sdk.DescribeDBSubnetGroupsOutput, err error) {
	out = &sdk.DescribeDBSubnetGroupsOutput{DBSubnetGroups: []types.DBSubnetGroup{}}
	q := query{s.scope(c), in.DBSubnetGroupName, in.Filters, in.Marker, in.MaxRecords}
	out.Marker, err = subnetGroups.list(ctx, s, q, nil, func(v *fsm.View, x *rdsfsm.DBSubnetGroup) {
		out.DBSubnetGroups = append(out.DBSubnetGroups, s.subnetGroupOut(v, x))
	})
	return out, err
}

func subnetsOf(v *fsm.View, x *rdsfsm.DBSubnetGroup) (out []fsm.Subnet) {
	for _, id := range x.Subnets {
		if subnet, ok := fsm.Subnets.Get(v, id); ok {
			out = append(out, subnet)
		}
	}
	return out
}

func (s *Service) subnetGroupOut(v *fsm.View, x *rdsfsm.DBSubnetGroup) types.DBSubnetGroup {
	out := types.DBSubnetGroup{
		DBSubnetGroupName: &x.Name, DBSubnetGroupDescription: &x.Description, VpcId: new(string(x.VPC)),
		DBSubnetGroupArn:  new(s.scopeOf(x.Account).ARN(rdsfsm.DBSubnetGroupARN, x.Name)),
		SubnetGroupStatus: new("Complete"), SupportedNetworkTypes: []string{networkType},
	}
	for _, subnet := range subnetsOf(v, x) {
		out.Subnets = append(out.Subnets, types.Subnet{
			SubnetIdentifier: new(string(subnet.ID)), SubnetStatus: new("Active"),
			SubnetAvailabilityZone: &types.AvailabilityZone{Name: &subnet.Zone},
		})
	}
	return out
}

// subnetGroupFor returns the group of a new DB instance. The default one follows the default VPC.
func (s *Service) subnetGroupFor(d *fsm.Draft, scope rdsfsm.DBScope, given *string) (*rdsfsm.DBSubnetGroup, error) {
	if name := aws.ToString(given); name != "" && name != defaultSubnetGroup {
		return subnetGroups.read(d, scope, name)
	}
	vpc, _ := fsm.DefaultVPC(d.View(), scope.Account)
	subnets := slices.Collect(maps.Values(network.DefaultSubnets(d.View(), vpc.ID)))
	if vpc.ID == "" || len(subnets) == 0 {
		return nil, bad("InvalidSubnet", "No default subnet detected in VPC. Specify a DB subnet group.")
	}
	x, err := subnetGroups.read(d, scope, defaultSubnetGroup)
	if err != nil {
		x = &rdsfsm.DBSubnetGroup{Description: defaultSubnetGroup}
		if x.DBResource, err = subnetGroups.newHead(s, d, scope.Account, defaultSubnetGroup, nil); err != nil {
			return nil, err
		}
	}
	x.VPC, x.Subnets = vpc.ID, nil
	for _, subnet := range subnets {
		x.Subnets = append(x.Subnets, subnet.ID)
	}
	slices.Sort(x.Subnets)
	subnetGroups.save(d, x)
	return x, nil
}
