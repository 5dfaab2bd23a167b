package fsm

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// AuditEvent is an event of the audit trail, as in CloudTrail. It describes a call that can change something.
type AuditEvent struct {
	Account     AccountID     `cbor:"1,keyasint"` // the account whose trail has the event
	ID          string        `cbor:"2,keyasint"` // a UUID
	Time        int64         `cbor:"3,keyasint"` // Unix ms
	RequestID   string        `cbor:"4,keyasint"`
	Source      string        `cbor:"5,keyasint"`            // "iam.amazonaws.com"
	Name        string        `cbor:"6,keyasint"`            // of the operation
	Principal   string        `cbor:"7,keyasint,omitempty"`  // ARN
	Type        string        `cbor:"8,keyasint,omitempty"`  // of userIdentity: Root, IAMUser, AssumedRole, FederatedUser, WebIdentityUser
	PrincipalID string        `cbor:"9,keyasint,omitempty"`  // its id
	UserName    string        `cbor:"10,keyasint,omitempty"` // a user's name, or the name of a role's session
	Issuer      string        `cbor:"11,keyasint,omitempty"` // ARN of the role or user that a session was issued for
	AccessKey   string        `cbor:"12,keyasint,omitempty"`
	MFA         bool          `cbor:"13,keyasint,omitempty"`
	SourceIP    string        `cbor:"14,keyasint,omitempty"`
	UserAgent   string        `cbor:"15,keyasint,omitempty"`
	Node        NodeID        `cbor:"16,keyasint"`           // the node that answered the call
	Index       uint64        `cbor:"17,keyasint,omitempty"` // index in the control group's log when the call was answered; 0: the call changed nothing
	Code        string        `cbor:"18,keyasint,omitempty"` // error code, when the call was refused
	Message     string        `cbor:"19,keyasint,omitempty"` // error message, when the call was refused
	Parameters  []byte        `cbor:"20,keyasint,omitempty"` // JSON, without secrets
	Response    []byte        `cbor:"21,keyasint,omitempty"` // JSON, without secrets
	Resources   []AuditTarget `cbor:"22,keyasint,omitempty"`
	VPC         string        `cbor:"23,keyasint,omitempty"` // ARN of the VPC that SourceIP belongs to; "": none
	Caller      AccountID     `cbor:"24,keyasint,omitempty"` // the caller's account; "": the same as Account
	Shared      string        `cbor:"25,keyasint,omitempty"` // UUID shared by the events of one call that concerns several accounts
	AnswerLost  bool          `cbor:"26,keyasint,omitempty"` // the node failed before it reported its answer, if it gave one
}

// AuditTarget is a resource that a call names or has created.
type AuditTarget struct {
	Type string `cbor:"1,keyasint"` // "AWS::IAM::User"
	Name string `cbor:"2,keyasint"`
}

// auditKey is the account, a zero byte and 20 hex digits: the log index and the position in the command.
type auditKey string

func keyOfAudit(account AccountID, index uint64, place int) auditKey {
	return auditKey(Key(string(account), fmt.Sprintf("%016x%04x", index, place)))
}

var auditEvents = NewTable(Schema[auditKey, AuditEvent]{Name: "audit", Watch: watchAudit})

func watchAudit(w *Writer, _ auditKey, old, now *AuditEvent) {
	e := Either(old, now)
	w.AddUsage(e.Account, auditCount, one(now)-one(old))
	if e.changedNothing() {
		w.AddUsage(e.Account, auditIdleCount, one(now)-one(old))
	}
	if old != nil {
		return
	}
	detail, err := json.Marshal(map[string]any{
		"eventID": e.ID, "eventName": e.Name, "eventSource": e.Source, "requestID": e.RequestID, "sourceIPAddress": e.SourceIP,
		"userAgent": e.UserAgent, "userIdentity": map[string]string{"type": e.Type, "arn": e.Principal, "accountId": string(cmp.Or(e.Caller, e.Account)),
			"accessKeyId": e.AccessKey, "userName": e.UserName},
		"errorCode": e.Code, "errorMessage": e.Message, "requestParameters": rawJSON(e.Parameters), "readOnly": false,
	})
	if err != nil {
		detail = []byte("{}") // Parameters are not valid JSON: their proposer's mistake
	}
	w.Publish(Notice{
		Source: "aws." + sourceName(e.Source), DetailType: "AWS API Call via CloudTrail", Account: e.Account, Detail: map[string]string{"#": string(detail)},
	})
}

