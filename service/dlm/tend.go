package dlm

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dlm/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/fsm"
)

// tend shares the schedule's snapshots and enables their fast restores, as long as its rules say.
func (e *execution) tend(ctx context.Context) error {
	var todo []any
	err := e.cfg.Control.View(func(v *fsm.View) error {
		managed := e.managed(v)
		for id, all := range e.taken(v) {
			if !managed[id] {
				continue
			}
			good := 0 // newer ones
			for _, x := range all {
				if x.State == fsm.SnapshotError {
					continue
				}
				todo = append(todo, e.sharing(&x)...)
				todo = append(todo, e.restoring(&x, good)...)
				good++
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return each(todo, func(in any) error {
		if !e.cfg.Leads() {
			return errFollows
		}
		role := *e.role // the authorizer writes to it
		return e.cfg.Compute.Do(ctx, &role, in)
	})
}

// sharing returns the request that shares a new snapshot with the accounts of the ShareRule, or ends that.
func (e *execution) sharing(x *fsm.Snapshot) []any {
	for _, rule := range e.schedule.ShareRules {
		var add, remove []ec2types.CreateVolumePermission
		ends := aws.ToInt32(rule.UnshareInterval) > 0 && !later(time.UnixMilli(x.Started), *rule.UnshareInterval, rule.UnshareIntervalUnit).After(e.now)
		for _, user := range rule.TargetAccounts {
			switch shared := slices.Contains(x.Users, fsm.AccountID(user)); {
			case shared && ends:
				remove = append(remove, ec2types.CreateVolumePermission{UserId: &user})
			case !shared && !ends && x.Started >= e.Runs[e.at].Due: // an older one may have been unshared by hand
				add = append(add, ec2types.CreateVolumePermission{UserId: &user})
			}
		}
		if len(add)+len(remove) > 0 {
			return []any{&ec2.ModifySnapshotAttributeInput{
				SnapshotId: aws.String(string(x.ID)), CreateVolumePermission: &ec2types.CreateVolumePermissionModifications{Add: add, Remove: remove},
			}}
		}
	}
	return nil
}

// restoring returns the requests that enable the fast restores of a snapshot by the FastRestoreRule, or disable them. newer is the number of newer
// snapshots. One that is not complete yet gets them later.
func (e *execution) restoring(x *fsm.Snapshot, newer int) (out []any) {
	rule := e.schedule.FastRestoreRule
	if rule == nil || x.State != fsm.SnapshotCompleted {
		return nil
	}
	wanted := newer < int(aws.ToInt32(rule.Count))
	if aws.ToInt32(rule.Interval) > 0 {
		wanted = later(time.UnixMilli(x.Started), *rule.Interval, rule.IntervalUnit).After(e.now)
	}
	var change []string
	for _, zone := range rule.AvailabilityZones {
		if (x.FastIn(e.Account, zone) >= 0) != wanted {
			change = append(change, zone)
		}
	}
	switch id := []string{string(x.ID)}; {
	case len(change) == 0:
		return nil
	case wanted:
		return []any{&ec2.EnableFastSnapshotRestoresInput{SourceSnapshotIds: id, AvailabilityZones: change}}
	default:
		return []any{&ec2.DisableFastSnapshotRestoresInput{SourceSnapshotIds: id, AvailabilityZones: change}}
	}
}

// checkTend checks the rules for sharing and for fast restores.
func checkTend(x *types.Schedule) error {
	name := *x.Name
	for _, rule := range x.ShareRules {
		for _, user := range rule.TargetAccounts {
			if !isAccount(user) {
				return invalid("The account %s in the ShareRules of the schedule %s is not valid: specify 12 digits.", user, name)
			}
		}
		if (aws.ToInt32(rule.UnshareInterval) > 0) != (rule.UnshareIntervalUnit != "") {
			return invalid("The ShareRules of the schedule %s must specify both UnshareInterval and UnshareIntervalUnit, or neither.", name)
		}
	}
	rule := x.FastRestoreRule
	switch {
	case rule == nil:
		return nil
	case len(rule.AvailabilityZoneIds) > 0 || len(rule.AvailabilityZones) == 0:
		return invalid("The FastRestoreRule of the schedule %s must specify AvailabilityZones instead of AvailabilityZoneIds.", name)
	case (aws.ToInt32(rule.Count) > 0) == (aws.ToInt32(rule.Interval) > 0) || (aws.ToInt32(rule.Interval) > 0) != (rule.IntervalUnit != ""):
		return invalid("The FastRestoreRule of the schedule %s requires either a Count, or an Interval with its IntervalUnit.", name)
	}
	return nil
}

// checkZones refuses fast restores in zones that the region does not have.
func checkZones(v *fsm.View, d *types.PolicyDetails) error {
	for _, x := range d.Schedules {
		if x.FastRestoreRule == nil {
			continue
		}
		for _, zone := range x.FastRestoreRule.AvailabilityZones {
			if !slices.Contains(fsm.Zones(v), zone) {
				return invalid("The Availability Zone %s in the FastRestoreRule of the schedule %s does not exist.", zone, *x.Name)
			}
		}
	}
	return nil
}

func isAccount(text string) bool {
	return len(text) == 12 && strings.Trim(text, "0123456789") == ""
}
