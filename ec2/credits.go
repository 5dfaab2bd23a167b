package ec2

import (
	"context"
	"errors"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/fsm"
)

// How an instance of a burstable type uses processors, in EC2's words. Hive keeps what it is told, because Packer and Terraform ask for standard credits,
// but slows no instance down: each uses its processors as much as it likes.
const (
	standard  = "standard"
	unlimited = "unlimited"
)

// creditFilters are the filters of DescribeInstanceCreditSpecifications. Source: its page in the Amazon EC2 API Reference.
var creditFilters = operation.Filters[instanceRow]{Names: map[string]func(instanceRow) []string{
	"instance-id": func(r instanceRow) []string { return base.One(r.ID) },
}}

// DescribeInstanceCreditSpecifications tells how instances of burstable types use processors. Without ids it tells of
// those that are unlimited, as in EC2.
func (s *Service) DescribeInstanceCreditSpecifications(ctx context.Context, c *principal.Caller, in *sdk.DescribeInstanceCreditSpecificationsInput) (*sdk.DescribeInstanceCreditSpecificationsOutput, error) {
	if err := base.CheckIDs("i", in.InstanceIds); err != nil {
		return nil, err
	}
	if len(in.InstanceIds) > 0 && in.MaxResults != nil {
		return nil, base.Bad(base.CodeCombination, "The parameter instancesSet cannot be used with the parameter maxResults")
	}
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[instanceRow]{
		Filters: creditFilters, Key: func(r instanceRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) ([]instanceRow, error) {
			rows, err := burstable(v, base.Account(c), in.InstanceIds)
			return slices.DeleteFunc(rows, func(r instanceRow) bool { return len(in.InstanceIds) == 0 && r.Standard }), err
		},
	})
	if err != nil {
		return nil, err
	}
	out := &sdk.DescribeInstanceCreditSpecificationsOutput{NextToken: next, InstanceCreditSpecifications: make([]types.InstanceCreditSpecification, 0, len(rows))}
	for _, r := range rows {
		out.InstanceCreditSpecifications = append(out.InstanceCreditSpecifications, types.InstanceCreditSpecification{
			InstanceId: aws.String(string(r.ID)), CpuCredits: aws.String(creditsOut(r.Standard)),
		})
	}
	return out, nil
}

// burstable are instances of types that EC2 gives CPU credits. One that is asked for and is none is refused.
func burstable(v *fsm.View, owner fsm.AccountID, ids []string) ([]instanceRow, error) {
	rows, err := instanceRows(v, owner, ids)
	var out []instanceRow
	for _, r := range rows {
		if t, _ := typeNamed(r.Type); t.Burst {
			out = append(out, r)
		} else if len(ids) > 0 {
			return nil, base.Invalid("The instance '%s' is of a type that has no CPU credits.", r.ID)
		}
	}
	return out, err
}

// ModifyInstanceCreditSpecification sets what instances of burstable types tell of their credits. What is not done is told of each instance
// by itself.
func (s *Service) ModifyInstanceCreditSpecification(ctx context.Context, c *principal.Caller, in *sdk.ModifyInstanceCreditSpecificationInput) (*sdk.ModifyInstanceCreditSpecificationOutput, error) {
	if len(in.InstanceCreditSpecifications) == 0 {
		return nil, base.Missing("InstanceCreditSpecification")
	}
	if err := constants.Supports(in, "InstanceCreditSpecifications", "ClientToken"); err != nil {
		return nil, err
	}
	var out *sdk.ModifyInstanceCreditSpecificationOutput
	err := s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		out = &sdk.ModifyInstanceCreditSpecificationOutput{
			SuccessfulInstanceCreditSpecifications:   []types.SuccessfulInstanceCreditSpecificationItem{},
			UnsuccessfulInstanceCreditSpecifications: []types.UnsuccessfulInstanceCreditSpecificationItem{},
		}
		d := fsm.NewDraft(v)
		for _, spec := range in.InstanceCreditSpecifications {
			err := setCredits(d, v, base.Account(c), spec)
			refused := (*protocol.Error)(nil)
			switch {
			case err == nil:
				out.SuccessfulInstanceCreditSpecifications = append(out.SuccessfulInstanceCreditSpecifications,
					types.SuccessfulInstanceCreditSpecificationItem{InstanceId: spec.InstanceId})
			case errors.As(err, &refused):
				out.UnsuccessfulInstanceCreditSpecifications = append(out.UnsuccessfulInstanceCreditSpecifications, types.UnsuccessfulInstanceCreditSpecificationItem{
					InstanceId: spec.InstanceId, Error: &types.UnsuccessfulInstanceCreditSpecificationItemError{
						Code: creditCode(refused.Code), Message: &refused.Message,
					},
				})
			default:
				return nil, err
			}
		}
		return d.Command(), operation.DryRun(in.DryRun)
	})
	return out, err
}

// setCredits records what an instance is to tell of its credits.
func setCredits(d *fsm.Draft, v *fsm.View, owner fsm.AccountID, spec types.InstanceCreditSpecificationRequest) error {
	id, err := base.RequiredID("i", "InstanceId", spec.InstanceId)
	if err != nil {
		return err
	}
	if _, err := burstable(v, owner, []string{id}); err != nil {
		return err
	}
	asked, err := creditsAsked(spec.CpuCredits)
	if err != nil {
		return err
	}
	i, _ := fsm.Instances.Read(d, fsm.InstanceID(id))
	if i.Standard != asked {
		i.Standard = asked
		fsm.Instances.Save(d, i.ID, i)
	}
	return nil
}

// creditsAsked tells whether the credits in a request are standard ones.
func creditsAsked(credits *string) (bool, error) {
	switch c := aws.ToString(credits); c {
	case standard, unlimited, "":
		return c == standard, nil
	default:
		return false, base.Invalid("Value (%s) for parameter CpuCredits is invalid. Valid values: %s, %s.", c, standard, unlimited)
	}
}

func creditsOut(isStandard bool) string {
	if isStandard {
		return standard
	}
	return unlimited
}

// creditCode is the code of a refusal among the few that ModifyInstanceCreditSpecification has.
func creditCode(code string) types.UnsuccessfulInstanceCreditSpecificationErrorCode {
	const unsupported = types.UnsuccessfulInstanceCreditSpecificationErrorCodeInstanceCreditSpecificationNotSupported
	if c := types.UnsuccessfulInstanceCreditSpecificationErrorCode(code); slices.Contains(unsupported.Values(), c) {
		return c
	}
	return unsupported
}
