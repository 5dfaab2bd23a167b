package dlm

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/dlm"
	"github.com/aws/aws-sdk-go-v2/service/dlm/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/dlm/dlmfsm"
)

// policy returns an account's policy.
func policy(d *fsm.Draft, c *principal.Caller, id string) (dlmfsm.SnapshotPolicy, error) {
	x, ok := dlmfsm.SnapshotPolicies.Read(d, dlmfsm.SnapshotPolicyID(id))
	if !ok || x.Account != account(c) {
		return x, notFound(id)
	}
	return x, nil
}

func notFound(id string) error {
	return protocol.Errorf(http.StatusNotFound, "ResourceNotFoundException", "The lifecycle policy %s does not exist.", id)
}

// checkRole refuses a role of another account. Whether the role can do its work shows when the policy runs, as in AWS.
func checkRole(c *principal.Caller, role string) error {
	if principal.AccountOf(role) != c.Account {
		return invalid("The role %s must belong to the account of the policy.", role)
	}
	return nil
}

// CreateLifecyclePolicy creates a policy. It first runs at the next time of its schedules.
func (s *Service) CreateLifecyclePolicy(ctx context.Context, c *principal.Caller, in *sdk.CreateLifecyclePolicyInput) (*sdk.CreateLifecyclePolicyOutput, error) {
	if err := checkRole(c, *in.ExecutionRoleArn); err != nil {
		return nil, err
	}
	tags, err := s.steps.Retag(nil, adding(in.Tags))
	if err != nil {
		return nil, err
	}
	details, err := newDetails(in)
	if err != nil {
		return nil, err
	}
	var b [8]byte
	if _, err := io.ReadFull(s.cfg.Rand, b[:]); err != nil {
		return nil, fmt.Errorf("generate an ID: %w", err)
	}
	now := s.cfg.Clock()
	x := dlmfsm.SnapshotPolicy{
		ID: dlmfsm.SnapshotPolicyID("policy-0" + hex.EncodeToString(b[:])), Account: account(c), Description: *in.Description, Role: *in.ExecutionRoleArn,
		Enabled: in.State == types.SettablePolicyStateValuesEnabled, Created: now.UnixMilli(), Modified: now.UnixMilli(), Tags: tags, Default: string(in.DefaultPolicy),
	}
	if err := s.define(&x, details); err != nil {
		return nil, err
	}
	err = s.steps.Change(ctx, func(d *fsm.Draft) error {
		if x.Default != "" {
			for _, o := range dlmfsm.SnapshotPolicies.ReadBy(d, fsm.ByAccount, c.Account) {
				if o.Default == x.Default {
					return invalid("The account already has a default policy for the resource type %s: %s.", o.Default, o.ID)
				}
			}
		}
		dlmfsm.SnapshotPolicies.Save(d, x.ID, x)
		return checkZones(d.View(), details)
	})
	if err != nil {
		return nil, err
	}
	s.cfg.Log.InfoContext(ctx, "lifecycle policy created", "policy", x.ID, "account", x.Account)
	return &sdk.CreateLifecyclePolicyOutput{PolicyId: aws.String(string(x.ID))}, nil
}

// newDetails returns what a new policy does.
func newDetails(in *sdk.CreateLifecyclePolicyInput) (*types.PolicyDetails, error) {
	if in.DefaultPolicy != "" {
		return newDefault(in)
	}
	if err := supports(in, "ExecutionRoleArn", "Description", "State", "PolicyDetails", "Tags"); err != nil {
		return nil, err
	}
	if in.PolicyDetails == nil {
		return nil, invalid("PolicyDetails are needed.")
	}
	return in.PolicyDetails, check(in.PolicyDetails)
}

// define gives a policy new details. A schedule whose times stay the same keeps its next run, so that none is lost.
func (s *Service) define(x *dlmfsm.SnapshotPolicy, d *types.PolicyDetails) error {
	var old []types.Schedule
	if x.Details != nil {
		before, err := detailsOf(x)
		if err != nil {
			return err
		}
		old = schedules(before)
	}
	all := schedules(d)
	runs := make([]dlmfsm.PolicyRun, len(all))
	for i, n := range all {
		at := slices.IndexFunc(old, func(o types.Schedule) bool {
			return *o.Name == *n.Name && reflect.DeepEqual(o.CreateRule, n.CreateRule)
		})
		if at >= 0 {
			runs[i] = x.Runs[at]
			continue
		}
		next := following(n.CreateRule, s.cfg.Clock())
		if next.IsZero() {
			return invalid("The schedule %s would never run.", *n.Name)
		}
		runs[i].Due = next.UnixMilli()
	}
	raw, err := json.Marshal(d)
	x.Details, x.Runs = raw, runs
	return err
}

