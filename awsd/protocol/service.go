package protocol

import (
	"cmp"
	"net/http"
)

// Service holds everything in which one AWS service differs from the others. The file service.go of each generated package
// returns it. The front door, the authorizer, IAM's reports and the audit trail read it and compare no names of services.
//
// The zero value is a regional service with signed requests and the error codes that AWS calls common.
type Service struct {
	Name     string // signing name: "s3", "tagging". New sets it from the table, like Protocol.
	Protocol string // "ec2Query", "awsQuery", "restXml", "restXmlPaths", "restJson1", "awsJson1_1"
	Title    string // in Hive's pages and logs: "EBS direct APIs". The default is Name.
	Product  string // in the Service Authorization Reference: "Amazon EC2". The default is Title.
	Actions  string // prefix of the service's actions in policies. The default is Name.

	// Global services have one endpoint for all regions. They accept requests that are signed for us-east-1 in every region.
	Global bool
	// Unsigned lists the operations that need no signature. Their handlers authenticate and authorize the caller.
	Unsigned []string
	// Objects is set for services with S3's form of requests: a bucket in the host or the path, anonymous callers, bucket
	// policies, payloads in signed chunks, and presigned URLs of both versions. Requests that name no service go to this one.
	Objects bool
	// Checksums allows uploads that sign the header x-amz-checksum instead of the payload.
	Checksums bool
	// FixedExpiry makes presigned URLs valid for 15 minutes, whatever their X-Amz-Expires says.
	FixedExpiry bool
	// Guarded services refuse the temporary credentials of users, except those that were issued with an MFA code.
	Guarded bool

	// Audited tells whether the audit trail records calls of an operation. changes tells whether the operation changes
	// anything. By default the trail records the calls that do.
	Audited func(op string, changes bool) bool
	// Resource returns CloudTrail's type and the name of a resource, given the last part of its ARN. Both are "" for resources
	// that the trail does not record or finds by their ids. By default the trail records none.
	Resource func(last string) (kind, name string)

	// Documents is set for services of awsQuery that speak protocols of documents too.
	Documents *Documents

	// MaxBody is the largest request in bytes, if that is not 1 MiB. Requests are read whole, except those to S3.
	MaxBody int64
	// PathParameter is the parameter that older clients of a query service send as the path of the request.
	PathParameter string
	// KeepZeros lists the members in which a 0 arrives as SentZero. Their type in the SDK is int32, so otherwise a
	// handler could not tell 0 from an absent member.
	KeepZeros []string
	// LongPolls is set if handlers call BeginPoll.
	LongPolls bool

	// Open lists the enums whose values the handlers check, because clients also write them differently.
	Open []string
	// Headers refuses a request for headers that the operation's input has no member for. Most services ignore such headers.
	Headers func(op string, h http.Header) *Error

	Words
	Parameters
	Complaints
	Denial Denial
}

// Words are the errors that any operation of a service can return. All requests share them, so nobody may change them.
type Words struct {
	Throttled   *Error                 // the account makes too many calls
	Unsupported func(op string) *Error // the operation is in the model but has no handler
	BadPage     *Error                 // the page token belongs to another request
	Internal    *Error                 // a fault of Hive; the log has the details
	Unavailable *Error                 // too few nodes of the cluster answer
	InDoubt     *Error                 // like Unavailable, but a change may still take effect
}

// Complaints are the service's own errors for members that break the model's rules. Other services of its protocol share the rest.
type Complaints struct {
	// Discreet services show neither the invalid value nor the valid values of an enum.
	Discreet bool
	// NamesMissing services answer MissingParameter for the first required member that a request lacks.
	NamesMissing bool
	// Patterns maps patterns to sentences that replace them in messages.
	Patterns map[string]string
	// Members has the codes for single members, in JSON protocols. The row without a member is for all others.
	Members []MemberCode
}

// MemberCode is the code of errors about one member of an input.
type MemberCode struct{ Member, Code string }

// InDoubt returns the Words.InDoubt of most services.
func InDoubt() *Error {
	return Errorf(http.StatusServiceUnavailable, "ServiceUnavailable",
		"The request could not be completed because too few nodes are available. The change may still take effect. Try again. An operator can run hive status for details.")
}

// Denial is the wording of the error for a caller without permission.
type Denial struct {
	Code      string // the default is AccessDenied
	Intro     string // precedes the sentence
	Resources Naming
	Encoded   bool // the message ends with details for DecodeAuthorizationMessage
}

// Naming is the way in which denials name the resource.
type Naming uint8

// Ways to name a resource.
const (
	ByARN       Naming = iota // by its ARN; actions on * name none
	ByQuotedARN               // the same in quotes
	ByEveryARN                // by its ARN, also if that is *
	ByName                    // by type and name, if the request has the name: "role app"
)

// setDefaults sets the fields without a value. Source: "Common errors" of the IAM API Reference, which most services share.
func (s *Service) setDefaults(version string) {
	s.Title, s.Actions = cmp.Or(s.Title, s.Name), cmp.Or(s.Actions, s.Name)
	s.Product = cmp.Or(s.Product, s.Title)
	if s.Denial.Code == "" {
		s.Denial.Code = "AccessDenied"
	}
	if s.Audited == nil {
		s.Audited = func(_ string, changes bool) bool { return changes }
	}
	if s.Resource == nil {
		s.Resource = func(string) (kind, name string) { return "", "" }
	}
	w := &s.Words
	if w.Throttled == nil {
		w.Throttled = Errorf(http.StatusBadRequest, "Throttling", "Rate exceeded")
	}
	if w.Unsupported == nil {
		w.Unsupported = func(op string) *Error {
			return Errorf(http.StatusBadRequest, "InvalidAction", "Could not find operation %s for version %s", op, version)
		}
	}
	if w.BadPage == nil {
		w.BadPage = Errorf(http.StatusBadRequest, "ValidationError", "Invalid Marker: use the Marker from the previous response, with the same parameters.")
	}
	if w.Internal == nil {
		w.Internal = Errorf(http.StatusInternalServerError, "InternalFailure", "We encountered an internal error. Please try again.")
	}
	if w.InDoubt == nil {
		w.InDoubt = InDoubt()
	}
	if w.Unavailable == nil {
		w.Unavailable = Errorf(http.StatusServiceUnavailable, "ServiceUnavailable", "The request has failed due to a temporary failure of the server.")
	}
}
