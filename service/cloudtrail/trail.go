// Package cloudtrail records an audit trail of the calls that change something: the caller, the source, the parameters and the result.
// It answers CloudTrail's LookupEvents.
//
// The log entry of a call's first change contains what is known before the answer (fsm.Origin). So every change has its event even
// if the node fails. The complete event follows at once, and readers wait for it (Settle). The trail contains no secrets
// (redact.go), no reads except those of secrets, and no operations on objects and blocks, which CloudTrail counts as
// data events.
package cloudtrail

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/google/uuid"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/tick"
	"hive/service"
	"hive/service/iam/actions"
)

// Config holds the dependencies of a Trail.
type Config struct {
	Group  service.Group
	Node   fsm.NodeID
	Region string
	Leader func() bool // whether this node leads the control group; the leader prunes
	Clock  func() time.Time
	Rand   io.Reader
	Log    *slog.Logger
	// Services has all services, so that events can name the resources of each.
	Services []*protocol.Service
	Secrets  []string // of their definitions

	// Kept returns the retention: an age, where 0 means 90 days as in CloudTrail, and a number of events per account, where 0 means
	// 50,000.
	Kept func() (age time.Duration, events int64)
	// Terse reports whether disks are so full that a call's event must omit parameters beyond maxTerse. It may be nil.
	Terse func(*protocol.Call) bool
}

const maxTerse = 512

// Trail records calls. It is safe for concurrent use.
type Trail struct {
	cfg     Config
	secrets secrets
	started int64 // start of this process in Unix ms

	mu      sync.Mutex // guards the fields below
	queue   []*entry
	dropped int
	wake    chan struct{} // has one element while the queue is not empty
}

type entry struct {
	event fsm.AuditEvent
	size  int
	done  chan struct{} // closed when the event is recorded
}

// Limits of the queue and of one command.
const (
	maxQueue      = 10_000
	maxBatch      = 256
	maxBatchBytes = 1 << 20
	patience      = 5 * time.Second // for which an answer waits for its event
	pruneEvery    = 10 * time.Minute
)

// New returns a Trail. Its Run method records the events.
func New(cfg Config) *Trail {
	hide := maps.Clone(coreSecrets)
	for _, member := range cfg.Secrets {
		hide[strings.ToLower(member)] = true
	}
	return &Trail{cfg: cfg, secrets: hide, started: cfg.Clock().UnixMilli(), wake: make(chan struct{}, 1)}
}

// Begin registers a call before its handler runs. Changes that are proposed with the returned context carry the call as their
// origin.
//
// The caller must call end when output or error are known, before it answers. Usually end does not wait. It waits for the record of
// a successful call that has changed nothing in the control group, such as issuing credentials, and for every record while the
// queue is long. If the group does not accept the record, end returns after a while.
func (t *Trail) Begin(ctx context.Context, call *protocol.Call) (_ context.Context, end func()) {
	c := call.Caller
	if c == nil {
		return ctx, func() {}
	}
	row, _ := actions.Lookup(call.Service.Name, call.Op) // an operation without a row might change something
	audited := call.Service.Audited(call.Op, row.Mutating())
	keep := c.Account != "" && audited
	if !keep && !row.Mutating() {
		return ctx, func() {}
	}
	o := &fsm.Origin{Request: c.RequestID, Op: call.Op, Account: fsm.AccountID(c.Account), IP: clean(c.SourceIP)}
	if !keep {
		return fsm.WithOrigin(ctx, o), func() {
			if c.Account != "" && audited { // the handler has identified the caller by a token or an assertion
				t.keep(ctx, t.events(call, t.asked(call)), call.Err == nil)
			}
		}
	}
	asked := t.asked(call)
	o.Call = &asked
	return fsm.WithOrigin(ctx, o), func() {
		if !dryRun(call.Err) {
			t.keep(ctx, t.events(call, asked), call.Err == nil && (t.behind() || !t.isOpen(&asked)))
		}
	}
}

// behind tells whether the queue is so long that answers must wait.
func (t *Trail) behind() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.queue) >= maxQueue/2
}

