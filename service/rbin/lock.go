package rbin

import (
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rbin"
	"github.com/aws/aws-sdk-go-v2/service/rbin/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// lockState follows from the clock, so nothing has to happen when an unlock delay ends. It is "" for a rule that was never locked.
func (s *Service) lockState(x *fsm.RetentionRule) types.LockState {
	switch {
	case x.UnlockDelay == 0:
		return ""
	case x.Unlocks == 0:
		return types.LockStateLocked
	case s.cfg.ExpiryClock().UnixMilli() < x.Unlocks:
		return types.LockStatePendingUnlock
	}
	return types.LockStateUnlocked
}

func (s *Service) describeLock(x *fsm.RetentionRule, out *sdk.GetRuleOutput) {
	if out.LockState = s.lockState(x); out.LockState == types.LockStatePendingUnlock {
		out.LockEndTime = aws.Time(time.UnixMilli(x.Unlocks).UTC())
	}
	if out.LockState != "" {
		out.LockConfiguration = &types.LockConfiguration{UnlockDelay: &types.UnlockDelay{UnlockDelayValue: &x.UnlockDelay, UnlockDelayUnit: types.UnlockDelayUnitDays}}
	}
}

// errLocked refuses to change or delete a rule whose lock holds.
func (s *Service) errLocked(x *fsm.RetentionRule) error {
	switch s.lockState(x) {
	case types.LockStateLocked:
		return conflict("The retention rule %s is locked. Unlock it, and wait for its unlock delay of %d days.", x.Identifier(), x.UnlockDelay)
	case types.LockStatePendingUnlock:
		return conflict("The retention rule %s stays locked until %s.", x.Identifier(), time.UnixMilli(x.Unlocks).UTC().Format(time.RFC3339))
	}
	return nil
}

// lock locks a rule. The delay is fixed while a lock holds, because a shorter one would be a way around it.
func (s *Service) lock(x *fsm.RetentionRule, asked *types.LockConfiguration) error {
	days, state := *asked.UnlockDelay.UnlockDelayValue, s.lockState(x)
	switch {
	case len(x.Match) > 0 || len(x.Exclude) > 0:
		return invalid("Only a Region-level rule without exclusion tags can be locked.")
	case days != x.UnlockDelay && (state == types.LockStateLocked || state == types.LockStatePendingUnlock):
		return conflict("The unlock delay of the retention rule %s is %d days, and cannot be changed until the rule is unlocked.", x.Identifier(), x.UnlockDelay)
	}
	x.UnlockDelay, x.Unlocks = days, 0
	return nil
}

// LockRule keeps a rule from being changed or deleted. It also takes back an UnlockRule whose delay has not ended.
func (s *Service) LockRule(ctx context.Context, c *principal.Caller, in *sdk.LockRuleInput) (*sdk.LockRuleOutput, error) {
	x, err := s.change(ctx, c, *in.Identifier, func(_ *fsm.Draft, x *fsm.RetentionRule) error { return s.lock(x, in.LockConfiguration) })
	if err != nil {
		return nil, err
	}
	r := s.describe(&x)
	return &sdk.LockRuleOutput{
		Identifier: r.Identifier, RuleArn: r.RuleArn, Description: r.Description, ResourceType: r.ResourceType, Status: r.Status, RetentionPeriod: r.RetentionPeriod,
		ResourceTags: r.ResourceTags, ExcludeResourceTags: r.ExcludeResourceTags, LockConfiguration: r.LockConfiguration, LockState: r.LockState,
	}, nil
}

// UnlockRule begins the unlock delay of a locked rule.
func (s *Service) UnlockRule(ctx context.Context, c *principal.Caller, in *sdk.UnlockRuleInput) (*sdk.UnlockRuleOutput, error) {
	x, err := s.change(ctx, c, *in.Identifier, func(_ *fsm.Draft, x *fsm.RetentionRule) error {
		switch s.lockState(x) {
		case types.LockStateLocked:
			x.Unlocks = s.cfg.Clock().Add(time.Duration(x.UnlockDelay) * 24 * time.Hour).UnixMilli()
		case types.LockStatePendingUnlock: // a repeated request does not begin the delay again
		default:
			return conflict("The retention rule %s is not locked.", x.Identifier())
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return (*sdk.UnlockRuleOutput)(s.describe(&x)), nil
}
