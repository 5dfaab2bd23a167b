//lint:file-ignore SA1019 Older clients send the prefix of a rule outside of its filter.

package s3

import (
	"encoding/hex"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

const (
	maxRules            = 1000
	maxRuleID           = 255
	maxNewerNoncurrent  = 100
	smallestTransition  = 128 << 10 // smaller objects stay in their class unless a rule says a size
	daysBeforeIA        = 30
	elementOfRule       = "'%s' for %s action must be a positive integer"
	ruleWithoutAnAction = "At least one action needs to be specified in a rule"
)

// nameRules gives a random ID to the rules without one.
func (s *Service) nameRules(rules []types.LifecycleRule) error {
	for i := range rules {
		if aws.ToString(rules[i].ID) != "" {
			continue
		}
		var random [16]byte
		if _, err := io.ReadFull(s.cfg.Rand, random[:]); err != nil {
			return fmt.Errorf("generate rule ID: %w", err)
		}
		rules[i].ID = aws.String(hex.EncodeToString(random[:]))
	}
	return nil
}

// checkRules refuses invalid rules. Sources: "PutBucketLifecycleConfiguration", Amazon S3 API Reference, and "Lifecycle
// configuration elements", Amazon S3 User Guide.
func checkRules(rules []types.LifecycleRule) error {
	if len(rules) > maxRules {
		return malformedXML.with()
	}
	seen := map[string]bool{}
	for i := range rules {
		r := &rules[i]
		switch {
		case len(*r.ID) > maxRuleID:
			return invalidArgument.says("ID length should not exceed allowed limit of 255", "ArgumentName", "ID")
		case seen[*r.ID]:
			return invalidArgument.says("Rule ID must be unique. Found same ID for more than one rule", "ArgumentName", "ID")
		case r.Status != types.ExpirationStatusEnabled && r.Status != types.ExpirationStatusDisabled, (r.Filter == nil) == (r.Prefix == nil):
			return malformedXML.with()
		}
		seen[*r.ID] = true
		if err := checkFilter(r); err != nil {
			return err
		}
		if err := checkActions(r); err != nil {
			return err
		}
	}
	return nil
}

func checkFilter(r *types.LifecycleRule) error {
	f := r.Filter
	if f == nil {
		return nil
	}
	if set(f.Prefix != nil, f.Tag != nil, f.ObjectSizeGreaterThan != nil, f.ObjectSizeLessThan != nil, f.And != nil) > 1 {
		return malformedXML.with()
	}
	rule := newRule(*r)
	keys := map[string]bool{}
	for _, t := range rule.tags {
		if keys[aws.ToString(t.Key)] {
			return invalidRequest.says("Duplicate Tag Keys are not allowed.")
		}
		keys[aws.ToString(t.Key)] = true
	}
	if _, err := objectTags(rule.tags); err != nil {
		return err
	}
	sized := rule.above >= 0 || rule.below >= 0
	switch {
	case rule.below >= 0 && rule.above >= rule.below-1:
		return invalidRequest.says("'ObjectSizeLessThan' has to be a value greater than 'ObjectSizeGreaterThan'.")
	case r.AbortIncompleteMultipartUpload != nil && len(rule.tags) > 0:
		return invalidRequest.says("AbortIncompleteMultipartUpload cannot be specified with Tags.")
	case r.AbortIncompleteMultipartUpload != nil && sized:
		return invalidRequest.says("AbortIncompleteMultipartUpload cannot be specified with Object Size.")
	case r.Expiration == nil || r.Expiration.ExpiredObjectDeleteMarker == nil:
	case len(rule.tags) > 0:
		return invalidRequest.says("ExpiredObjectDeleteMarker cannot be specified with Tags.")
	case sized:
		return invalidRequest.says("ExpiredObjectDeleteMarker cannot be specified with Object Size.")
	}
	return nil
}

func checkActions(r *types.LifecycleRule) error {
	abort, older := r.AbortIncompleteMultipartUpload, r.NoncurrentVersionExpiration
	if r.Expiration == nil && older == nil && abort == nil && len(r.Transitions)+len(r.NoncurrentVersionTransitions) == 0 {
		return invalidRequest.says(ruleWithoutAnAction)
	}
	if x := r.Expiration; x != nil {
		if set(x.Days != nil, x.Date != nil, x.ExpiredObjectDeleteMarker != nil) != 1 {
			return malformedXML.with()
		}
		if x.Days != nil && *x.Days <= 0 {
			return notPositive("Days", "Expiration")
		}
		if !midnight(x.Date) {
			return notMidnight()
		}
	}
	if older != nil {
		if older.NoncurrentDays == nil {
			return malformedXML.with()
		}
		if *older.NoncurrentDays <= 0 {
			return notPositive("NoncurrentDays", "NoncurrentVersionExpiration")
		}
		if err := checkNewer(older.NewerNoncurrentVersions); err != nil {
			return err
		}
	}
	if abort != nil && aws.ToInt32(abort.DaysAfterInitiation) <= 0 {
		return notPositive("DaysAfterInitiation", "AbortIncompleteMultipartUpload")
	}
	for _, x := range r.Transitions {
		if set(x.Days != nil, x.Date != nil) != 1 {
			return malformedXML.with()
		}
		if !midnight(x.Date) {
			return notMidnight()
		}
		if err := checkTransition(x.StorageClass, x.Days, "Days", "Transition"); err != nil {
			return err
		}
	}
	for _, x := range r.NoncurrentVersionTransitions {
		if x.NoncurrentDays == nil {
			return malformedXML.with()
		}
		if err := checkNewer(x.NewerNoncurrentVersions); err != nil {
			return err
		}
		if err := checkTransition(x.StorageClass, x.NoncurrentDays, "NoncurrentDays", "NoncurrentVersionTransition"); err != nil {
			return err
		}
	}
	return nil
}

// set returns how many elements are set.
func set(elements ...bool) (n int) {
	for _, is := range elements {
		if is {
			n++
		}
	}
	return n
}

func midnight(date *time.Time) bool { return date == nil || date.Equal(date.Truncate(24*time.Hour)) }

func notMidnight() error {
	return invalidArgument.says("'Date' must be at midnight GMT", "ArgumentName", "Date")
}

func notPositive(element, action string) error {
	return invalidArgument.says(fmt.Sprintf(elementOfRule, element, action), "ArgumentName", element)
}

func checkNewer(n *int32) error {
	if n != nil && (*n < 1 || *n > maxNewerNoncurrent) {
		return invalidArgument.says("'NewerNoncurrentVersions' must be between 1 and 100", "ArgumentName", "NewerNoncurrentVersions")
	}
	return nil
}

func checkTransition(class types.TransitionStorageClass, days *int32, element, action string) error {
	switch {
	case class == "" || class == "STANDARD" || class == "REDUCED_REDUNDANCY":
		return malformedXML.with()
	case days != nil && *days < 0:
		return invalidArgument.says("'"+element+"' in "+action+" action must be nonnegative", "ArgumentName", element)
	case days != nil && *days < daysBeforeIA && strings.HasSuffix(string(class), "_IA"):
		return invalidArgument.says("'"+element+"' in "+action+" action must be greater than or equal to 30 for storageClass '"+string(class)+"'", "ArgumentName", element)
	}
	return checkClass(types.StorageClass(class))
}

// lifecycleRule is a rule with the conditions of its filter in one place.
type lifecycleRule struct {
	types.LifecycleRule
	prefix       string
	tags         []types.Tag
	above, below int64 // sizes that an object must be greater and less than; -1: any

	archivesSmall bool // small objects too are moved to the archive classes
}

func newRule(r types.LifecycleRule) lifecycleRule {
	out := lifecycleRule{LifecycleRule: r, prefix: aws.ToString(r.Prefix), above: -1, below: -1}
	f := r.Filter
	if f == nil {
		return out
	}
	all := types.LifecycleRuleAndOperator{Prefix: f.Prefix, ObjectSizeGreaterThan: f.ObjectSizeGreaterThan, ObjectSizeLessThan: f.ObjectSizeLessThan}
	if f.Tag != nil {
		all.Tags = []types.Tag{*f.Tag}
	}
	if f.And != nil {
		all = *f.And
	}
	out.prefix, out.tags = aws.ToString(all.Prefix), all.Tags
	if all.ObjectSizeGreaterThan != nil {
		out.above = *all.ObjectSizeGreaterThan
	}
	if all.ObjectSizeLessThan != nil {
		out.below = *all.ObjectSizeLessThan
	}
	return out
}

// fits reports whether the filter selects an object. tags is called only if the filter has any.
func (r *lifecycleRule) fits(key string, size int64, tags func() map[string]string) bool {
	if !strings.HasPrefix(key, r.prefix) || size <= r.above || r.below >= 0 && size >= r.below {
		return false
	}
	if len(r.tags) == 0 {
		return true
	}
	have := tags()
	for _, t := range r.tags {
		if value, ok := have[*t.Key]; !ok || value != *t.Value {
			return false
		}
	}
	return true
}

// lifecycleDay is the length of the days in rules. Only tests use another than fullDay.
type lifecycleDay time.Duration

const fullDay = lifecycleDay(24 * time.Hour)

// due returns when an action applies to what began at a time, both in Unix ms: after some days or at a date. As in S3,
// the days end at the next midnight (UTC). Shorter days end at once. It returns false if there is neither.
func (d lifecycleDay) due(from int64, days *int32, date *time.Time) (int64, bool) {
	switch {
	case date != nil:
		return date.UnixMilli(), true
	case days == nil:
		return 0, false
	}
	length := time.Duration(d).Milliseconds()
	at := from + int64(*days)*length
	if d == fullDay {
		at = (at + length - 1) / length * length
	}
	return at, true
}