// isOpen tells whether the state already contains the call, so that its event cannot be lost.
func (t *Trail) isOpen(e *fsm.AuditEvent) (open bool) {
	err := t.cfg.Group.View(func(v *fsm.View) error { open = fsm.CallIsOpen(v, e); return nil })
	return err == nil && open
}

// Operate runs a change for an operator and records it on the trail of the account concerned, unless nothing was changed. In asked
// the caller sets the account, the operation's name, its parameters as JSON without secrets, and the operator as PrincipalID and
// SourceIP. Changes that are proposed with the context of the function change carry the event as their origin.
func (t *Trail) Operate(ctx context.Context, asked fsm.AuditEvent, change func(context.Context) error) error {
	e := asked
	e.ID, e.Time, e.RequestID, e.Node = t.uuid(), t.cfg.Clock().UnixMilli(), t.uuid(), t.cfg.Node
	e.Source, e.Type, e.Parameters = "hive.amazonaws.com", "AWSService", kept(asked.Parameters)
	e.PrincipalID, e.SourceIP = clean(asked.PrincipalID), clean(asked.SourceIP)
	err := change(fsm.WithOrigin(ctx, &fsm.Origin{Request: e.RequestID, Op: e.Name, Account: e.Account, Call: &e}))
	open := t.isOpen(&e)
	if err == nil || open {
		whole := e
		whole.Index = t.index()
		t.keep(ctx, []fsm.AuditEvent{whole}, !open)
	}
	return err
}

// keep queues events and, if wait is set, waits until they are recorded.
func (t *Trail) keep(ctx context.Context, events []fsm.AuditEvent, wait bool) {
	var queued []*entry
	for _, event := range events {
		e := &entry{event: event, done: make(chan struct{})}
		whole, err := fsm.EncodeCommand(&fsm.RecordAudit{Events: []fsm.AuditEvent{event}})
		if err != nil { // in the queue it would block all later events
			t.cfg.Log.Error("an audit event cannot be recorded", "request", event.RequestID, "op", event.Name, "err", err)
			continue
		}
		if e.size = len(whole); t.put(e) && wait {
			queued = append(queued, e)
		}
	}
	late := time.NewTimer(patience)
	defer late.Stop()
	for _, e := range queued {
		select {
		case <-e.done:
		case <-ctx.Done():
			return
		case <-late.C:
			t.cfg.Log.Warn("responded to a request before its audit event was recorded", "request", e.event.RequestID, "op", e.event.Name)
			return
		}
	}
}

// dryRun tells whether the call was a dry run.
func dryRun(err error) bool {
	refusal := (*protocol.Error)(nil)
	return errors.As(err, &refusal) && refusal.Code == "DryRunOperation"
}

// put queues an event. It returns false if the queue is full.
func (t *Trail) put(e *entry) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.queue) >= maxQueue {
		if t.dropped++; t.dropped == 1 {
			t.cfg.Log.Error("audit events dropped: too many are queued for the control group")
		}
		return false
	}
	t.queue = append(t.queue, e)
	select {
	case t.wake <- struct{}{}:
	default:
	}
	return true
}

// take removes the events of one command from the queue.
func (t *Trail) take() []*entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, size := 0, 0
	for n < len(t.queue) && n < maxBatch && (n == 0 || size+t.queue[n].size <= maxBatchBytes) {
		size += t.queue[n].size
		n++
	}
	batch := t.queue[:n:n]
	t.queue = t.queue[n:]
	if t.dropped > 0 && len(t.queue) < maxQueue/2 {
		t.cfg.Log.Error("audit events were lost", "count", t.dropped)
		t.dropped = 0
	}
	return batch
}

// Run records queued events until ctx ends, and then the rest if the control group accepts it in time.
func (t *Trail) Run(ctx context.Context) error {
	prune := time.NewTicker(pruneEvery)
	defer prune.Stop()
	for {
		select {
		case <-t.wake:
			t.flush(ctx)
		case <-tick.After(lookEvery):
			if err := t.abandoned(ctx); err != nil && ctx.Err() == nil {
				t.cfg.Log.Warn("cannot record calls with a lost response yet", "err", err)
			}
		case <-prune.C:
			if err := t.Prune(ctx); err != nil && ctx.Err() == nil {
				t.cfg.Log.Warn("cannot delete expired audit events", "err", err)
			}
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
			defer cancel()
			t.flush(last)
			return nil
		}
	}
}

