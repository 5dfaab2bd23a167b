package policy

import (
	"net/netip"
	"strings"
	"time"

	"hive/awsd/auth/principal"
)

// evaluation is a request with the values that all statements need. It is kept on the stack of Decide.
type evaluation struct {
	*Request
	action string // in lower case
	arn    arn
	isARN  bool
	alias  *arn   // another ARN of the resource
	owner  string // account of the resource

	root     bool // the caller is allowed everything by default
	stranger bool // the caller has no account whose policies could allow the request
	foreign  bool // the resource belongs to another account
	trust    bool // the resource is a role to be assumed, or a KMS key: its policy must allow the request
	bounded  bool // the caller has a permissions boundary

	// Cache of condition keys. slots maps each known key to the position of its values, counted from 1.
	slots  [maxKeys]uint8
	used   uint8
	cached [16]values
	named  struct { // the last key that is not in the table of known keys
		name string
		values
	}
	// The last values parsed as an address and as a date. Most requests have only one of each.
	address memo[netip.Addr]
	date    memo[time.Time]
}

// memo is a text with its parsed value.
type memo[T any] struct {
	text  string
	value T
	ok    bool
}

func (e *evaluation) prepare(p *Policies, r *Request) {
	c := r.Caller
	e.Request, e.action, e.bounded = r, strings.ToLower(r.Action), p.HasBoundary
	e.arn, e.isARN = splitARN(r.Resource)
	// A policy can name a log group with or without the ":*" that covers its streams.
	if group, stream, ok := strings.Cut(e.arn.parts[5], ":log-stream:"); ok && stream == "" && e.arn.parts[2] == "logs" {
		alias, _ := splitARN(r.Resource[:len(r.Resource)-len(e.arn.parts[5])] + group)
		e.alias = &alias
	}
	e.foreign = p.ResourceAccount != "" && p.ResourceAccount != c.Account
	e.owner = p.ResourceAccount
	if e.owner == "" {
		e.owner = e.arn.parts[4]
	}
	if e.owner == "" {
		e.owner = c.Account
	}
	for _, doc := range p.Resource {
		e.trust = e.trust || doc.kind == Trust || doc.kind == Key
	}
	e.stranger = c.Anonymous || c.Account == "" || r.Service != "" || r.Provider != ""
	// The session policies alone decide what a federated user of the root user may do.
	e.root = !e.stranger && (c.Root || c.Session != nil && c.Session.Kind == principal.FederatedSession &&
		c.Session.Issuer == "" && strings.HasSuffix(c.Session.IssuerARN, ":root"))
}

// verdict is the result of all documents of one kind.
type verdict struct {
	effect    Effect
	document  int
	statement *statement
	grant     grant
}

// judge evaluates the documents of one kind. A statement that denies wins; otherwise the most direct grant counts.
func (e *evaluation) judge(docs []*Document) (v verdict) {
	for i, doc := range docs {
		for j := range doc.statements {
			s := &doc.statements[j]
			if !s.deny && v.grant == grantDirect {
				continue
			}
			g, ok := e.matchesPrincipal(s)
			if !ok || !s.deny && g <= v.grant || !e.applies(s) {
				continue
			}
			if s.deny {
				return verdict{effect: ExplicitDeny, document: i, statement: s}
			}
			v = verdict{effect: Allow, document: i, statement: s, grant: g}
		}
	}
	return v
}

// applies tells whether a statement applies to the request's action and resource and its conditions hold. Cheap checks come first.
func (e *evaluation) applies(s *statement) bool {
	if e.matchesAction(s) == s.notAction || !s.dear && e.matchesResource(s) == s.notResource {
		return false
	}
	for i := range s.conditions {
		if c := &s.conditions[i]; c.cost == cheap && !c.holds(e, s.deny) {
			return false
		}
	}
	if s.dear && e.matchesResource(s) == s.notResource {
		return false
	}
	for i := range s.conditions {
		if c := &s.conditions[i]; c.cost != cheap && !c.holds(e, s.deny) {
			return false
		}
	}
	return true
}

func (e *evaluation) matchesAction(s *statement) bool {
	for i := range s.actions {
		if s.actions[i].match(e.action) {
			return true
		}
	}
	return false
}

func (e *evaluation) matchesResource(s *statement) bool {
	for i := range s.resources {
		if s.resources[i].match(e) {
			return true
		}
	}
	return false
}
