package dlm

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/dlm/dlmfsm"
)

// sweep does what the rules of a schedule ask for as its snapshots grow older.
func (s *Service) sweep(ctx context.Context, x *dlmfsm.SnapshotPolicy, at int) error {
	e, err := s.begin(ctx, *x, at)
	if err != nil {
		return err
	}
	return cmp.Or(e.tend(ctx), e.expire(ctx))
}

// expire deletes the snapshots that a schedule no longer keeps.
func (e *execution) expire(ctx context.Context) error {
	var old []fsm.Snapshot
	if err := e.cfg.Control.View(func(v *fsm.View) error { old = e.expired(v); return nil }); err != nil {
		return err
	}
	return each(old, func(x fsm.Snapshot) error {
		if !e.cfg.Leads() {
			return errFollows
		}
		role := *e.role // the authorizer writes to it
		err := e.cfg.Compute.Do(ctx, &role, &ec2.DeleteSnapshotInput{SnapshotId: aws.String(string(x.ID))})
		if no := (*protocol.Error)(nil); errors.As(err, &no) && slices.Contains(spared, no.Code) {
			e.cfg.Log.InfoContext(ctx, "cannot delete an expired snapshot", "snapshot", x.ID, "policy", e.ID, "account", e.Account, "why", no.Message)
			return nil
		}
		return err
	})
}

// spared are the codes of refusals to delete a snapshot that are no failure: an image needs it, it is locked, or it is gone already. Those that
// stay are tried again at the next run.
var spared = []string{"InvalidSnapshot.InUse", "OperationNotPermitted", "InvalidSnapshot.NotFound"}

// taken returns the snapshots of a schedule by their volumes, the newest first.
func (e *execution) taken(v *fsm.View) map[fsm.VolumeID][]fsm.Snapshot {
	out := map[fsm.VolumeID][]fsm.Snapshot{}
	for id, x := range fsm.Snapshots.By(v, fsm.ByAccount, string(e.Account)) {
		tags := fsm.TagsOf(v, string(id))
		if slices.Contains(tags, fsm.Tag{Key: policyTag, Value: string(e.ID)}) && slices.Contains(tags, fsm.Tag{Key: scheduleTag, Value: *e.schedule.Name}) {
			out[x.Volume] = append(out[x.Volume], x)
		}
	}
	for _, all := range out {
		slices.SortFunc(all, func(a, b fsm.Snapshot) int { return cmp.Compare(b.Started, a.Started) })
	}
	return out
}

// managed returns the volumes that the policy is for.
func (e *execution) managed(v *fsm.View) map[fsm.VolumeID]bool {
	out := map[fsm.VolumeID]bool{}
	for _, t := range e.targets(v) {
		for _, id := range t.volumes {
			out[id] = true
		}
	}
	return out
}

// expired returns the snapshots that a schedule no longer keeps. As in AWS, it leaves those alone whose volume has lost the policy's tags. Of a
// deleted volume, it deletes by age, except for the last snapshot.
func (e *execution) expired(v *fsm.View) (out []fsm.Snapshot) {
	managed, count := e.managed(v), int(aws.ToInt32(e.schedule.RetainRule.Count))
	for id, all := range e.taken(v) {
		if !managed[id] && (count > 0 || fsm.ResourceExists(v, e.Account, string(id))) {
			continue
		}
		good := 0 // newer ones
		for _, x := range all {
			if count > 0 && good >= count || count == 0 && good > 0 && e.tooOld(v, x.ID) {
				out = append(out, x)
			}
			if x.State != fsm.SnapshotError {
				good++
			}
		}
	}
	return out
}

// tooOld tells whether the time has come that a snapshot's tag names.
func (e *execution) tooOld(v *fsm.View, id fsm.SnapshotID) bool {
	for _, t := range fsm.TagsOf(v, string(id)) {
		if t.Key == expiryTag {
			at, err := time.Parse(expiryForm, t.Value)
			return err == nil && !at.After(e.now)
		}
	}
	return false
}
