package ssm

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/ssm/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/ssm/ssmfsm"
)

// GetParameter returns the value of a parameter: the newest one, or that of a version or a label.
func (s *Service) GetParameter(ctx context.Context, c *principal.Caller, in *sdk.GetParameterInput) (*sdk.GetParameterOutput, error) {
	var x found
	err := s.steps.Read(ctx, func(v *fsm.View) (err error) {
		x, err = s.find(v, c, *in.Name)
		return err
	})
	if err != nil {
		return nil, err
	}
	out, err := s.out(ctx, c, x, in.WithDecryption)
	return &sdk.GetParameterOutput{Parameter: &out}, err
}

// GetParameters returns the values of several parameters, and names those that do not exist.
func (s *Service) GetParameters(ctx context.Context, c *principal.Caller, in *sdk.GetParametersInput) (*sdk.GetParametersOutput, error) {
	out := &sdk.GetParametersOutput{InvalidParameters: []string{}}
	var all []found
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		for _, name := range in.Names {
			if x, err := s.find(v, c, name); err == nil {
				all = append(all, x)
			} else {
				out.InvalidParameters = append(out.InvalidParameters, name)
			}
		}
		return nil
	})
	if err == nil {
		out.Parameters, err = s.each(ctx, c, all, in.WithDecryption)
	}
	return out, err
}

func (s *Service) each(ctx context.Context, c *principal.Caller, all []found, decrypt *bool) ([]types.Parameter, error) {
	out := make([]types.Parameter, 0, len(all))
	for _, x := range all {
		one, err := s.out(ctx, c, x, decrypt)
		if err != nil {
			return nil, err
		}
		out = append(out, one)
	}
	return out, nil
}

// Page sizes where a request names none.
const (
	pageByPath = 10
	pageListed = 50
)

// page returns the page of a sorted listing that a request asks for, and the token of the next page.
func page[T any](s *Service, all []T, most, usual int32, token *string, key func(T) string) ([]T, *string, error) {
	p, err := s.steps.Page(operation.Optional(aws.ToString(token)), &most, int(usual))
	if err != nil {
		return nil, nil, err
	}
	all, next := operation.Cut(p, all, key)
	return all, next, nil
}

func byName(x found) string { return x.Name }

// GetParametersByPath returns the values of all parameters below a path: those of the first level, or of all levels.
func (s *Service) GetParametersByPath(ctx context.Context, c *principal.Caller, in *sdk.GetParametersByPathInput) (*sdk.GetParametersByPathOutput, error) {
	if !strings.HasPrefix(*in.Path, "/") {
		return nil, invalid("The parameter doesn't meet the parameter name requirements. The parameter name must begin with a forward slash \"/\".")
	}
	option := optionOneLevel
	if aws.ToBool(in.Recursive) {
		option = optionRecursive
	}
	filters := append([]types.ParameterStringFilter{{Key: aws.String(keyPath), Option: &option, Values: []string{*in.Path}}}, in.ParameterFilters...)
	rows, err := s.list(ctx, c, filters, strings.HasPrefix(*in.Path, fsm.PublicPath))
	if err != nil {
		return nil, err
	}
	rows, next, err := page(s, rows, aws.ToInt32(in.MaxResults), pageByPath, in.NextToken, byName)
	if err != nil {
		return nil, err
	}
	out, err := s.each(ctx, c, rows, in.WithDecryption)
	return &sdk.GetParametersByPathOutput{Parameters: out, NextToken: next}, err
}

// list returns the parameters that match, in order of name: those of the account, or the public ones.
func (s *Service) list(ctx context.Context, c *principal.Caller, filters []types.ParameterStringFilter, publicOnes bool) (out []found, err error) {
	if err := checkFilters(filters); err != nil {
		return nil, err
	}
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		out = nil
		if publicOnes {
			for _, x := range fsm.ImageAliases.Scan(v, "") {
				out = append(out, public(x))
			}
		} else {
			for _, x := range ssmfsm.Parameters.By(v, fsm.ByAccount, c.Account) {
				out = append(out, found{Parameter: x, version: listedVersion(v, x, filters)})
			}
		}
		return nil
	})
	out = slices.DeleteFunc(out, func(x found) bool { return !matches(x, filters) })
	slices.SortFunc(out, func(a, b found) int { return strings.Compare(a.Name, b.Name) })
	return out, err
}