// UpdateLifecyclePolicy changes the members of a policy that are given.
func (s *Service) UpdateLifecyclePolicy(ctx context.Context, c *principal.Caller, in *sdk.UpdateLifecyclePolicyInput) (*sdk.UpdateLifecyclePolicyOutput, error) {
	if in.ExecutionRoleArn != nil {
		if err := checkRole(c, *in.ExecutionRoleArn); err != nil {
			return nil, err
		}
	}
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := policy(d, c, *in.PolicyId)
		if err != nil {
			return err
		}
		if err := s.redefine(d.View(), &x, in); err != nil {
			return err
		}
		if in.State != "" {
			if err := s.enable(&x, in.State == types.SettablePolicyStateValuesEnabled); err != nil {
				return err
			}
		}
		if in.Description != nil {
			x.Description = *in.Description
		}
		if in.ExecutionRoleArn != nil {
			x.Role = *in.ExecutionRoleArn
		}
		x.Modified = s.cfg.Clock().UnixMilli()
		dlmfsm.SnapshotPolicies.Save(d, x.ID, x)
		return nil
	})
	return &sdk.UpdateLifecyclePolicyOutput{}, err
}

// redefine gives a policy the details of a request, if it has any. A default policy keeps those that are not given.
func (s *Service) redefine(v *fsm.View, x *dlmfsm.SnapshotPolicy, in *sdk.UpdateLifecyclePolicyInput) error {
	members := simple{in.CreateInterval, in.RetainInterval, in.CopyTags, in.ExtendDeletion, in.CrossRegionCopyTargets, in.Exclusions}
	switch {
	case in.PolicyDetails == nil && !members.given():
		return nil
	case x.Default != "":
		d, err := detailsOf(x)
		if err != nil {
			return err
		}
		if err := putDefault(d, members, in.PolicyDetails); err != nil {
			return err
		}
		return s.define(x, d)
	}
	if err := supports(in, "PolicyId", "ExecutionRoleArn", "Description", "State", "PolicyDetails"); err != nil {
		return err
	}
	if in.PolicyDetails == nil {
		return nil // only members that ask for nothing were given
	}
	if err := check(in.PolicyDetails); err != nil {
		return err
	}
	if err := checkZones(v, in.PolicyDetails); err != nil {
		return err
	}
	return s.define(x, in.PolicyDetails)
}

// enable switches a policy on or off. What it has missed while it was off is not made up for.
func (s *Service) enable(x *dlmfsm.SnapshotPolicy, on bool) error {
	x.Failure = ""
	if on && !x.Enabled {
		d, err := detailsOf(x)
		if err != nil {
			return err
		}
		for i, n := range schedules(d) {
			x.Runs[i] = dlmfsm.PolicyRun{Due: due(n.CreateRule, s.cfg.Clock())}
		}
	}
	x.Enabled = on
	return nil
}

// due returns the first run after a moment in Unix ms, 0 if there is none.
func due(r *types.CreateRule, after time.Time) int64 {
	if next := following(r, after); !next.IsZero() {
		return next.UnixMilli()
	}
	return 0
}

// DeleteLifecyclePolicy deletes a policy. Its snapshots stay.
func (s *Service) DeleteLifecyclePolicy(ctx context.Context, c *principal.Caller, in *sdk.DeleteLifecyclePolicyInput) (*sdk.DeleteLifecyclePolicyOutput, error) {
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := policy(d, c, *in.PolicyId)
		if err == nil {
			dlmfsm.SnapshotPolicies.Remove(d, x.ID)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	s.cfg.Log.InfoContext(ctx, "lifecycle policy deleted", "policy", *in.PolicyId, "account", c.Account)
	return &sdk.DeleteLifecyclePolicyOutput{}, nil
}