// flush records events until the queue is empty or ctx ends.
func (t *Trail) flush(ctx context.Context) {
	for {
		batch := t.take()
		if len(batch) == 0 {
			return
		}
		cmd := &fsm.RecordAudit{}
		for _, e := range batch {
			cmd.Events = append(cmd.Events, e.event)
		}
		for err := t.cfg.Group.Propose(ctx, cmd); err != nil; err = t.again(ctx, cmd) {
			if ctx.Err() != nil {
				t.cfg.Log.Error("queued audit events lost at shutdown", "count", len(batch), "err", err)
				return
			}
			t.cfg.Log.Warn("audit events are delayed", "count", len(batch), "err", err)
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
		}
		for _, e := range batch {
			close(e.done)
		}
		if err := t.trim(ctx, batch); err != nil && ctx.Err() == nil {
			t.cfg.Log.Warn("cannot delete excess audit events", "err", err)
		}
	}
}

// again proposes the events that are not yet recorded. A proposal can take effect although it has returned an error.
func (t *Trail) again(ctx context.Context, cmd *fsm.RecordAudit) error {
	if err := t.cfg.Group.ReadIndex(ctx); err != nil {
		return err
	}
	err := t.cfg.Group.View(func(v *fsm.View) error {
		cmd.Events = slices.DeleteFunc(cmd.Events, func(e fsm.AuditEvent) bool { return recorded(v, &e) })
		return nil
	})
	if err != nil || len(cmd.Events) == 0 {
		return err
	}
	return t.cfg.Group.Propose(ctx, cmd)
}

// recorded tells whether an event is among the newest of its account.
func recorded(v *fsm.View, e *fsm.AuditEvent) bool {
	seen := 0
	for _, have := range fsm.AuditEvents(v, e.Account, "") {
		if have.ID == e.ID {
			return true
		}
		if seen++; seen == maxQueue {
			break
		}
	}
	return false
}

// trimBy is the number of excess events at which those of an account are removed.
const trimBy = 1000