func sourceName(s string) string {
	for i := range len(s) {
		if s[i] == '.' {
			return s[:i]
		}
	}
	return s
}

func rawJSON(b []byte) json.RawMessage {
	if len(b) == 0 {
		return json.RawMessage("null")
	}
	return b
}

// Counters of an account's audit events, kept beside its quotas: all events, and those of calls that changed nothing.
const (
	auditCount     = "audit-events"
	auditIdleCount = "audit-events-idle"
)

// changedNothing reports whether the event is about a refused call, a new session or the read of a secret. Callers can
// cause any number of these.
func (e *AuditEvent) changedNothing() bool {
	return e.Code != "" || e.Source == "sts.amazonaws.com" ||
		e.Source == "secretsmanager.amazonaws.com" && strings.HasSuffix(e.Name, "GetSecretValue")
}

// AuditEvents iterates over an account's events from the newest to the oldest. It starts with the event before the
// given key, or with the newest when the key is empty.
func AuditEvents(v *View, account AccountID, before string) iter.Seq2[string, AuditEvent] {
	return func(yield func(string, AuditEvent) bool) {
		for k, e := range auditEvents.Back(v, auditKey(Key(string(account), "")), auditKey(before)) {
			if !yield(string(k), e) {
				return
			}
		}
	}
}

// AuditSince returns events of all accounts that were recorded after an index of the log, oldest first. It returns
// about max events, and the index up to which they are complete.
func AuditSince(v *View, index uint64, max int) (events []AuditEvent, upTo uint64) {
	type placed struct {
		key   string // without the account
		event AuditEvent
	}
	var out []placed
	cut := "" // events after this key were left out for at least one account
	for _, a := range Accounts(v, "") {
		n := 0
		for k, e := range auditEvents.From(v, keyOfAudit(a.ID, index+1, 0)) {
			if e.Account != a.ID {
				break
			}
			place := string(k)[len(a.ID):]
			// The events of one entry stay together.
			if n++; n > max && indexOfAudit(place) != indexOfAudit(out[len(out)-1].key) {
				if last := out[len(out)-1].key; cut == "" || indexOfAudit(last) < indexOfAudit(cut) {
					cut = last
				}
				break
			}
			out = append(out, placed{place, e})
		}
	}
	slices.SortFunc(out, func(a, b placed) int { return compare(a.key, b.key) })
	upTo = v.Index()
	if cut != "" {
		upTo = indexOfAudit(cut)
	}
	for _, p := range out {
		if indexOfAudit(p.key) > upTo {
			break
		}
		events = append(events, p.event)
	}
	return events, upTo
}

// indexOfAudit returns the log index from the part of an auditKey after the account.
func indexOfAudit(place string) uint64 {
	n, err := strconv.ParseUint(place[1:17], 16, 64)
	if err != nil {
		panic(corruptState{fmt.Errorf("audit key %q: %w", place, err)})
	}
	return n
}

func compare(a, b string) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

var auditKinds = []KindEntry{
	{270, Control, func() Command { return new(RecordAudit) }},
	{271, Control, func() Command { return new(PruneAudit) }},
	{275, Control, func() Command { return new(RecordLeader) }},
}

// RecordAudit adds events to the audit trail and closes the open calls that they describe.
type RecordAudit struct {
	Events []AuditEvent `cbor:"1,keyasint"`
}

