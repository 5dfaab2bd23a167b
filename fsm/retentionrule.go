package fsm

import (
	"slices"
	"strings"
)

// RetentionRuleID is RetentionRulePrefix and the 11 letters and digits by which clients know the rule.
type RetentionRuleID string

// RetentionRulePrefix tells the ids of retention rules from those of other resources. AWS's own have no prefix.
const RetentionRulePrefix = "rbin-"

// RetentionRule says which deleted resources of an account go to its recycle bin, and for how long.
type RetentionRule struct {
	Meta
	ID          RetentionRuleID `cbor:"1,keyasint"`
	Account     AccountID       `cbor:"2,keyasint"`
	Type        string          `cbor:"3,keyasint"` // of the resources: volume, snapshot, image
	Days        int32           `cbor:"4,keyasint"`
	Description string          `cbor:"5,keyasint,omitempty"`
	Match       []TagMatch      `cbor:"6,keyasint,omitempty"` // a resource needs one of them; none: the rule is for the whole region
	Exclude     []TagMatch      `cbor:"7,keyasint,omitempty"` // a resource must have none of them
	UnlockDelay int32           `cbor:"8,keyasint,omitempty"` // days; 0: the rule was never locked
	Unlocks     int64           `cbor:"9,keyasint,omitempty"` // Unix ms when the lock ends; 0: nobody has asked for that
	Tags        []Tag           `cbor:"10,keyasint,omitempty"`
}

// RetentionRules has the rules of all accounts.
var RetentionRules = NewTable(Schema[RetentionRuleID, RetentionRule]{
	Name: "retention-rule", Owner: func(x *RetentionRule) AccountID { return x.Account },
	Is: Resource{Type: "rule", Prefix: "rbin", Service: "rbin", Quota: "retention-rules", Limit: 250, Trail: "AWS::Rbin::Rule"},
})

// Identifier returns the id that clients know.
func (x *RetentionRule) Identifier() string {
	return strings.TrimPrefix(string(x.ID), RetentionRulePrefix)
}

// ARN returns the rule's ARN.
func (x *RetentionRule) ARN(region string) string {
	return "arn:aws:rbin:" + region + ":" + string(x.Account) + ":rule/" + x.Identifier()
}

func (x *RetentionRule) covers(tags []Tag) bool {
	has := func(m TagMatch) bool {
		return slices.ContainsFunc(tags, func(t Tag) bool { return m.Key == t.Key && (m.Value == nil || *m.Value == t.Value) })
	}
	return (len(x.Match) == 0 || slices.ContainsFunc(x.Match, has)) && !slices.ContainsFunc(x.Exclude, has)
}

// RetentionDays returns for how long an account's rules keep one of its resources if it is deleted now, or 0. The longest period counts.
func RetentionDays(v *View, account AccountID, id string) (days int32) {
	kind, tags := TypeOf(id), TagsOf(v, id)
	for _, x := range RetentionRules.By(v, ByAccount, string(account)) {
		if x.Type == kind && x.covers(tags) {
			days = max(days, x.Days)
		}
	}
	return days
}
