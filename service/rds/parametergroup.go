package rds

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rds"
	"github.com/aws/aws-sdk-go-v2/service/rds/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/rds/rdsfsm"
)

// The default groups have no records, because they cannot be changed.
const defaultGroupPrefix = "default."

const maxParameterChanges = 20

var families = regexp.MustCompile(`^postgres[1-9]\d$`)

func defaultParameterGroup(account fsm.AccountID, family string) *rdsfsm.DBParameterGroup {
	return &rdsfsm.DBParameterGroup{
		DBResource: rdsfsm.DBResource{Account: account, Name: defaultGroupPrefix + family},
		Family:     family, Description: "Default parameter group for " + family,
	}
}

func findParameterGroup(d *fsm.Draft, scope rdsfsm.DBScope, given string) (*rdsfsm.DBParameterGroup, error) {
	if family, ok := strings.CutPrefix(scope.Name(rdsfsm.DBParameterGroupARN, given), defaultGroupPrefix); ok && families.MatchString(family) {
		return defaultParameterGroup(scope.Account, family), nil
	}
	return parameterGroups.read(d, scope, given)
}

// CreateDBParameterGroup creates a group with the default values.
func (s *Service) CreateDBParameterGroup(
	ctx context.Context, c *principal.Caller, in *sdk.CreateDBParameterGroupInput,
) (*sdk.CreateDBParameterGroupOutput, error) {
	x := &rdsfsm.DBParameterGroup{Description: *in.Description, Family: strings.ToLower(*in.DBParameterGroupFamily)}
	if !families.MatchString(x.Family) {
		return nil, invalid("ParameterGroupFamily %.64s is not a valid parameter group family. Specify one such as postgres17.", x.Family)
	}
	if err := checkDescription(x.Description); err != nil {
		return nil, err
	}
	err := s.steps.Change(ctx, func(d *fsm.Draft) (err error) {
		x.DBResource, err = parameterGroups.newHead(s, d, fsm.AccountID(c.Account), *in.DBParameterGroupName, in.Tags)
		parameterGroups.save(d, x)
		return err
	})
	return &sdk.CreateDBParameterGroupOutput{DBParameterGroup: new(s.parameterGroupOut(x))}, err
}

func (s *Service) parameterGroupOut(x *rdsfsm.DBParameterGroup) types.DBParameterGroup {
	return types.DBParameterGroup{
		DBParameterGroupName: &x.Name, DBParameterGroupFamily: &x.Family, Description: &x.Description,
		DBParameterGroupArn: new(s.scopeOf(x.Account).ARN(rdsfsm.DBParameterGroupARN, x.Name)),
	}
}

// DescribeDBParameterGroups lists the account's groups, and the default groups of the available versions.
func (s *Service) DescribeDBParameterGroups(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeDBParameterGroupsInput,
) (*sdk.DescribeDBParameterGroupsOutput, error) {
	out, scope := &sdk.DescribeDBParameterGroupsOutput{}, s.scope(c)
	return out, s.steps.Read(ctx, func(v *fsm.View) (err error) {
		rows := parameterGroups.ofAccount(v, scope.Account)
		for _, e := range engines(v) {
			rows = append(rows, defaultParameterGroup(scope.Account, familyOf(e.version)))
		}
		if name := aws.ToString(in.DBParameterGroupName); name != "" {
			x, err := findParameterGroup(fsm.NewDraft(v), scope, name)
			if rows = []*rdsfsm.DBParameterGroup{x}; err != nil {
				return err
			}
		}
		name := func(x *rdsfsm.DBParameterGroup) string { return x.Name }
		operation.SortByKey(rows, name)
		rows = slices.CompactFunc(rows, func(a, b *rdsfsm.DBParameterGroup) bool { return a.Name == b.Name })
		rows, out.Marker, err = page(s, query{marker: in.Marker, max: in.MaxRecords}, rows, name)
		out.DBParameterGroups = operation.Each(rows, s.parameterGroupOut)
		return err
	})
}

// changeParameterGroup changes one of the account's own groups.
func (s *Service) changeParameterGroup(
	ctx context.Context, c *principal.Caller, name string, change func(*fsm.Draft, *rdsfsm.DBParameterGroup) error,
) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := findParameterGroup(d, s.scope(c), name)
		if err != nil {
			return err
		}
		if x.ID == "" {
			return bad("InvalidDBParameterGroupState", "Default parameter groups cannot be modified or deleted. Create a group of your own.")
		}
		return change(d, x)
	})
}

// DeleteDBParameterGroup deletes a group that no DB instance uses.
func (s *Service) DeleteDBParameterGroup(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteDBParameterGroupInput,
) (*sdk.DeleteDBParameterGroupOutput, error) {
	return &sdk.DeleteDBParameterGroupOutput{}, s.changeParameterGroup(ctx, c, *in.DBParameterGroupName,
		func(d *fsm.Draft, x *rdsfsm.DBParameterGroup) error {
			for _, db := range rdsfsm.DBInstances.ReadBy(d, fsm.ByAccount, c.Account) {
				if db.ParameterGroup == x.Name {
					return bad("InvalidDBParameterGroupState",
						"One or more database instances are still members of this parameter group %s, so the group cannot be deleted", x.Name)
				}
			}
			rdsfsm.DBParameterGroups.Remove(d, x.Key())
			return nil
		})
}

