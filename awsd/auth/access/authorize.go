package access

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"hive/awsd/auth/awspolicy"
	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
)

// Authorizer decides whether a caller may do what an operation needs.
type Authorizer struct {
	group  Group
	sealer Sealer
	clock  func() time.Time
	docs   documents
	// ObjectTags returns the tags of a version of an S3 object, and none if the version does not exist. version is "" for the
	// newest. It is called only when a policy has a condition on them. It must be set before the first request.
	ObjectTags func(ctx context.Context, bucket, key, version string) (map[string]string, error)
	// ObjectACL is called only when no policy permits a request for an object. It must be set before the first request.
	ObjectACL ObjectACL
}

// NewAuthorizer returns an Authorizer that reads policies from group. It encrypts the details of EC2's denials with sealer. clock
// gives the time for conditions on it.
func NewAuthorizer(group Group, sealer Sealer, clock func() time.Time) *Authorizer {
	return &Authorizer{group: operation.InTime(group, protocol.InDoubt()), sealer: sealer, clock: clock}
}

// Authorize returns nil if the caller has every permission in need:
//
//   - The root user has all permissions in its own account.
//
//   - A user has the permissions that its own and its groups' policies allow, unless one of them denies or the permissions
//     boundary does not allow them too.
//
//   - A session of a role has the permissions of the role in the same way. Session policies narrow the permissions of a session.
//
//   - A bucket's policy can deny access to everybody, except that the root user can always change the policy. It can also admit
//     anonymous callers and callers of other accounts; Authorize then records the bucket in c.Guest, for s3.
//
//   - A request by an access point needs the same permissions on the access point, whose policy counts like a bucket's.
//
//   - If none of these permits the request, the access control list of the bucket or the object can do so, unless a policy denies.
//
//   - The policy or a grant of a KMS key must allow a request too, also that of the root user.
//
//   - The policy of a secret, a queue or a topic can allow a request from its own account, and can deny
//     one like a bucket's. Only that policy can admit a service. That of a log group admits nobody else.
//
// The policy of the VPC endpoint by which an instance's request has come must allow everything too.
//
// Without such a bucket policy nobody reaches the resources of another account. Authorize enforces that where the ARN names the
// account; s3 enforces it for buckets, whose ARNs do not.
//
// Policies are read from this node's state. It contains every change that was acknowledged before the request, because Keys.Lookup
// has called ReadIndex.
//
// A denial is a *protocol.Error with status 403, in the words of the called service. Any other error means that no decision was
// possible.
func (a *Authorizer) Authorize(ctx context.Context, service *protocol.Service, c *principal.Caller, need []protocol.Access) error {
	if c.IdentityOnly() {
		return a.denyInstance(service, c, need)
	}
	ask := &question{caller: c, service: service, need: decidedHere(need)}
	if err := a.byEndpoint(ctx, ask); err != nil {
		return err
	}
	if service.Objects || ask.has("s3:") {
		if err := a.readBuckets(ctx, ask); err != nil {
			return err
		}
	}
	if ask.has("kms:") {
		if err := a.readKeys(ask); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(ask.need, hasAttachedPolicy) {
		if err := a.readAttached(ask); err != nil {
			return err
		} else if c.Delivery != nil {
			return a.admitDelivery(ask)
		}
	}
	if c.Anonymous && (ask.buckets == nil || len(ask.need) == 0) {
		return stranger()
	}
	if err := barred(c, service); err != nil {
		return err
	}
	for _, n := range ask.need {
		if foreign(c, n.Resource) {
			return a.denied(&refused{caller: c, service: ask.service, need: n, all: need, decision: policy.Decision{Cause: policy.ResourcePolicy}})
		}
	}
	if c.Root && ask.buckets == nil && ask.keys == nil && ask.attached == nil && c.Through == nil && c.Source == nil ||
		len(ask.need) == 0 {
		return nil
	}
	return a.decide(ctx, ask)
}

// denyInstance refuses the identity credentials of an instance, also for operations that need no permission.
func (a *Authorizer) denyInstance(service *protocol.Service, c *principal.Caller, need []protocol.Access) error {
	first := protocol.Access{Action: service.Name + ":*", Resource: "*"}
	if len(need) > 0 {
		first = need[0]
	}
	decision := policy.Decision{Effect: policy.ImplicitDeny, Cause: policy.IdentityPolicy}
	return a.denied(&refused{caller: c, service: service, need: first, all: need, decision: decision})
}

// question holds the permissions that an operation needs.
type question struct {
	caller   *principal.Caller
	service  *protocol.Service // the called service
	need     []protocol.Access
	buckets  map[fsm.BucketName]bucketPolicy // the buckets in need that have a policy; nil if none has
	keys     map[string]*policy.Document     // the policies of KMS keys in need, by ARN; nil if there is none
	attached map[string][]*policy.Document   // likewise for the resources of modules
}

// has tells whether an action with the prefix is needed. A resource's policy counts whichever service is called.
func (ask *question) has(prefix string) bool {
	return slices.ContainsFunc(ask.need, func(n protocol.Access) bool { return strings.HasPrefix(n.Action, prefix) })
}

// satisfies tells whether a decision grants a permission.
func satisfies(d policy.Decision, n protocol.Access) bool {
	return d.Effect == policy.Allow || n.UnlessDenied && d.Effect == policy.ImplicitDeny
}

// decidedHere returns need without the actions that STS decides itself, because the role's trust policy counts too.
func decidedHere(need []protocol.Access) []protocol.Access {
	for i, n := range need {
		if !decidedByTrust(n.Action) {
			continue
		}
		rest := append([]protocol.Access(nil), need[:i]...)
		for _, n := range need[i+1:] {
			if !decidedByTrust(n.Action) {
				rest = append(rest, n)
			}
		}
		return rest
	}
	return need
}

func decidedByTrust(action string) bool {
	switch action {
	case ActionAssumeRole, ActionAssumeRoleWithWebIdentity, ActionTagSession, ActionSetSourceIdentity:
		return true
	}
	return false
}

// barred refuses a user's temporary credentials at guarded services such as IAM, whatever the policies say. Credentials of
// GetSessionToken are accepted if they were issued with an MFA code; those of GetFederationToken never are. Users of the web console
// are accepted.
// Source: "Request temporary security credentials" in the IAM user guide.
func barred(c *principal.Caller, service *protocol.Service) error {
	if c.Session == nil || !service.Guarded {
		return nil
	}
	switch {
	case c.Session.Kind == principal.UserSession && c.Session.MFA.IsZero() && !c.Session.Console, c.Session.Kind == principal.FederatedSession:
		return protocol.Errorf(http.StatusForbidden, "InvalidClientTokenId", "The security token included in the request is invalid")
	}
	return nil
}

// decide evaluates the caller's policies for each permission that it needs.
func (a *Authorizer) decide(ctx context.Context, ask *question) error {
	c := ask.caller
	have, err := a.Standing(c)
	if err != nil {
		return err
	}
	now := a.clock()
	for _, n := range ask.need {
		point := ask.pointOf(&n)
		if point != nil {
			if err := a.byAccessPoint(ctx, ask, &have, point, n); err != nil {
				return err
			}
			n.Context = withPoint(point, n.Context)
		}
		request := policy.Request{
			Action: n.Action, Resource: n.Resource, Caller: c, Now: now, Context: have.Context(n.Context),
		}
		bucket := ask.weigh(&have, &request)
		if doc := ask.keys[n.Resource]; doc != nil {
			have.Policies.Resource = []*policy.Document{doc}
		} else if docs := ask.attachedTo(n, have.Policies, &request); docs != nil {
			have.Policies.Resource = docs
		}
		if n.ObjectTags && have.Policies.AskForObjectTags() {
			if request.Context, err = a.withObjectTags(ctx, n.Resource, request.Context); err != nil {
				return err
			}
		}
		decision := policy.Decide(&have.Policies, &request)
		if point != nil && decision.Effect == policy.ImplicitDeny && decision.Resource == policy.Allow {
			decision.Effect = policy.Allow // the caller's own policies need to name the access point only
		}
		if decision.Effect == policy.ImplicitDeny && ask.service.Objects {
			if decision, err = a.byACL(ctx, ask, &have, &request, decision); err != nil {
				return err
			}
		}
		if decision.Effect == policy.ImplicitDeny && ask.keys[n.Resource] != nil {
			if decision, err = a.byKeyGrants(have.Policies, &request, n); err != nil {
				return err
			}
		}
		given, err := a.ownPassword(c, n, decision)
		if err != nil {
			return err
		}
		if given || satisfies(decision, n) {
			ask.letIn(bucket)
			continue
		}
		if c.Anonymous {
			return stranger()
		}
		no := &refused{caller: c, service: ask.service, need: n, all: ask.need, decision: decision}
		if ask.service.Denial.Encoded || decision.Effect == policy.ExplicitDeny {
			_, why := policy.Explain(&have.Policies, &request)
			no.matched, no.by = why.Matched, have.denying(decision, why.Matched)
		}
		return a.denied(no)
	}
	return nil
}

// foreign tells whether an ARN names another account. Everybody may read the resources of AWS itself.
func foreign(c *principal.Caller, resource string) bool {
	account := principal.AccountOf(resource)
	return account != "" && account != "aws" && account != c.Account
}

// Standing holds the policies and tags that decide what a caller may do.
type Standing struct {
	Policies policy.Policies
	Tags     []principal.Tag // tags of the user or role, followed by those of the session
	// The ARNs of the policies, in the same order; "" for an inline policy.
	identity, session []string
	boundary          string
}

// denying returns the ARN of the policy that denies, "" for an inline policy.
func (s *Standing) denying(d policy.Decision, matched []policy.Match) string {
	if d.Effect != policy.ExplicitDeny {
		return ""
	}
	for _, m := range matched {
		switch {
		case m.Cause != d.Cause:
		case m.Cause == policy.IdentityPolicy:
			return s.identity[m.Document]
		case m.Cause == policy.BoundaryPolicy:
			return s.boundary
		case m.Cause == policy.SessionPolicy:
			return s.session[m.Document]
		}
	}
	return ""
}

// Standing reads the caller's policies and tags from this node's state.
func (a *Authorizer) Standing(c *principal.Caller) (have Standing, err error) {
	err = a.group.View(func(v *fsm.View) error {
		have, err = a.StandingIn(v, c)
		return err
	})
	if err != nil {
		return Standing{}, fmt.Errorf("read policies: %w", err)
	}
	return have, nil
}

// StandingIn reads the caller's policies and tags from a View.
func (a *Authorizer) StandingIn(v *fsm.View, c *principal.Caller) (have Standing, err error) {
	account, id := fsm.AccountID(c.Account), fsm.EntityID(c.UserID)
	if c.Session != nil {
		id = fsm.EntityID(c.Session.Issuer)
	}
	owned := pile{a: a, v: v, account: account}
	switch id.Kind() { // an entity that was deleted after the request came in has no permissions
	case fsm.RoleEntity:
		if role, ok := fsm.RoleByID(v, account, id); ok {
			owned.of(role.ID)
			owned.bound(&have, role.Boundary, role.Tags)
		}
	case fsm.UserEntity:
		if user, ok := fsm.UserByID(v, account, id); ok {
			owned.of(user.ID)
			for _, group := range fsm.GroupsOfUser(v, account, user.ID) {
				owned.of(group.ID)
			}
			owned.bound(&have, user.Boundary, user.Tags)
		}
	}
	have.Policies.Identity, have.identity = owned.docs, owned.arns
	if s := c.Session; s != nil {
		have.Policies.HasSession = s.Restricted
		narrowed := pile{a: a, v: v, account: account}
		for _, text := range s.Policies {
			narrowed.add("", text, policy.Identity)
		}
		for _, arn := range s.PolicyARNs {
			narrowed.managed(arn)
		}
		have.Policies.Session, have.session = narrowed.docs, narrowed.arns
		have.Tags = append(have.Tags, s.Tags...)
		owned.err = errors.Join(owned.err, narrowed.err)
	}
	return have, owned.err
}

// pile collects parsed policies and the errors of those that cannot be parsed.
type pile struct {
	a       *Authorizer
	v       *fsm.View
	account fsm.AccountID
	docs    []*policy.Document
	arns    []string // ARNs of docs
	err     error
}

// of adds all policies of a user, group or role.
func (p *pile) of(owner fsm.EntityID) {
	for _, inline := range fsm.InlinePoliciesOf(p.v, p.account, owner) {
		p.add("", inline.Document, policy.Identity)
	}
	for _, attached := range fsm.AttachedPoliciesOf(p.v, p.account, owner) {
		p.managed(attached.ARN)
	}
}

// managed adds a managed policy. A missing policy allows nothing, so a missing boundary denies everything.
func (p *pile) managed(arn string) {
	if text, ok := ManagedDocument(p.v, p.account, arn); ok {
		p.add(arn, text, policy.Managed)
	}
}

func (p *pile) add(arn, text string, kind policy.Kind) {
	doc, err := p.a.docs.parse(text, kind)
	if err != nil {
		p.err = errors.Join(p.err, err)
		return
	}
	p.docs, p.arns = append(p.docs, doc), append(p.arns, arn)
}

// bound records a permissions boundary and the tags of the entity that has it.
func (p *pile) bound(have *Standing, boundary string, tags []fsm.Tag) {
	for _, t := range tags {
		have.Tags = append(have.Tags, principal.Tag{Key: t.Key, Value: t.Value})
	}
	if boundary == "" {
		return
	}
	limit := pile{a: p.a, v: p.v, account: p.account}
	limit.managed(boundary)
	have.Policies.HasBoundary, have.Policies.Boundary, have.boundary = true, limit.docs, boundary
	p.err = errors.Join(p.err, limit.err)
}

// ManagedDocument returns the text of a managed policy, either one of AWS or one of the account.
func ManagedDocument(v *fsm.View, account fsm.AccountID, arn string) (string, bool) {
	if m, ok := awspolicy.ByARN(arn); ok {
		return m.Text, true
	}
	return fsm.ManagedDocument(v, account, arn)
}

// Context adds the caller's tags to the condition keys of a request.
func (s *Standing) Context(keys map[string][]string) map[string][]string {
	if len(s.Tags) == 0 {
		return keys
	}
	out := make(map[string][]string, len(keys)+len(s.Tags))
	for key, values := range keys {
		out[key] = values
	}
	for _, tag := range s.Tags {
		out["aws:principaltag/"+strings.ToLower(tag.Key)] = []string{tag.Value}
	}
	return out
}
