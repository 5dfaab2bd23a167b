package fsm

import "context"

// Origin is the request that a command comes from. It stands beside the command in the log entry, so that events can
// name the requester, and so that the audit trail knows of a call from its first change on.
type Origin struct {
	Request string      `cbor:"1,keyasint"`           // its id
	Op      string      `cbor:"2,keyasint"`           // "PutObject"
	Account AccountID   `cbor:"3,keyasint,omitempty"` // the caller's account; "" for anonymous requests
	IP      string      `cbor:"4,keyasint,omitempty"`
	Call    *AuditEvent `cbor:"5,keyasint,omitempty"` // the call's audit event, without the answer
	// Level is the cluster's level, if that is above the first release's. An index group has no other way to know which records all
	// members can read.
	Level int `cbor:"6,keyasint,omitempty"`
}

type originKey struct{}

// WithOrigin returns a context for the handler of a request. Commands that are proposed with it get the origin o.
func WithOrigin(ctx context.Context, o *Origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

// OriginOf returns the origin of commands that are proposed with ctx, or nil when they come from no request.
func OriginOf(ctx context.Context) *Origin {
	o, _ := ctx.Value(originKey{}).(*Origin)
	return o
}

// in returns the origin as it is recorded in Raft groups of a class. Only the control group has the audit trail, so
// other groups do not get Call.
func (o *Origin) in(class Class) *Origin {
	if o == nil || o.Call == nil || class == Control {
		return o
	}
	short := *o
	short.Call = nil
	return &short
}

// openCalls are the audit events of calls that have changed something and whose complete event is not yet recorded. The
// key is the account, a zero byte and the event's id.
var openCalls = NewTable(Schema[string, AuditEvent]{Name: "audit-open"})

// openCall records the call that the present command comes from.
func (w *Writer) openCall() {
	if e := w.origin.Call; e != nil && accounts.Has(&w.View, e.Account) {
		openCalls.Put(w, Key(string(e.Account), e.ID), *e)
	}
}

// OpenCalls returns the open calls of an account, or of all accounts for "": calls that have changed something and for
// which RecordAudit has not yet recorded the complete event.
func OpenCalls(v *View, account AccountID) []AuditEvent {
	return Collect(openCalls.Scan(v, string(account)))
}

// CallIsOpen reports whether the call of an event is open.
func CallIsOpen(v *View, e *AuditEvent) bool { return openCalls.Has(v, Key(string(e.Account), e.ID)) }