// changeParameters calls change for each parameter of a request, and saves the group.
func changeParameters(d *fsm.Draft, x *rdsfsm.DBParameterGroup, given []types.Parameter, change func(parameter, types.Parameter) error) error {
	if len(given) > maxParameterChanges {
		return invalid("A request can change at most %d parameters.", maxParameterChanges)
	}
	if x.Parameters == nil {
		x.Parameters = map[string]rdsfsm.DBParameter{}
	}
	for _, in := range given {
		p, err := parameterNamed(aws.ToString(in.ParameterName))
		if err == nil {
			err = change(p, in)
		}
		if err != nil {
			return err
		}
	}
	parameterGroups.save(d, x)
	return nil
}

// ModifyDBParameterGroup sets parameters.
func (s *Service) ModifyDBParameterGroup(
	ctx context.Context, c *principal.Caller, in *sdk.ModifyDBParameterGroupInput,
) (*sdk.ModifyDBParameterGroupOutput, error) {
	out := &sdk.ModifyDBParameterGroupOutput{DBParameterGroupName: in.DBParameterGroupName}
	return out, s.changeParameterGroup(ctx, c, *in.DBParameterGroupName, func(d *fsm.Draft, x *rdsfsm.DBParameterGroup) error {
		return changeParameters(d, x, in.Parameters, func(p parameter, in types.Parameter) error {
			value := aws.ToString(in.ParameterValue)
			switch _, valid := p.evaluate(value, sampleMachine); {
			case !valid:
				return invalid("Invalid parameter value: %.64s for: %s allowed values are: %s", value, p.name, p.allowedOut())
			case !slices.Contains(in.ApplyMethod.Values(), in.ApplyMethod):
				return invalid("The ApplyMethod of %s must be immediate or pending-reboot.", p.name)
			case p.applyType == static && in.ApplyMethod == types.ApplyMethodImmediate:
				return invalidCombination("cannot use immediate apply method for static parameter")
			}
			x.Parameters[p.name] = rdsfsm.DBParameter{Value: value, Deferred: in.ApplyMethod == types.ApplyMethodPendingReboot}
			return nil
		})
	})
}

// ResetDBParameterGroup restores default values. Dynamic parameters change at once.
func (s *Service) ResetDBParameterGroup(
	ctx context.Context, c *principal.Caller, in *sdk.ResetDBParameterGroupInput,
) (*sdk.ResetDBParameterGroupOutput, error) {
	all := aws.ToBool(in.ResetAllParameters)
	if all == (len(in.Parameters) > 0) {
		return nil, invalidCombination("Specify either ResetAllParameters or Parameters.")
	}
	out := &sdk.ResetDBParameterGroupOutput{DBParameterGroupName: in.DBParameterGroupName}
	return out, s.changeParameterGroup(ctx, c, *in.DBParameterGroupName, func(d *fsm.Draft, x *rdsfsm.DBParameterGroup) error {
		if all {
			x.Parameters = nil
		}
		return changeParameters(d, x, in.Parameters, func(p parameter, _ types.Parameter) error {
			delete(x.Parameters, p.name)
			return nil
		})
	})
}

// DescribeDBParameters lists the parameters of a group.
func (s *Service) DescribeDBParameters(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeDBParametersInput,
) (*sdk.DescribeDBParametersOutput, error) {
	name := func(p types.Parameter) string { return *p.ParameterName }
	match, err := filters[types.Parameter]{"parameter-name": func(p types.Parameter) []string { return []string{name(p)} }}.compile(in.Filters)
	if err != nil {
		return nil, err
	}
	out := &sdk.DescribeDBParametersOutput{}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		x, err := findParameterGroup(fsm.NewDraft(v), s.scope(c), *in.DBParameterGroupName)
		if err != nil {
			return err
		}
		rows := operation.Each(parameters(), func(p parameter) types.Parameter { return p.out(x) })
		rows = slices.DeleteFunc(rows, func(p types.Parameter) bool { return !match(p) || in.Source != nil && *in.Source != *p.Source })
		out.Parameters, out.Marker, err = page(s, query{marker: in.Marker, max: in.MaxRecords}, rows, name)
		return err
	})
}

func (p parameter) allowedOut() string {
	if p.dataType == "boolean" {
		return "0,1"
	}
	return strings.Replace(p.allowed, "..", "-", 1)
}

func (p parameter) out(group *rdsfsm.DBParameterGroup) types.Parameter {
	out := types.Parameter{
		ParameterName: &p.name, DataType: &p.dataType, ApplyType: &p.applyType, AllowedValues: nonZero(p.allowedOut()),
		IsModifiable: new(true), ApplyMethod: types.ApplyMethodPendingReboot, Source: new("engine-default"),
	}
	if chosen, ok := group.Parameters[p.name]; ok {
		if out.ParameterValue, out.Source = &chosen.Value, new("user"); !chosen.Deferred {
			out.ApplyMethod = types.ApplyMethodImmediate
		}
	} else if p.initial != "" {
		out.ParameterValue, out.Source = &p.initial, new("system")
	}
	return out
}
