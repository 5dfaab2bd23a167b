package sigv4

import (
	"net/http"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
)

// An upload by an HTML form is signed in its fields. The string to sign is the policy as it was sent, in base64. Sources: "Authenticating
// requests in browser-based uploads using POST (AWS Signature Version 4)" of the S3 API Reference and, for Version 2, "Browser-based uploads
// using POST" of the S3 User Guide.

// ReadForm returns the claim of an upload by an HTML form. The fields have their names in lower case. A form without policy and signature is
// anonymous.
func ReadForm(fields map[string]string) *Claim {
	c := &Claim{Form: Posted, policy: fields["policy"], token: fields["x-amz-security-token"]}
	signed := fields["x-amz-signature"] + fields["x-amz-credential"] + fields["x-amz-algorithm"]
	if signed == "" {
		c.readForm2(fields)
		return c
	}
	missing := firstEmpty("policy", c.policy, "x-amz-algorithm", fields["x-amz-algorithm"], "x-amz-credential", fields["x-amz-credential"],
		"x-amz-date", fields["x-amz-date"], "x-amz-signature", fields["x-amz-signature"])
	switch a := fields["x-amz-algorithm"]; {
	case missing != "":
		c.refuse2(ErrNoField(missing))
	case a != algorithm:
		c.fault = func(d dialect) *protocol.Error { return d.unsupported(a) }
	default:
		c.signature = fields["x-amz-signature"]
		c.readCredential(fields["x-amz-credential"])
		c.setStamp(fields["x-amz-date"])
	}
	return c
}

// readForm2 reads a signature of Version 2.
func (c *Claim) readForm2(fields map[string]string) {
	c.KeyID, c.signature = fields["awsaccesskeyid"], fields["signature"]
	if c.KeyID == "" && c.signature == "" && c.policy == "" {
		return
	}
	c.version2 = true
	if missing := firstEmpty("policy", c.policy, "AWSAccessKeyId", c.KeyID, "signature", c.signature); missing != "" {
		c.refuse2(ErrNoField(missing))
	}
}

// ErrNoField is the error for a form without a field that it needs.
func ErrNoField(name string) *protocol.Error {
	return refuse(http.StatusBadRequest, "InvalidArgument", "Bucket POST must contain a field named '"+name+
		"'.  If it is specified, please check the order of the fields.",
		protocol.Field{Name: "ArgumentName", Value: name}, protocol.Field{Name: "ArgumentValue"})
}

// verifyForm proves the claim of a form. The time of signing does not count, because the policy says when it expires.
func (v *Verifier) verifyForm(r *http.Request, c *Claim, service *protocol.Service, d dialect) (*principal.Caller, *Body, error) {
	caller := principal.Caller{Anonymous: true}
	if c.KeyID != "" {
		if !c.version2 {
			if err := v.checkScope(c, service, d); err != nil {
				return nil, nil, err
			}
		}
		secret, owner, err := v.secret(r, c, d)
		if err != nil {
			return nil, nil, err
		}
		if !v.signedForm(c, secret) {
			return nil, nil, d.mismatch(c, []byte(c.policy), nil)
		}
		caller = owner
	}
	body, err := v.openUnsigned(r, c, d)
	if err != nil {
		return nil, nil, err
	}
	body.late, body.posted = body.size < 0, true
	return &caller, body, nil
}

func (v *Verifier) signedForm(c *Claim, secret string) bool {
	if c.version2 {
		return signed2(secret, c.policy, c.signature)
	}
	return v.keys.get(keyScope{c.KeyID, c.Date, c.Region, c.Service}, secret).signed([]byte(c.policy), c.signature)
}