// DescribeParameters lists the account's parameters without their values.
func (s *Service) DescribeParameters(ctx context.Context, c *principal.Caller, in *sdk.DescribeParametersInput) (*sdk.DescribeParametersOutput, error) {
	filters := slices.Clone(in.ParameterFilters)
	if len(in.Filters) > 0 && len(filters) > 0 {
		return nil, invalid("Use either Filters or ParameterFilters, not both.")
	}
	for _, f := range in.Filters { // the older form
		option := optionEquals
		if f.Key == types.ParametersFilterKeyName {
			option = optionBegins
		}
		filters = append(filters, types.ParameterStringFilter{Key: aws.String(string(f.Key)), Option: &option, Values: f.Values})
	}
	var rows []found
	if !aws.ToBool(in.Shared) { // no account shares parameters with another
		var err error
		if rows, err = s.list(ctx, c, filters, false); err != nil {
			return nil, err
		}
	}
	rows, next, err := page(s, rows, aws.ToInt32(in.MaxResults), pageListed, in.NextToken, byName)
	return &sdk.DescribeParametersOutput{NextToken: next, Parameters: operation.Each(rows, s.described)}, err
}

func (s *Service) described(x found) types.ParameterMetadata {
	v := x.version
	return types.ParameterMetadata{
		ARN: s.arn(x.Parameter), AllowedPattern: operation.Optional(v.AllowedPattern), DataType: &v.DataType, Description: operation.Optional(v.Description), KeyId: keyOf(v), LastModifiedDate: operation.Time(v.Modified),
		LastModifiedUser: &v.ModifiedBy, Name: &x.Name, Policies: []types.ParameterInlinePolicy{}, Tier: types.ParameterTier(v.Tier), Type: types.ParameterType(v.Type), Version: v.Number,
	}
}

// keyOf returns the name of the key that encrypts a version.
func keyOf(x ssmfsm.ParameterVersion) *string {
	if x.Type != string(types.ParameterTypeSecureString) {
		return nil
	}
	return aws.String(cmp.Or(x.KeyName, defaultKey))
}

// GetParameterHistory returns all versions of a parameter with their values, the oldest first.
func (s *Service) GetParameterHistory(ctx context.Context, c *principal.Caller, in *sdk.GetParameterHistoryInput) (*sdk.GetParameterHistoryOutput, error) {
	var (
		x    found
		rows []ssmfsm.ParameterVersion
	)
	name, err := s.wholeName(c, *in.Name)
	if err != nil {
		return nil, err
	}
	err = s.steps.Read(ctx, func(v *fsm.View) (err error) {
		if x, err = s.find(v, c, name); err == nil {
			if rows = ssmfsm.VersionsOfParameter(v, x.ID); x.Account == "" {
				rows = []ssmfsm.ParameterVersion{x.version}
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	rows, next, err := page(s, rows, aws.ToInt32(in.MaxResults), pageListed, in.NextToken, func(x ssmfsm.ParameterVersion) string { return x.Key() })
	if err != nil {
		return nil, err
	}
	out := &sdk.GetParameterHistoryOutput{NextToken: next, Parameters: []types.ParameterHistory{}}
	for _, v := range rows {
		value, err := s.value(ctx, c, found{Parameter: x.Parameter, version: v}, in.WithDecryption)
		if err != nil {
			return nil, err
		}
		out.Parameters = append(out.Parameters, types.ParameterHistory{
			AllowedPattern: operation.Optional(v.AllowedPattern), DataType: &v.DataType, Description: operation.Optional(v.Description), KeyId: keyOf(v), Labels: append([]string{}, v.Labels...), LastModifiedDate: operation.Time(v.Modified),
			LastModifiedUser: &v.ModifiedBy, Name: &x.Name, Policies: []types.ParameterInlinePolicy{}, Tier: types.ParameterTier(v.Tier), Type: types.ParameterType(v.Type), Value: value, Version: v.Number,
		})
	}
	return out, nil
}
