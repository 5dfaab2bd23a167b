package policy

import (
	"slices"
	"strings"
)

// fixing are the condition keys that restrict a statement for everyone to certain callers, if their values are fixed. Source: "The
// meaning of 'public'" in S3's user guide.
var fixing = []string{
	"aws:sourcearn", "aws:sourcevpc", "aws:sourcevpce", "aws:sourceowner", "aws:sourceaccount", "aws:userid", "aws:principalorgid",
	"aws:principalarn", "aws:principalaccount", "s3:dataaccesspointarn", "s3:dataaccesspointaccount",
}

// Prefix lengths of the largest address ranges that do not count as public.
const (
	widest4 = 8
	widest6 = 32
)

// Public tells whether a resource's policy allows anything to everyone.
func (d *Document) Public() bool {
	return slices.ContainsFunc(d.statements, func(s statement) bool {
		everybody := s.notPrincipal || slices.ContainsFunc(s.principals, func(p principalPattern) bool { return p.form == everyone })
		return !s.deny && everybody && !slices.ContainsFunc(s.conditions, condition.fixes)
	})
}

// fixes tells whether a condition restricts the statement to certain callers.
func (c condition) fixes() bool {
	if c.operator.negated || c.ifExists || c.quantifier == forAll {
		return false
	}
	if c.key.name == "aws:sourceip" {
		return c.operator.family == ofAddress && !slices.ContainsFunc(c.operands, func(o operand) bool {
			if o.prefix.Addr().Is4() {
				return o.prefix.Bits() < widest4
			}
			return o.prefix.Bits() < widest6
		})
	}
	texts := c.operator.family == ofText || c.operator.family == ofFoldedText || c.operator.family == ofARNs
	return texts && slices.Contains(fixing, c.key.name) && !slices.ContainsFunc(c.operands, func(o operand) bool {
		return !o.fixed() && !(c.key.name == "s3:dataaccesspointarn" && ofOneAccount(o.text))
	})
}

// ofOneAccount tells whether a pattern of access points' ARNs leaves only the name open: arn:aws:s3:*:123456789012:accesspoint/*.
func ofOneAccount(pattern string) bool {
	parts := strings.SplitN(pattern, ":", 6)
	return len(parts) == 6 && len(parts[4]) == 12 && strings.Trim(parts[4], "0123456789") == ""
}

// fixed tells whether the value has neither wildcards nor variables.
func (o *operand) fixed() bool {
	plain := func(p *pattern) bool { return p.filled == nil && p.glob.shape == exact }
	if o.arn != nil {
		return o.arn.first == nil && plain(&o.arn.last)
	}
	return plain(&o.pattern)
}

// Outside returns a resource of the policy that is neither the bucket nor in it, "" if there is none.
func (d *Document) Outside(bucket string) string {
	for i := range d.statements {
		for _, r := range d.statements[i].resources {
			path := r.text[strings.LastIndexByte(r.text, ':')+1:]
			name, _, _ := strings.Cut(path, "/")
			if g := newGlob(wildcards.Replace(name)); !strings.Contains(name, "$") && !g.match(bucket) {
				return r.text
			}
		}
	}
	return ""
}

// OutsideOf returns a resource of the policy that is neither the access point with that ARN nor an object behind it, "" if there is none.
func (d *Document) OutsideOf(accessPoint string) string {
	for i := range d.statements {
		for _, r := range d.statements[i].resources {
			if !r.any && r.text != accessPoint && !strings.HasPrefix(r.text, accessPoint+"/object/") {
				return r.text
			}
		}
	}
	return ""
}

var wildcards = strings.NewReplacer("*", starText, "?", "\xfe")
