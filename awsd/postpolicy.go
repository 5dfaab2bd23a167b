package awsd

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
	"strings"
	"time"
)

// postPolicy says which forms its author has signed. Source: "POST policy", Amazon S3 API Reference.
type postPolicy struct {
	expires    time.Time
	conditions []postCondition
	min, max   int64 // bytes of the file; max is -1 without a limit
}

// postCondition is a condition on one field.
type postCondition struct {
	field  string // in lower case
	value  string
	prefix bool   // the value is the beginning of the field's
	text   string // as the policy has it
}

// readPostPolicy reads a policy in base64. The names of its members are case-sensitive, those of fields and operators are not.
func readPostPolicy(encoded string) (*postPolicy, error) {
	text, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(encoded), ""))
	if err != nil {
		return nil, errPolicy("Invalid Policy: Invalid base64.")
	}
	var members map[string]json.RawMessage
	if err := json.Unmarshal(withoutDollars(text), &members); err != nil {
		return nil, errPolicy("Invalid Policy: Invalid JSON.")
	}
	p := &postPolicy{max: -1}
	var expiration string
	if err := json.Unmarshal(members["expiration"], &expiration); err != nil || expiration == "" {
		return nil, errPolicy("Invalid Policy: Policy missing expiration.")
	}
	if p.expires, err = time.Parse(time.RFC3339, expiration); err != nil {
		return nil, errPolicy("Invalid Policy: Invalid 'expiration' value: '" + expiration + "'")
	}
	var conditions []json.RawMessage
	if err := json.Unmarshal(members["conditions"], &conditions); err != nil || conditions == nil {
		return nil, errPolicy("Invalid Policy: Policy missing conditions.")
	}
	for _, raw := range conditions {
		if err := p.add(raw); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// withoutDollars removes the backslash before a dollar sign. S3's policies have that escape, and JSON does not.
func withoutDollars(text []byte) []byte {
	out := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		if text[i] == '\\' && i+1 < len(text) {
			if i++; text[i] != '$' {
				out = append(out, '\\')
			}
		}
		out = append(out, text[i])
	}
	return out
}

// add reads a condition: {"field": "value"}, ["eq", "$field", "value"], ["starts-with", "$field", "value"] or
// ["content-length-range", min, max].
func (p *postPolicy) add(raw json.RawMessage) error {
	var simple map[string]string
	if err := json.Unmarshal(raw, &simple); err == nil {
		if len(simple) != 1 {
			return errPolicy("Invalid Policy: Invalid Simple-Condition: Simple-Conditions must have exactly one property specified.")
		}
		for field, value := range simple {
			p.conditions = append(p.conditions, postCondition{field: strings.ToLower(field), value: value,
				text: `["eq", "$` + field + `", "` + value + `"]`})
		}
		return nil
	}
	var parts []any
	if err := json.Unmarshal(raw, &parts); err != nil {
		return errPolicy("Invalid Policy: Invalid Condition: " + string(raw))
	}
	if len(parts) != 3 {
		return errPolicy("Invalid Policy: Invalid Condition: a condition must have three elements: " + string(raw))
	}
	operator, _ := parts[0].(string)
	operator = strings.ToLower(operator)
	if operator == "content-length-range" {
		return p.limit(parts[1], parts[2], raw)
	}
	field, named := parts[1].(string)
	value, valued := parts[2].(string)
	field, dollar := strings.CutPrefix(field, "$")
	if operator != "eq" && operator != "starts-with" || !named || !valued || !dollar {
		return errPolicy("Invalid Policy: Invalid Condition: " + string(raw))
	}
	p.conditions = append(p.conditions, postCondition{field: strings.ToLower(field), value: value, prefix: operator == "starts-with", text: string(raw)})
	return nil
}

func (p *postPolicy) limit(from, to any, raw json.RawMessage) error {
	lowest, ok := sizeOf(from)
	highest, ok2 := sizeOf(to)
	if !ok || !ok2 {
		return errPolicy("Invalid Policy: Invalid content-length-range: " + string(raw))
	}
	p.min = max(p.min, lowest)
	if p.max < 0 || highest < p.max {
		p.max = highest
	}
	return nil
}

// sizeOf reads a number of bytes. Clients write it as a number or as a string.
func sizeOf(value any) (int64, bool) {
	switch v := value.(type) {
	case float64:
		return int64(v), v >= 0 && v == float64(int64(v))
	case string:
		n, err := strconv.ParseInt(v, 10, 64)
		return n, err == nil && n >= 0
	}
	return 0, false
}

// check refuses a form that its policy does not allow.
func (p *postPolicy) check(u *upload, now time.Time) error {
	if !now.Before(p.expires) {
		return errForbiddenForm("Policy expired.")
	}
	named := map[string]bool{}
	for _, c := range p.conditions {
		named[c.field] = true
		value := u.fields[c.field]
		if c.field == "bucket" {
			value = u.bucket
		}
		if !c.met(value) {
			return errForbiddenForm("Policy Condition failed: " + c.text)
		}
	}
	if !named["bucket"] {
		return errForbiddenForm("Extra input fields: bucket")
	}
	for field := range u.fields {
		if !named[field] && !unconditional(field) {
			return errForbiddenForm("Extra input fields: " + field)
		}
	}
	return nil
}

// met tells whether the value of a field meets a condition. Each of several content types must meet it.
func (c *postCondition) met(value string) bool {
	if !c.prefix {
		return value == c.value
	}
	if c.field != "content-type" || !strings.Contains(value, ",") {
		return strings.HasPrefix(value, c.value)
	}
	for one := range strings.SplitSeq(value, ",") {
		if !strings.HasPrefix(strings.TrimSpace(one), c.value) {
			return false
		}
	}
	return true
}

// unconditional tells whether a form may have a field that its policy does not name. A checksum can only make S3 refuse the file.
func unconditional(field string) bool {
	switch field {
	case "policy", "signature", "awsaccesskeyid", "x-amz-signature", "file", "bucket":
		return true
	}
	return startsWithAny(field, "x-ignore-", "x-amz-checksum-")
}
