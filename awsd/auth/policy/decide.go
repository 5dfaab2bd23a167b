package policy

// Decide evaluates the policies for a request. DESIGN.md shows the order. A trust policy must always allow the request. A bucket
// policy can allow it instead of the caller's own policies. Source: "Policy evaluation logic" in the IAM user guide.
func Decide(p *Policies, r *Request) Decision {
	var e evaluation
	e.prepare(p, r)
	return e.decide(p)
}

// Permit evaluates the policy of a VPC endpoint. A request that comes by the endpoint needs its permission besides that of all other
// policies.
func (d *Document) Permit(r *Request) Decision {
	var e evaluation
	p := Policies{Resource: []*Document{d}}
	e.prepare(&p, r)
	return Decision{Effect: e.judge(p.Resource).effect, Cause: EndpointPolicy, Document: -1}
}

func (e *evaluation) decide(p *Policies) Decision {
	s := sides{identity: e.judge(p.Identity), resource: e.judge(p.Resource)}
	if p.HasBoundary {
		s.boundary = e.judge(p.Boundary)
	}
	if p.HasSession {
		s.session = e.judge(p.Session)
	}
	d := Decision{
		Document: -1, Identity: s.identity.effect, Boundary: s.boundary.effect, Session: s.session.effect, Resource: s.resource.effect,
	}
	if e.ownsPolicy() {
		s.resource = verdict{}
	}
	switch {
	case s.identity.effect == ExplicitDeny:
		return d.by(&s.identity, IdentityPolicy)
	case s.boundary.effect == ExplicitDeny:
		return d.by(&s.boundary, BoundaryPolicy)
	case s.session.effect == ExplicitDeny:
		return d.by(&s.session, SessionPolicy)
	case s.resource.effect == ExplicitDeny:
		return d.by(&s.resource, ResourcePolicy)
	}
	s.bounded = p.HasBoundary && s.boundary.effect != Allow
	s.narrowed = p.HasSession && s.session.effect != Allow
	return e.combine(d, &s)
}

// sides holds the verdicts of the policies on a request.
type sides struct {
	identity, boundary, session, resource verdict
	bounded, narrowed                     bool // the permissions boundary or the session policies do not allow it
}

// combine decides a request that no policy denies, from the verdicts of the caller's policies and of the resource's policy.
func (e *evaluation) combine(d Decision, s *sides) Decision {
	given := s.resource.grant
	switch {
	case given == grantNone && (e.stranger || e.foreign || e.trust):
		return d.refused(ResourcePolicy)
	case e.stranger: // a stranger has no policies of its own
		return d.by(&s.resource, ResourcePolicy)
	case e.foreign: // both accounts must allow the request
		return e.own(d, s)
	case given == grantDirect: // implicit denies of other policies do not apply to a direct grant
		return d.by(&s.resource, ResourcePolicy)
	case given == grantLimited && (s.bounded || s.narrowed):
		return limited(d, s)
	case given == grantLimited:
		return d.by(&s.resource, ResourcePolicy)
	}
	return e.own(d, s)
}

// own decides by the caller's own policies, limited by the permissions boundary and the session policies.
func (e *evaluation) own(d Decision, s *sides) Decision {
	switch {
	case !e.root && s.identity.effect != Allow:
		return d.refused(IdentityPolicy)
	case s.bounded || s.narrowed:
		return limited(d, s)
	case e.root:
		d.Effect = Allow
		return d
	}
	return d.by(&s.identity, IdentityPolicy)
}

func limited(d Decision, s *sides) Decision {
	if s.bounded {
		return d.refused(BoundaryPolicy)
	}
	return d.refused(SessionPolicy)
}

// by returns d as decided by one kind of policy.
func (d Decision) by(v *verdict, cause Cause) Decision {
	d.Effect, d.Cause, d.Document, d.Statement = v.effect, cause, v.document, v.statement.id
	return d
}

// refused returns d as an implicit deny.
func (d Decision) refused(cause Cause) Decision {
	d.Effect, d.Cause = ImplicitDeny, cause
	return d
}

// ownsPolicy tells whether the caller is the root user of the resource's account and the action reads, replaces or deletes the
// policy of a bucket, a secret, a queue or a topic. That is always allowed, even if the policy denies it. Source: PutBucketPolicy in S3's API reference.
func (e *evaluation) ownsPolicy() bool {
	if !e.Caller.Root || e.stranger || e.foreign || e.Caller.Session != nil {
		return false
	}
	switch e.action {
	case "s3:getbucketpolicy", "s3:putbucketpolicy", "s3:deletebucketpolicy",
		"secretsmanager:getresourcepolicy", "secretsmanager:putresourcepolicy", "secretsmanager:deleteresourcepolicy",
		"sqs:getqueueattributes", "sqs:setqueueattributes", "sqs:removepermission",
		"sns:gettopicattributes", "sns:settopicattributes", "sns:removepermission":
		return true
	}
	return false
}