func (c *RecordAudit) Check(*View) error { return nil }

// Record skips events of unknown accounts. It accepts an event with AnswerLost only while its call is open: otherwise
// the real answer is recorded already.
func (c *RecordAudit) Record(w *Writer) {
	for i, e := range c.Events {
		if !accounts.Has(&w.View, e.Account) || e.AnswerLost && !CallIsOpen(&w.View, &e) {
			continue
		}
		openCalls.Delete(w, Key(string(e.Account), e.ID))
		auditEvents.Put(w, keyOfAudit(e.Account, w.index, i), e)
	}
}

// PruneAudit removes an account's oldest events: those from before a time and those beyond a number, at most maxPrune
// in one command.
type PruneAudit struct {
	Account AccountID `cbor:"1,keyasint"`
	Before  int64     `cbor:"2,keyasint"` // Unix ms
	Keep    int64     `cbor:"3,keyasint"`
}

// maxPrune limits how many events one command removes.
const maxPrune = 1000

func (c *PruneAudit) Check(*View) error { return nil }

func (c *PruneAudit) Record(w *Writer) {
	for _, k := range auditToPrune(&w.View, c.Account, c.Before, c.Keep) {
		auditEvents.Delete(w, k)
	}
}

// AuditToPrune reports whether PruneAudit would remove anything.
func AuditToPrune(v *View, account AccountID, before, keep int64) bool {
	return len(auditToPrune(v, account, before, keep)) > 0
}

// auditToPrune returns the keys of the events that are too old, and of the oldest ones beyond the limit. Events of
// calls that changed nothing may take up half of the limit and are removed first beyond that. So nobody can push
// changes out of the trail with calls that are refused.
func auditToPrune(v *View, account AccountID, before, keep int64) []auditKey {
	over := UsedOf(v, account, auditCount) - keep
	idle := min(over, UsedOf(v, account, auditIdleCount)-keep/2)
	if idle > 0 {
		over = idle
	}
	var out []auditKey
	for k, e := range auditEvents.Scan(v, auditKey(Key(string(account), ""))) {
		old := e.Time < before
		if len(out) >= maxPrune || !old && int64(len(out)) >= over {
			break
		}
		if old || idle <= 0 || e.changedNothing() {
			out = append(out, k)
		}
	}
	return out
}

// leadership records which node leads a Raft group.
type leadership struct {
	Node NodeID `cbor:"1,keyasint"`
	Term uint64 `cbor:"2,keyasint"`
}

var leaderships = NewTable(Schema[GroupID, leadership]{Name: "leadership", Watch: watchLeadership})

func watchLeadership(w *Writer, id GroupID, old, now *leadership) {
	if now == nil || old != nil && old.Node == now.Node {
		return
	}
	w.Publish(Notice{
		Source: "hive.cluster", DetailType: "Hive Leadership Change",
		Detail: map[string]string{"group": string(id), "node_id": string(now.Node), "term#": number(now.Term)},
	})
}

// RecordLeader records which node leads a Raft group. The leader proposes it itself.
type RecordLeader struct {
	Group GroupID `cbor:"1,keyasint"`
	Node  NodeID  `cbor:"2,keyasint"`
	Term  uint64  `cbor:"3,keyasint"`
}

// Check refuses a leader of an earlier term than the recorded one (ErrConflict).
func (c *RecordLeader) Check(v *View) error {
	if have, ok := leaderships.Get(v, c.Group); ok && have.Term >= c.Term {
		return Refuse(ErrConflict, "leader", string(c.Group))
	}
	return nil
}

func (c *RecordLeader) Record(w *Writer) { leaderships.Put(w, c.Group, leadership{c.Node, c.Term}) }

// LeaderKnown returns the recorded leader of a Raft group and its term. The leader is "" before the first record.
func LeaderKnown(v *View, group GroupID) (NodeID, uint64) {
	l, _ := leaderships.Get(v, group)
	return l.Node, l.Term
}
