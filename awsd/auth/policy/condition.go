package policy

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// condition is one key of one operator. One of its values must match, and all conditions of a statement must hold.
type condition struct {
	key        key
	operator   operator
	ifExists   bool
	quantifier quantifier
	cost       cost
	operands   []operand
}

type quantifier uint8

const (
	single quantifier = iota
	forAll            // ForAllValues: all values of the request must match
	forAny            // ForAnyValue: one value must match
)

// operand is a value of a condition, parsed for its operator.
type operand struct {
	text    string // as the document writes it
	pattern pattern
	arn     *arnPattern
	number  float64
	time    time.Time
	prefix  netip.Prefix
	bytes   string
	truth   bool
}

// operator is a group of condition operators and the options that distinguish them.
type operator struct {
	family  family
	negated bool
	order   order // for numbers and dates
	wild    bool  // for texts: * and ? are wildcards
}

type family uint8

const (
	unknown family = iota
	ofText
	ofFoldedText
	ofNumber
	ofDate
	ofTruth
	ofAddress
	ofARNs
	ofBytes
	ofNull // the value "true" requires that the key is absent, "false" that it is present
)

// order is the accepted order of the request's value and the operand.
type order uint8

const (
	less order = 1 << iota
	equal
	more
)

// operators are all known operators. Source: "IAM JSON policy elements: Condition operators".
var operators = map[string]operator{
	"StringEquals":              {family: ofText},
	"StringNotEquals":           {family: ofText, negated: true},
	"StringEqualsIgnoreCase":    {family: ofFoldedText},
	"StringNotEqualsIgnoreCase": {family: ofFoldedText, negated: true},
	"StringLike":                {family: ofText, wild: true},
	"StringNotLike":             {family: ofText, wild: true, negated: true},
	"NumericEquals":             {family: ofNumber, order: equal},
	"NumericNotEquals":          {family: ofNumber, order: equal, negated: true},
	"NumericLessThan":           {family: ofNumber, order: less},
	"NumericLessThanEquals":     {family: ofNumber, order: less | equal},
	"NumericGreaterThan":        {family: ofNumber, order: more},
	"NumericGreaterThanEquals":  {family: ofNumber, order: more | equal},
	"DateEquals":                {family: ofDate, order: equal},
	"DateNotEquals":             {family: ofDate, order: equal, negated: true},
	"DateLessThan":              {family: ofDate, order: less},
	"DateLessThanEquals":        {family: ofDate, order: less | equal},
	"DateGreaterThan":           {family: ofDate, order: more},
	"DateGreaterThanEquals":     {family: ofDate, order: more | equal},
	"Bool":                      {family: ofTruth},
	"BinaryEquals":              {family: ofBytes},
	"IpAddress":                 {family: ofAddress},
	"NotIpAddress":              {family: ofAddress, negated: true},
	"ArnEquals":                 {family: ofARNs},
	"ArnLike":                   {family: ofARNs},
	"ArnNotEquals":              {family: ofARNs, negated: true},
	"ArnNotLike":                {family: ofARNs, negated: true},
	"Null":                      {family: ofNull},
}

func (d *dialect) readConditions(m map[string]any, s *statement) error {
	raw, ok := m["Condition"]
	if !ok {
		return nil
	}
	block, ok := raw.(*object)
	if !ok {
		return d.syntax("Condition must be an object")
	}
	var out []condition
	var found faults
	for _, op := range block.members {
		c, err := d.operator(op.name)
		if err != nil {
			return err
		}
		keys, ok := op.value.(*object)
		if !ok {
			return d.syntax("Condition " + op.name + " must be an object")
		}
		for _, key := range keys.members {
			found.note(d.fillCondition(&c, key.name, key.value))
			c.cost = c.costs()
			out = append(out, c)
		}
	}
	slices.SortStableFunc(out, func(a, b condition) int { return int(a.cost) - int(b.cost) }) // all conditions must hold, so their order is free
	s.conditions = out
	return found.named
}

// cost is the approximate cost of evaluating a condition.
type cost uint8

const (
	cheap cost = iota // a lookup and a comparison
	fair
	dear // builds texts
)

func (c *condition) costs() cost {
	switch c.operator.family {
	case ofNull, ofTruth:
		return cheap
	case ofARNs, ofFoldedText:
		return dear
	case ofText:
		of := cheap
		for i := range c.operands {
			switch p := &c.operands[i].pattern; {
			case p.filled != nil:
				return dear
			case p.glob.shape == general:
				of = fair
			}
		}
		return of
	}
	return fair
}

// operator parses the name of an operator with its prefix and suffix.
func (d *dialect) operator(name string) (c condition, err error) {
	base := name
	if rest, ok := strings.CutPrefix(base, "ForAllValues:"); ok {
		c.quantifier, base = forAll, rest
	} else if rest, ok := strings.CutPrefix(base, "ForAnyValue:"); ok {
		c.quantifier, base = forAny, rest
	}
	base, c.ifExists = strings.CutSuffix(base, "IfExists")
	c.operator = operators[base]
	if c.operator.family == unknown || c.operator.family == ofNull && name != base {
		if d.kind == Resource {
			return c, &MalformedError{"Invalid Condition type : " + name, ""}
		}
		return c, d.syntax("condition operator " + quoted(name) + " is not recognized")
	}
	return c, nil
}

// fillCondition sets the key and the values of a condition.
func (d *dialect) fillCondition(c *condition, name string, raw any) error {
	var found faults
	var ok bool
	if c.key, ok = newKey(name); !ok {
		found.note(d.noKey(name))
	}
	texts, ok := scalars(raw)
	if !ok {
		found.note(d.syntax("the values of condition key " + name + " must be strings"))
	}
	c.operands = make([]operand, 0, len(texts))
	for _, text := range texts {
		o, err := d.operand(c.operator, text)
		found.note(err)
		o.text = text
		c.operands = append(c.operands, o)
	}
	return found.named
}

// noKey returns the error for an unknown condition key.
func (d *dialect) noKey(name string) error {
	switch {
	case d.kind == Resource:
		return &MalformedError{"Policy has an invalid condition key", name}
	case !strings.Contains(name, ":"):
		return &MalformedError{"Actions/Conditions must be prefaced by a vendor, e.g., iam, sdb, ec2, etc.", name}
	}
	return &MalformedError{"Condition key " + name + " is not supported.", ""}
}

// scalars returns the values of a condition key as strings. There must be at least one.
func scalars(raw any) ([]string, bool) {
	list, isList := raw.([]any)
	if !isList {
		list = []any{raw}
	}
	out := make([]string, len(list))
	for i, item := range list {
		switch v := item.(type) {
		case string:
			out[i] = v
		case json.Number:
			out[i] = v.String()
		case bool:
			out[i] = strconv.FormatBool(v)
		default:
			return nil, false
		}
	}
	return out, len(out) > 0
}
