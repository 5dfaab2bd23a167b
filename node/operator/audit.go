package operator

import (
	"context"
	"encoding/json"

	"hive/fsm"
	"hive/service/cloudtrail"
)

// AuditQuery selects events of the audit trail.
type AuditQuery struct {
	From    uint64 // first index in the control group's log
	Account string // id or name; "" means all
	Follow  bool   // continue with new events until the context ends
}

// auditPage is the approximate number of events in a page.
const auditPage = 500

// Audit passes events to page in CloudTrail's format, oldest first. The first page may be empty; it shows that the
// query was accepted. Audit ends when page returns an error.
func (o *Operator) Audit(ctx context.Context, q AuditQuery, page func([]json.RawMessage) error) error {
	var only fsm.AccountID
	if q.Account != "" {
		a, err := o.account(ctx, q.Account)
		if err != nil {
			return err
		}
		only = a.ID
	} else if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return err
	}
	if err := o.cfg.Trail.Settle(ctx, only); err != nil {
		return err
	}
	for after := max(q.From, 1) - 1; ; {
		changed := o.cfg.Control.Changed(fsm.AuditTable)
		events, next, more, err := o.auditSince(after, only)
		if err != nil {
			return err
		}
		if err := page(events); err != nil {
			return err
		}
		after = next
		if more {
			continue
		}
		if !q.Follow {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// auditSince returns a page of events after an index, the index from which to continue, and whether there are more
// events.
func (o *Operator) auditSince(after uint64, only fsm.AccountID) (out []json.RawMessage, next uint64, more bool, err error) {
	var events []fsm.AuditEvent
	err = o.cfg.Control.View(func(v *fsm.View) error {
		events, next = fsm.AuditSince(v, after, auditPage)
		more = next < v.Index()
		return nil
	})
	for _, e := range events {
		if only == "" || e.Account == only {
			out = append(out, cloudtrail.JSON(&e, o.cfg.Region))
		}
	}
	return out, next, more, err
}
