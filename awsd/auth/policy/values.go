package policy

import (
	"strconv"
	"strings"
	"time"

	"hive/awsd/auth/principal"
)

// values holds a request's values for a condition key: none, one, or a list.
type values struct {
	one  string
	has  bool
	list []string
}

func (v *values) count() int {
	switch {
	case v.list != nil:
		return len(v.list)
	case v.has:
		return 1
	}
	return 0
}

func (v *values) at(i int) string {
	if v.list != nil {
		return v.list[i]
	}
	return v.one
}

// empty tells whether there is no value, or only empty ones.
func (v *values) empty() bool {
	for i := range v.count() {
		if v.at(i) != "" {
			return false
		}
	}
	return true
}

// values returns the request's values for a condition key. They are valid until the next call.
func (e *evaluation) values(k *key) *values {
	if k.slot == 0 {
		if e.named.name != k.name {
			e.named.name, e.named.values = k.name, e.byForm(k)
		}
		return &e.named.values
	}
	if at := e.slots[k.slot]; at > 0 {
		return &e.cached[at-1]
	}
	if int(e.used) == len(e.cached) { // the last position is reused
		e.named.name, e.named.values = "", e.lookup(k)
		return &e.named.values
	}
	e.cached[e.used] = e.lookup(k)
	e.used++
	e.slots[k.slot] = e.used
	return &e.cached[e.used-1]
}

// byForm returns the values of a key that is recognised by its form.
func (e *evaluation) byForm(k *key) values {
	if list, ok := e.Context[k.name]; ok {
		return values{list: list}
	}
	if k.global != "" && strings.HasPrefix(e.action, k.name[:4]) {
		return values{list: e.Context[k.global]}
	}
	var claims []string
	if k.source == fromClaims && e.Caller.Session != nil {
		for _, claim := range e.Caller.Session.Claims {
			if claim.Key == k.name {
				claims = append(claims, claim.Value)
			}
		}
	}
	return values{list: claims}
}

// lookup returns the values of a known key.
func (e *evaluation) lookup(k *key) values {
	if list, ok := e.Context[k.name]; ok {
		return values{list: list}
	}
	if k.source == fromContext {
		return values{}
	}
	s := e.compute(k.source)
	return values{one: s, has: s != ""}
}

// compute returns the value derived from the caller or the clock, "" if there is none.
func (e *evaluation) compute(from source) string {
	c := e.Caller
	switch from {
	case fromNow:
		return e.Now.UTC().Format(time.RFC3339)
	case fromEpoch:
		return strconv.FormatInt(e.Now.Unix(), 10)
	case fromSecure:
		return strconv.FormatBool(c.Secure)
	case fromSourceIP, fromVPCSourceIP, fromSourceVPC, fromSourceVPCARN:
		return e.ofPlace(from)
	case fromUserAgent:
		return c.UserAgent
	case fromRegion:
		return c.Region
	case fromResourceAccount:
		if e.tellsNoOwner() {
			return ""
		}
		return e.owner
	case fromService:
		return e.Service
	case fromIsService:
		if e.stranger && e.Service == "" {
			return ""
		}
		return strconv.FormatBool(e.Service != "")
	case fromFalse:
		return "false"
	case fromEndpoint:
		return c.Endpoint
	case fromEndpointAccount:
		if c.Endpoint == "" {
			return ""
		}
		return principal.AccountOf(c.VPC)
	case fromKMSCaller:
		if !strings.HasPrefix(e.action, "kms:") {
			return ""
		}
		return c.Account
	case fromReferer:
		return c.Referer
	case fromRetention:
		return e.retentionDays()
	case fromTLS, fromSigningPlace, fromSigningVersion, fromSigningAge, fromPayload:
		return e.ofWire(from)
	}
	return e.ofCaller(from)
}

// retentionDays returns the number of days, begun ones included, for which a request wants to lock an object, "" if it does not.
func (e *evaluation) retentionDays() string {
	until := e.Context["s3:object-lock-retain-until-date"]
	if len(until) != 1 {
		return ""
	}
	end, err := time.Parse(time.RFC3339, until[0])
	if err != nil {
		return ""
	}
	const day = 24 * time.Hour
	return strconv.FormatInt(int64((end.Sub(e.Now)+day-1)/day), 10)
}

