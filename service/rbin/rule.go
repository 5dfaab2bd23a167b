package rbin

import (
	"context"
	"crypto/rand"
	"fmt"
	"math/big"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/rbin"
	"github.com/aws/aws-sdk-go-v2/service/rbin/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// kind is a type of resource that rules can retain.
type kind struct {
	name     types.ResourceType
	resource string // its name in the state
	maxDays  int32
}

// kinds has all values of the model's enum. Source of the periods: RetentionPeriod in the API reference.
var kinds = []kind{{types.ResourceTypeEbsVolume, "volume", 7}, {types.ResourceTypeEbsSnapshot, "snapshot", 365}, {types.ResourceTypeEc2Image, "image", 365}}

// maxRulesOfTag is how many rules can name the same tag.
const maxRulesOfTag = 5

func kindOf(x *fsm.RetentionRule) kind {
	return kinds[slices.IndexFunc(kinds, func(k kind) bool { return k.resource == x.Type })]
}

func resourceNamed(name types.ResourceType) (string, error) {
	if i := slices.IndexFunc(kinds, func(k kind) bool { return k.name == name }); i >= 0 {
		return kinds[i].resource, nil
	}
	return "", invalid("The ResourceType must be EBS_VOLUME, EBS_SNAPSHOT or EC2_IMAGE.")
}

// newID draws the id of a rule.
func (s *Service) newID() (fsm.RetentionRuleID, error) {
	const base, digits = 62, 11
	least := new(big.Int).Exp(big.NewInt(base), big.NewInt(digits-1), nil)
	n, err := rand.Int(s.cfg.Rand, new(big.Int).Mul(least, big.NewInt(base-1)))
	if err != nil {
		return "", fmt.Errorf("generate a rule ID: %w", err)
	}
	return fsm.RetentionRuleID(fsm.RetentionRulePrefix + n.Add(n, least).Text(base)), nil
}

func matchesIn(tags []types.ResourceTag) (out []fsm.TagMatch) {
	for _, t := range tags {
		out = append(out, fsm.TagMatch{Key: *t.ResourceTagKey, Value: t.ResourceTagValue})
	}
	return out
}

func matchesOut(all []fsm.TagMatch) []types.ResourceTag {
	return operation.Each(all, func(m fsm.TagMatch) types.ResourceTag {
		return types.ResourceTag{ResourceTagKey: &m.Key, ResourceTagValue: m.Value}
	})
}

func names(all []fsm.TagMatch, m fsm.TagMatch) bool {
	return slices.ContainsFunc(all, func(o fsm.TagMatch) bool { return o.Key == m.Key && aws.ToString(o.Value) == aws.ToString(m.Value) })
}

// check checks a rule as it is about to be saved.
func check(d *fsm.Draft, x *fsm.RetentionRule) error {
	switch k := kindOf(x); {
	case x.Days > k.maxDays:
		return invalid("The retention period of a rule for %s must be from 1 to %d days.", k.name, k.maxDays)
	case len(x.Match) > 0 && len(x.Exclude) > 0:
		return invalid("Only a Region-level rule can have ExcludeResourceTags. " +
			"Omit either ExcludeResourceTags or ResourceTags.")
	}
	if len(x.Match) == 0 {
		return nil
	}
	others := make([]int, len(x.Match))
	for id, o := range fsm.RetentionRules.ReadBy(d, fsm.ByAccount, string(x.Account)) {
		for i, m := range x.Match {
			if id != x.ID && o.Type == x.Type && names(o.Match, m) {
				if others[i]++; others[i] == maxRulesOfTag {
					return exceeded("The tag %s with this value is already used in %d retention rules, "+
						"which is the maximum. Change one of them.", m.Key, maxRulesOfTag)
				}
			}
		}
	}
	return nil
}

// describe returns all that is told of a rule. The answers of other operations are parts of it.
func (s *Service) describe(x *fsm.RetentionRule) *sdk.GetRuleOutput {
	out := &sdk.GetRuleOutput{
		Identifier: aws.String(x.Identifier()), RuleArn: aws.String(x.ARN(s.cfg.Region)), Description: &x.Description,
		ResourceType: kindOf(x).name, Status: types.RuleStatusAvailable,
		RetentionPeriod: &types.RetentionPeriod{RetentionPeriodValue: &x.Days, RetentionPeriodUnit: types.RetentionPeriodUnitDays},
		ResourceTags:    matchesOut(x.Match), ExcludeResourceTags: matchesOut(x.Exclude),
	}
	s.describeLock(x, out)
	return out
}

// CreateRule creates a rule, which is in force at once.
func (s *Service) CreateRule(ctx context.Context, c *principal.Caller, in *sdk.CreateRuleInput) (_ *sdk.CreateRuleOutput, err error) {
	x := fsm.RetentionRule{
		Account: fsm.AccountID(c.Account), Days: *in.RetentionPeriod.RetentionPeriodValue, Description: aws.ToString(in.Description),
		Match: matchesIn(in.ResourceTags), Exclude: matchesIn(in.ExcludeResourceTags),
	}
	if x.Type, err = resourceNamed(in.ResourceType); err != nil {
		return nil, err
	}
	if x.Tags, err = s.steps.Retag(nil, adding(in.Tags)); err != nil {
		return nil, err
	}
	if in.LockConfiguration != nil {
		if err := s.lock(&x, in.LockConfiguration); err != nil {
			return nil, err
		}
	}
	if x.ID, err = s.newID(); err != nil {
		return nil, err
	}
	err = s.steps.Change(ctx, func(d *fsm.Draft) error {
		fsm.RetentionRules.Save(d, x.ID, x)
		return check(d, &x)
	})
	if err != nil {
		return nil, err
	}
	r := s.describe(&x)
	return &sdk.CreateRuleOutput{
		Identifier: r.Identifier, RuleArn: r.RuleArn, Description: r.Description, ResourceType: r.ResourceType, Status: r.Status, RetentionPeriod: r.RetentionPeriod,
		ResourceTags: r.ResourceTags, ExcludeResourceTags: r.ExcludeResourceTags, LockConfiguration: r.LockConfiguration, LockState: r.LockState, Tags: tagsOut(x.Tags),
	}, nil
}

// GetRule describes a rule.
func (s *Service) GetRule(ctx context.Context, c *principal.Caller, in *sdk.GetRuleInput) (*sdk.GetRuleOutput, error) {
	x, err := s.read(ctx, c, *in.Identifier)
	if err != nil {
		return nil, err
	}
	return s.describe(&x), nil
}

// UpdateRule replaces the members that the request has. Resources that the rule has retained keep their periods.
func (s *Service) UpdateRule(ctx context.Context, c *principal.Caller, in *sdk.UpdateRuleInput) (*sdk.UpdateRuleOutput, error) {
	x, err := s.change(ctx, c, *in.Identifier, func(d *fsm.Draft, x *fsm.RetentionRule) error {
		if err := s.errLocked(x); err != nil {
			return err
		}
		if in.ResourceType != "" && in.ResourceType != kindOf(x).name {
			return invalid("The ResourceType of a rule cannot be changed. Create another rule.")
		}
		if in.RetentionPeriod != nil {
			x.Days = *in.RetentionPeriod.RetentionPeriodValue
		}
		if in.Description != nil {
			x.Description = *in.Description
		}
		if in.ResourceTags != nil {
			x.Match = matchesIn(in.ResourceTags)
		}
		if in.ExcludeResourceTags != nil {
			x.Exclude = matchesIn(in.ExcludeResourceTags)
		}
		return check(d, x)
	})
	if err != nil {
		return nil, err
	}
	r := s.describe(&x)
	return &sdk.UpdateRuleOutput{
		Identifier: r.Identifier, RuleArn: r.RuleArn, Description: r.Description, ResourceType: r.ResourceType, Status: r.Status, RetentionPeriod: r.RetentionPeriod,
		ResourceTags: r.ResourceTags, ExcludeResourceTags: r.ExcludeResourceTags, LockState: r.LockState,
	}, nil
}

// DeleteRule deletes a rule. Resources that it has retained stay until their periods end.
func (s *Service) DeleteRule(ctx context.Context, c *principal.Caller, in *sdk.DeleteRuleInput) (*sdk.DeleteRuleOutput, error) {
	return &sdk.DeleteRuleOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := own(d.View(), c, *in.Identifier)
		if err != nil {
			return err
		}
		fsm.RetentionRules.Remove(d, x.ID)
		return s.errLocked(&x)
	})
}

