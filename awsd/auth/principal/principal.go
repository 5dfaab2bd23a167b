// Package principal names the caller of a request. It imports nothing of Hive, so that every package can use it.
package principal

import "time"

// Caller describes who sent a request and how. awsd fills it in before it calls a handler.
type Caller struct {
	Account   string // 12 digits; "" when anonymous
	ARN       string // arn:aws:iam::123456789012:user/x, …:root, arn:aws:sts::…:assumed-role/ROLE/SESSION, …:federated-user/NAME
	UserID    string // AIDA…; the account id for root; AROA…:SESSION of a role's session; ACCOUNT:NAME of a federated user
	UserName  string // of an IAM user, also in its sessions; "" for other callers
	AccessKey string // AKIA… or ASIA…
	Root      bool   // the root user, also in its sessions
	Anonymous bool
	SourceIP  string
	VPC       string // ARN of the VPC that SourceIP belongs to; "" for a request from outside
	DialedIP  string // address in that VPC to which the client has connected
	Endpoint  string // id of the VPC endpoint by which the request has come; "" without one. The Authorizer fills it in.
	Host      string // the request's Host header
	Secure    bool
	TLS       string // TLS version of the connection, such as "1.3"; "" without TLS
	UserAgent string
	Referer   string
	Signing   Signing
	RequestID string
	Region    string
	Session   *Session // nil for long-term keys
	// Guest maps buckets of other accounts whose policies admit this request to the accounts. The Authorizer fills it in.
	Guest map[string]string
	// These two tell that only an access control list permits to read an object, or to write to a bucket. s3 then checks again on the
	// object that it finds. The Authorizer fills them in.
	ListedRead, ListedWrite bool
	// Through is the access point of S3 by which the request names its bucket, and Source the one by which it names what it copies. They
	// are nil for a bucket's own name.
	Through, Source *AccessPoint
	// Replica is set if the request makes or changes a copy of an object, for the replication of another bucket. It then needs other
	// permissions, such as s3:ReplicateObject.
	Replica *Replica
	// Delivery is set if a service delivers a log, a report or a message. The caller is then the destination's owner.
	Delivery *Service
}

// Replica describes the original of a copy.
type Replica struct {
	Version  string // its version id
	Modified int64  // when it was written, in Unix ms
	Owned    bool   // the copy is to belong to the owner of its bucket
}

// Signing describes the signature of a request.
type Signing struct {
	Place   string    // "REST-HEADER", "REST-QUERY-STRING" or "POST"; "" for an unsigned request
	Version string    // "AWS4-HMAC-SHA256", or "AWS" for Signature Version 2
	Time    time.Time // signing time; zero if the request does not contain it
	Payload string    // value of X-Amz-Content-Sha256: a hash, "UNSIGNED-PAYLOAD", "STREAMING-…"; "" if it is missing
}

// SessionKind is the kind of principal that temporary credentials were issued to.
type SessionKind string

// Kinds of session.
const (
	RoleSession      SessionKind = "role"      // AssumeRole, its variants, and instance profiles
	UserSession      SessionKind = "user"      // GetSessionToken, of a user or the root user
	FederatedSession SessionKind = "federated" // GetFederationToken
	InstanceSession  SessionKind = "instance"  // identity-credentials of the metadata service
)

// Session holds the attributes of temporary credentials at the time of their issue.
type Session struct {
	Kind           SessionKind
	Name           string    // RoleSessionName, or the federated user's name; "" for a UserSession
	Issuer         string    // id of the entity that the session is based on: AROA… of a role, AIDA… of a user, "" for the root user
	IssuerARN      string    // ARN of that role or user: aws:PrincipalArn
	Issued         time.Time // aws:TokenIssueTime
	Expires        time.Time
	MFA            time.Time // time of the MFA code; zero without one
	Restricted     bool      // Policies and PolicyARNs limit the session, even if both are empty
	Policies       []string  // inline session policies, JSON
	PolicyARNs     []string  // managed policies as session policies
	Tags           []Tag     // session tags; they override the entity's own in aws:PrincipalTag
	Transitive     []string  // keys of Tags that are passed on in role chaining
	SourceIdentity string    // aws:SourceIdentity
	Provider       string    // ARN of the OIDC provider of AssumeRoleWithWebIdentity: aws:FederatedProvider
	Claims         []Tag     // condition keys from the identity token, in lower case: "issuer.example:aud"
	Instance       string    // id of the instance, if an instance profile delivered the credentials: ec2:SourceInstanceARN
	InstanceVPC    string    // VPC of that instance: aws:Ec2InstanceSourceVPC
	InstanceIP     string    // private address of that instance: aws:Ec2InstanceSourcePrivateIPv4
	Delivery       string    // version of the metadata service that delivered them, "1.0" or "2.0": ec2:RoleDelivery
	Console        bool      // signed in at the web console, which may use IAM without an MFA code, as AWS's
}

// Tag is a session tag or a tag of a user or role.
type Tag struct{ Key, Value string }

// Undecided is the value of a condition key that is chosen only after the request, such as the type of an instance that a group will launch. It
// could become anything, so it meets every condition of a Deny and none of an Allow. A client that sends this text gains nothing.
const Undecided = "\x00undecided"

// IdentityOnly tells whether the caller has an instance's identity credentials, to which no policy can grant anything.
func (c *Caller) IdentityOnly() bool { return c.Session != nil && c.Session.Kind == InstanceSession }
