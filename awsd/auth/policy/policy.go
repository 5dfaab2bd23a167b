// Package policy parses IAM policies and evaluates them. It is pure: it looks nothing up, reads no clock and imports only the
// caller's type of Hive. It refuses a document with an unsupported element, so that no policy is enforced incompletely.
//
// Sources: "IAM JSON policy element reference", "Grammar of the IAM JSON policy language" and "Policy evaluation logic" in the AWS
// IAM user guide.
package policy

import (
	"time"

	"hive/awsd/auth/principal"
)

// Kind is the use of a document, which determines its elements.
type Kind int

// Kinds of document.
const (
	Identity Kind = iota // for users, groups and roles; also session policies
	Trust                // trust policy of a role (AssumeRolePolicyDocument)
	Resource             // bucket policy
	Managed              // like Identity, but only version 2012-10-17
	Endpoint             // policy of a VPC endpoint
	Key                  // policy of a KMS key
	Attached             // policy of a secret, a queue, a topic or log groups
)

// Document is a parsed policy. It is immutable.
type Document struct {
	kind       Kind
	statements []statement
	objectTags bool // a condition or variable uses s3:ExistingObjectTag
}

type statement struct {
	deny         bool
	notPrincipal bool
	notAction    bool
	notResource  bool
	dear         bool // matching the resources takes more than comparing texts
	principals   []principalPattern
	actions      []glob
	resources    []resource
	conditions   []condition
	id           string // Sid, or "#" and the statement's number, from 1
	start, end   Position
}

// Position is a place in a document. Lines and columns count from 1, columns in characters. As in AWS, a statement starts after its
// opening brace and ends after its closing one.
type Position struct{ Line, Column int }

// Request is a single permission to be decided.
type Request struct {
	Action   string // "s3:GetObject"
	Resource string // an ARN, or "*" if the action has no resource
	Caller   *principal.Caller
	Now      time.Time
	// Context holds further condition keys by their name in lower case, such as "s3:prefix" or "aws:principaltag/team". A missing
	// key is absent, which differs from an empty one. A key in Context overrides the value derived from Caller and Now; simulations
	// use that.
	Context map[string][]string

	// These two identify a caller that belongs to no account.
	Service  string // service principal, such as "ec2.amazonaws.com"
	Provider string // ARN of the identity provider that has authenticated the caller

	// ServiceAccount is an account of AWS by which a policy can also name Service. It is usually empty.
	ServiceAccount string

	Canonical string // S3's canonical user ID of the caller's account; "" if no policy contains one
}

// Effect is the result of evaluating policies.
type Effect int

// Effects. The zero value denies.
const (
	ImplicitDeny Effect = iota // no statement allows the request
	Allow
	ExplicitDeny
)

func (e Effect) String() string {
	switch e {
	case Allow:
		return "allow"
	case ExplicitDeny:
		return "explicit deny"
	default:
		return "implicit deny"
	}
}

// Policies holds all policies that apply to a request.
type Policies struct {
	Identity    []*Document // policies of the user and its groups, or of the role
	Boundary    []*Document // permissions boundary
	HasBoundary bool        // there is a boundary, even if Boundary is empty
	Session     []*Document // session policies
	HasSession  bool        // there are session policies, even if Session is empty
	Resource    []*Document // the bucket policy, or the trust policy of the role
	// ResourceAccount is the account of the resource, "" for the caller's own.
	ResourceAccount string
}

// AskForObjectTags tells whether a policy has a condition on an S3 object's tags. The request's Context must then contain them.
func (p *Policies) AskForObjectTags() bool {
	for _, docs := range [...][]*Document{p.Identity, p.Boundary, p.Session, p.Resource} {
		for _, d := range docs {
			if d.objectTags {
				return true
			}
		}
	}
	return false
}

// Cause is the kind of policy that decided. For an implicit deny it is the kind that would have had to allow.
type Cause int

// Causes.
const (
	NoPolicy       Cause = iota // the root user needs no policy
	IdentityPolicy              // "no identity-based policy allows"
	BoundaryPolicy              // "no permissions boundary allows"
	SessionPolicy               // "no session policy allows"
	ResourcePolicy              // "no resource-based policy allows"
	EndpointPolicy              // "no VPC endpoint policy allows"
)

// Decision is an effect with its cause.
type Decision struct {
	Effect    Effect
	Cause     Cause
	Document  int    // index into the documents of the cause's kind; -1 if no statement decided
	Statement string // Sid, or "#" and the statement's number in its document, from 1
	// The effect of each kind of policy by itself, ImplicitDeny if there is no such policy.
	Identity, Boundary, Session, Resource Effect
}