// ListRules lists the rules for a type of resource that have all the tags and the lock state of the request.
func (s *Service) ListRules(ctx context.Context, c *principal.Caller, in *sdk.ListRulesInput) (*sdk.ListRulesOutput, error) {
	resource, err := resourceNamed(in.ResourceType)
	if err != nil {
		return nil, err
	}
	hasAll := func(have []fsm.TagMatch, asked []types.ResourceTag) bool {
		return !slices.ContainsFunc(matchesIn(asked), func(m fsm.TagMatch) bool { return !names(have, m) })
	}
	rows, next, err := operation.List(ctx, s.steps, in, operation.Listing[*fsm.RetentionRule]{
		Limits: operation.Limits{Least: 1, Most: 1000}, Key: (*fsm.RetentionRule).Identifier,
		Rows: func(v *fsm.View) (out []*fsm.RetentionRule, _ error) {
			for _, x := range fsm.RetentionRules.By(v, fsm.ByAccount, c.Account) {
				if x.Type == resource && hasAll(x.Match, in.ResourceTags) && hasAll(x.Exclude, in.ExcludeResourceTags) && (in.LockState == "" || in.LockState == s.lockState(&x)) {
					out = append(out, &x)
				}
			}
			return out, nil
		},
	})
	return &sdk.ListRulesOutput{NextToken: next, Rules: operation.Each(rows, func(x *fsm.RetentionRule) types.RuleSummary {
		r := s.describe(x)
		return types.RuleSummary{Identifier: r.Identifier, RuleArn: r.RuleArn, Description: r.Description, RetentionPeriod: r.RetentionPeriod, LockState: r.LockState}
	})}, err
}