// ofPlace returns the values about the source of a request. An address in a VPC is not an aws:SourceIp, because VPCs can have equal
// addresses.
func (e *evaluation) ofPlace(from source) string {
	c := e.Caller
	switch inside := c.VPC != ""; {
	case from == fromSourceIP && !inside, from == fromVPCSourceIP && inside:
		return c.SourceIP
	case from == fromSourceVPCARN:
		return c.VPC
	case from == fromSourceVPC:
		return c.VPC[strings.LastIndexByte(c.VPC, '/')+1:]
	}
	return ""
}

// ofWire returns the values about the signature and transport of a request to S3, "" if there is none.
func (e *evaluation) ofWire(from source) string {
	if !strings.HasPrefix(e.action, "s3:") {
		return ""
	}
	s := &e.Caller.Signing
	switch from {
	case fromTLS:
		return e.Caller.TLS
	case fromSigningPlace:
		return s.Place
	case fromSigningVersion:
		return s.Version
	case fromSigningAge:
		if !s.Time.IsZero() {
			return strconv.FormatInt(e.Now.Sub(s.Time).Milliseconds(), 10)
		}
	case fromPayload:
		return s.Payload
	}
	return ""
}

// tellsNoOwner tells whether the action has no aws:ResourceAccount. Source: "AWS global condition context keys".
func (e *evaluation) tellsNoOwner() bool {
	switch e.action {
	case "ec2:copyimage", "ec2:copysnapshot", "ec2:createvolume", "ec2:createvpcpeeringconnection":
		return true
	}
	return strings.HasPrefix(e.action, "ebs:")
}

// ofCaller returns the values that identify the caller, "" if there is none.
func (e *evaluation) ofCaller(from source) string {
	c := e.Caller
	switch from {
	case fromUserID:
		if c.UserID == "" && e.stranger {
			return "anonymous"
		}
		return c.UserID
	case fromPrincipalType:
		return e.principalType()
	case fromAccount:
		if e.stranger && e.Service == "" {
			return "anonymous"
		}
	}
	if e.stranger {
		return ""
	}
	switch from {
	case fromUserName:
		if c.Session != nil && c.Session.Kind != principal.UserSession {
			return ""
		}
		return c.UserName
	case fromPrincipalARN: // for a session of a role it is the role's ARN
		if c.Session != nil && c.Session.Kind == principal.RoleSession {
			return c.Session.IssuerARN
		}
		return c.ARN
	case fromAccount:
		return c.Account
	}
	if c.Session == nil {
		return "" // long-term keys have no such value
	}
	return e.ofSession(from, c.Session)
}

func (e *evaluation) ofSession(from source, s *principal.Session) string {
	switch from {
	case fromMFA:
		return strconv.FormatBool(!s.MFA.IsZero())
	case fromMFAAge:
		if !s.MFA.IsZero() {
			return strconv.FormatInt(int64(e.Now.Sub(s.MFA)/time.Second), 10)
		}
	case fromIssued:
		return s.Issued.UTC().Format(time.RFC3339)
	case fromSourceIdentity:
		return s.SourceIdentity
	case fromProvider:
		return s.Provider
	case fromInstanceVPC:
		return s.InstanceVPC
	case fromInstanceIP:
		return s.InstanceIP
	case fromDelivery:
		return s.Delivery
	case fromInstance:
		if s.Instance != "" {
			return "arn:aws:ec2:" + e.Caller.Region + ":" + e.Caller.Account + ":instance/" + s.Instance
		}
	}
	return ""
}

// principalType returns aws:PrincipalType. Source: "Request information that you can use for policy variables".
func (e *evaluation) principalType() string {
	c := e.Caller
	switch {
	case e.stranger:
		return "Anonymous"
	case c.Session != nil && c.Session.Kind == principal.RoleSession:
		return "AssumedRole"
	case c.Session != nil && c.Session.Kind == principal.FederatedSession:
		return "FederatedUser"
	case c.Root:
		return "Account"
	}
	return "User"
}
