package ec2

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

type burstFamily = types.UnlimitedSupportedInstanceFamily

// chosenCredits returns where an account's settings have the credits of a family, or nil if that is not burstable.
func chosenCredits(x *fsm.EC2Settings, family burstFamily) *string {
	switch family {
	case types.UnlimitedSupportedInstanceFamilyT2:
		return &x.CreditsT2
	case types.UnlimitedSupportedInstanceFamilyT3:
		return &x.CreditsT3
	case types.UnlimitedSupportedInstanceFamilyT3a:
		return &x.CreditsT3a
	case types.UnlimitedSupportedInstanceFamilyT4g:
		return &x.CreditsT4g
	default:
		return nil
	}
}

// standardByDefault tells whether an account's new instances of a family get standard credits. In EC2 only those of t2 do, unless the
// account has chosen otherwise.
func (s *Service) standardByDefault(x fsm.EC2Settings, family burstFamily) bool {
	if chosen := chosenCredits(&x, family); chosen != nil && *chosen != "" {
		return *chosen == standard
	}
	return family == types.UnlimitedSupportedInstanceFamilyT2 && s.Upgraded() // an earlier version cannot record standard credits
}

// standardAtLaunch tells whether the instances of a launch get standard credits.
func (s *Service) standardAtLaunch(x fsm.EC2Settings, l *launch) bool {
	if l.credits != "" {
		return l.credits == standard
	}
	family, _, _ := strings.Cut(l.typ.Name, ".")
	return s.standardByDefault(x, burstFamily(family))
}

func checkBurstFamily(family burstFamily) error {
	if chosenCredits(&fsm.EC2Settings{}, family) == nil {
		return base.Invalid("Value (%s) for parameter InstanceFamily is invalid. Valid values: t2, t3, t3a, t4g.", family)
	}
	return nil
}

// GetDefaultCreditSpecification tells the credits that new instances of a burstable family get.
func (s *Service) GetDefaultCreditSpecification(
	ctx context.Context, c *principal.Caller, in *sdk.GetDefaultCreditSpecificationInput,
) (*sdk.GetDefaultCreditSpecificationOutput, error) {
	if err := checkBurstFamily(in.InstanceFamily); err != nil {
		return nil, err
	}
	x, err := s.accountSettings(ctx, c, in.DryRun)
	if err != nil {
		return nil, err
	}
	return &sdk.GetDefaultCreditSpecificationOutput{InstanceFamilyCreditSpecification: &types.InstanceFamilyCreditSpecification{
		InstanceFamily: in.InstanceFamily, CpuCredits: aws.String(creditsOut(s.standardByDefault(x, in.InstanceFamily))),
	}}, nil
}

// ModifyDefaultCreditSpecification sets the credits of a family's instances that are launched from now on and ask for nothing else.
func (s *Service) ModifyDefaultCreditSpecification(
	ctx context.Context, c *principal.Caller, in *sdk.ModifyDefaultCreditSpecificationInput,
) (*sdk.ModifyDefaultCreditSpecificationOutput, error) {
	if err := checkBurstFamily(in.InstanceFamily); err != nil {
		return nil, err
	}
	if aws.ToString(in.CpuCredits) == "" {
		return nil, base.Missing("CpuCredits")
	}
	asked, err := creditsAsked(in.CpuCredits)
	if err != nil {
		return nil, err
	}
	err = s.setAccount(ctx, c, in.DryRun, func(x *fsm.EC2Settings) {
		if asked != s.standardByDefault(*x, in.InstanceFamily) { // what holds anyway needs no record, also during an upgrade
			*chosenCredits(x, in.InstanceFamily) = *in.CpuCredits
		}
	})
	if err != nil {
		return nil, err
	}
	return &sdk.ModifyDefaultCreditSpecificationOutput{InstanceFamilyCreditSpecification: &types.InstanceFamilyCreditSpecification{
		InstanceFamily: in.InstanceFamily, CpuCredits: in.CpuCredits,
	}}, nil
}