// trim removes the excess events of a batch's accounts, so that the trail stays small between two calls of Prune.
func (t *Trail) trim(ctx context.Context, batch []*entry) error {
	_, keep := t.cfg.Kept()
	keep = cmp.Or(keep, 50_000)
	done := map[fsm.AccountID]bool{}
	for _, e := range batch {
		id := e.event.Account
		if done[id] {
			continue
		}
		done[id] = true
		over := false
		err := t.cfg.Group.View(func(v *fsm.View) error { over = fsm.AuditToPrune(v, id, 0, keep+trimBy); return nil })
		if err == nil && over {
			err = t.cfg.Group.Propose(ctx, &fsm.PruneAudit{Account: id, Keep: keep})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Prune removes events that are too old or exceed the limit, if this node is the leader.
func (t *Trail) Prune(ctx context.Context) error {
	if !t.cfg.Leader() {
		return nil
	}
	age, keep := t.cfg.Kept()
	before, keep := t.cfg.Clock().Add(-cmp.Or(age, 90*24*time.Hour)).UnixMilli(), cmp.Or(keep, 50_000)
	for {
		var cmds []fsm.Command
		err := t.cfg.Group.View(func(v *fsm.View) error {
			for _, a := range fsm.Accounts(v, "") {
				if fsm.AuditToPrune(v, a.ID, before, keep) {
					cmds = append(cmds, &fsm.PruneAudit{Account: a.ID, Before: before, Keep: keep})
				}
			}
			return nil
		})
		if err != nil || len(cmds) == 0 {
			return err
		}
		for _, cmd := range cmds {
			if err := t.cfg.Group.Propose(ctx, cmd); err != nil {
				return err
			}
		}
	}
}

// events returns the events of a call. There is one for the caller's account. If the call has assumed a role of another account
// there is one for that account too, which contains only the account and the id of the caller, as in AWS.
func (t *Trail) events(call *protocol.Call, asked fsm.AuditEvent) []fsm.AuditEvent {
	own := t.answered(call, asked)
	in, ok := call.Input.(*sts.AssumeRoleInput)
	if !ok || call.Err != nil {
		return []fsm.AuditEvent{own}
	}
	parts := strings.SplitN(aws.ToString(in.RoleArn), ":", 6) // arn:aws:iam::ACCOUNT:role/NAME; it is valid because the role was assumed
	if parts[4] == string(own.Account) {
		return []fsm.AuditEvent{own}
	}
	own.Shared = t.uuid()
	theirs := own
	theirs.Account, theirs.Caller, theirs.ID = fsm.AccountID(parts[4]), own.Account, t.uuid()
	theirs.Type, theirs.Principal, theirs.UserName, theirs.Issuer, theirs.AccessKey, theirs.MFA = "AWSAccount", "", "", "", "", false
	return []fsm.AuditEvent{own, theirs}
}

// asked returns the event of a call without its result.
func (t *Trail) asked(call *protocol.Call) fsm.AuditEvent {
	c := call.Caller
	e := fsm.AuditEvent{
		Account: fsm.AccountID(c.Account), ID: t.uuid(), Time: t.cfg.Clock().UnixMilli(), RequestID: c.RequestID,
		Source: call.Service.Name + ".amazonaws.com", Name: call.Op, Principal: clean(c.ARN), Type: identityType(call.Op, c), PrincipalID: clean(c.UserID),
		UserName: clean(c.UserName), AccessKey: c.AccessKey, SourceIP: clean(c.SourceIP), VPC: c.VPC, UserAgent: clean(c.UserAgent), Node: t.cfg.Node,
	}
	if s := c.Session; s != nil {
		e.Issuer, e.MFA = s.IssuerARN, !s.MFA.IsZero()
		if e.UserName == "" {
			e.UserName = s.Name
		}
	}
	parameters := t.secrets.redacted(call.Input)
	e.Parameters = kept(parameters)
	found := targets{}
	found.add(call, t.cfg.Services)
	found.scan(parameters)
	e.Resources = found.list
	return e
}

// answered adds the result of a call to its event.
func (t *Trail) answered(call *protocol.Call, e fsm.AuditEvent) fsm.AuditEvent {
	e.Time = t.cfg.Clock().UnixMilli()
	if len(e.Parameters) > maxTerse && t.cfg.Terse != nil && t.cfg.Terse(call) {
		e.Parameters = []byte(`{"omitted":"low on disk space"}`)
	}
	if call.Err != nil {
		refusal := &protocol.Error{Code: "InternalFailure"}
		errors.As(call.Err, &refusal)
		e.Code, e.Message = refusal.Code, clean(refusal.Message)
		return e
	}
	response := t.secrets.redacted(call.Output)
	e.Response, e.Index = kept(response), t.index()
	found := targets{list: slices.Clone(e.Resources)} // the log entry shares the list
	found.scan(response)
	e.Resources = found.list
	return e
}

func identityType(op string, c *principal.Caller) string {
	switch s := c.Session; {
	case c.Root:
		return "Root"
	case c.Anonymous && op == "AssumeRoleWithSAML":
		return "SAMLUser"
	case c.Anonymous:
		return "WebIdentityUser"
	case s != nil && s.Kind == principal.FederatedSession:
		return "FederatedUser"
	case s != nil && s.Kind == principal.RoleSession, c.IdentityOnly():
		return "AssumedRole"
	}
	return "IAMUser"
}

// index returns the log index that this node's state has reached. Every change made by this node is at or below it.
func (t *Trail) index() (index uint64) {
	if err := t.cfg.Group.View(func(v *fsm.View) error { index = v.Index(); return nil }); err != nil {
		t.cfg.Log.Warn("cannot determine the log index of a change", "err", err)
	}
	return index
}

func (t *Trail) uuid() string {
	t.mu.Lock()
	id, err := uuid.NewRandomFromReader(t.cfg.Rand)
	t.mu.Unlock()
	if err != nil {
		t.cfg.Log.Error("cannot generate a unique audit event ID", "err", err)
	}
	return id.String()
}
