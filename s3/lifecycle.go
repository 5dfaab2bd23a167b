package s3

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// This file has the lifecycle configurations of buckets. lifecyclerule.go has the rules, and expire.go applies them.

const opLifecycle = "PutBucketLifecycleConfiguration"

func lifecycleOf(bucket, expected *string) configuration {
	return configuration{bucket: bucket, expected: expected, operation: opLifecycle}
}

// defaultMinimum is the header that says which objects are too small for a transition.
const defaultMinimum = "TransitionDefaultMinimumObjectSize"

// PutBucketLifecycleConfiguration replaces the rules of a bucket. Rules without an ID get one.
func (s *Service) PutBucketLifecycleConfiguration(ctx context.Context, c *principal.Caller, in *sdk.PutBucketLifecycleConfigurationInput) (*sdk.PutBucketLifecycleConfigurationOutput, error) {
	if in.LifecycleConfiguration == nil || len(in.LifecycleConfiguration.Rules) == 0 {
		return nil, malformedXML.with()
	}
	if err := s.nameRules(in.LifecycleConfiguration.Rules); err != nil {
		return nil, err
	}
	if err := checkRules(in.LifecycleConfiguration.Rules); err != nil {
		return nil, err
	}
	minimum := in.TransitionDefaultMinimumObjectSize
	if minimum == "" {
		minimum = types.TransitionDefaultMinimumObjectSizeAllStorageClasses128k
	}
	more := map[string]string{defaultMinimum: string(minimum)}
	return &sdk.PutBucketLifecycleConfigurationOutput{TransitionDefaultMinimumObjectSize: minimum},
		s.configure(ctx, c, lifecycleOf(in.Bucket, in.ExpectedBucketOwner), in, more)
}

func (s *Service) GetBucketLifecycleConfiguration(ctx context.Context, c *principal.Caller, in *sdk.GetBucketLifecycleConfigurationInput) (*sdk.GetBucketLifecycleConfigurationOutput, error) {
	found, more, err := s.configured(ctx, c, lifecycleOf(in.Bucket, in.ExpectedBucketOwner), noLifecycle.with("BucketName", aws.ToString(in.Bucket)))
	if err != nil {
		return nil, err
	}
	return &sdk.GetBucketLifecycleConfigurationOutput{
		Rules:                              found.(*sdk.PutBucketLifecycleConfigurationInput).LifecycleConfiguration.Rules, //nolint:forcetypeassert // see configured
		TransitionDefaultMinimumObjectSize: types.TransitionDefaultMinimumObjectSize(more[defaultMinimum]),
	}, nil
}

func (s *Service) DeleteBucketLifecycle(ctx context.Context, c *principal.Caller, in *sdk.DeleteBucketLifecycleInput) (*sdk.DeleteBucketLifecycleOutput, error) {
	return &sdk.DeleteBucketLifecycleOutput{}, s.unconfigure(ctx, c, lifecycleOf(in.Bucket, in.ExpectedBucketOwner), nil)
}

// parsedRules are the enabled rules of a bucket, as they follow from a revision of its configuration.
type parsedRules struct {
	rev   uint64
	rules []lifecycleRule
}

// rulesOf returns the enabled lifecycle rules of a bucket. It parses them only when they have changed.
func (s *Service) rulesOf(bucket fsm.BucketName) ([]lifecycleRule, error) {
	var found fsm.BucketConfig
	err := s.local(s.cfg.Control, func(v *fsm.View) error {
		found, _ = fsm.BucketConfigs.Get(v, fsm.NewBucketConfigKey(bucket, opLifecycle, ""))
		return nil
	})
	if err != nil || found.Rev == 0 {
		return nil, err
	}
	if known, ok := s.rules.Load(bucket); ok && known.(parsedRules).rev == found.Rev { //nolint:forcetypeassert // it has only these
		return known.(parsedRules).rules, nil //nolint:forcetypeassert // it has only these
	}
	in, err := documents.ReadDocument(opLifecycle, found.Text)
	if err != nil {
		return nil, err
	}
	var rules []lifecycleRule
	for _, r := range in.(*sdk.PutBucketLifecycleConfigurationInput).LifecycleConfiguration.Rules { //nolint:forcetypeassert // see configured
		if r.Status == types.ExpirationStatusEnabled {
			rule := newRule(r)
			rule.archivesSmall = found.More[defaultMinimum] == string(types.TransitionDefaultMinimumObjectSizeVariesByStorageClass)
			rules = append(rules, rule)
		}
	}
	s.rules.Store(bucket, parsedRules{found.Rev, rules})
	return rules, nil
}

// tellingRules returns the enabled rules for a response that tells of them. The response is sent even if they cannot be
// read.
func (s *Service) tellingRules(bucket fsm.BucketName) []lifecycleRule {
	rules, err := s.rulesOf(bucket)
	if err != nil {
		s.cfg.Log.Warn("lifecycle rules cannot be read", "bucket", bucket, "err", err)
	}
	return rules
}

// expiration returns the header x-amz-expiration of a current object: when it expires, and by which rule. It returns nil
// if no rule applies.
func (s *Service) expiration(t target, o *fsm.Object) *string {
	first, id := s.expires(t.bucket, t.key, o)
	if id == "" {
		return nil
	}
	return aws.String(`expiry-date="` + timeOf(first).Format(http.TimeFormat) + `", rule-id="` + url.QueryEscape(id) + `"`)
}

// expires returns when a current object expires, and by which rule. The rule is "" if none applies.
func (s *Service) expires(bucket fsm.BucketName, key string, o *fsm.Object) (first int64, id string) {
	rules := s.tellingRules(bucket)
	for i := range rules {
		r := &rules[i]
		if r.Expiration == nil || !r.fits(key, o.Size, func() map[string]string { return o.Tags }) {
			continue
		}
		if at, ok := fullDay.due(o.Modified, r.Expiration.Days, r.Expiration.Date); ok && (id == "" || at < first) {
			first, id = at, *r.ID
		}
	}
	return first, id
}

// abortedAt returns when an unfinished upload is aborted, and by which rule. It returns nil if no rule applies.
func (s *Service) abortedAt(t target, initiated int64) (date *time.Time, rule *string) {
	rules := s.tellingRules(t.bucket)
	for i := range rules {
		r := &rules[i]
		if r.AbortIncompleteMultipartUpload == nil || !strings.HasPrefix(t.key, r.prefix) {
			continue
		}
		if at, _ := fullDay.due(initiated, r.AbortIncompleteMultipartUpload.DaysAfterInitiation, nil); date == nil || at < date.UnixMilli() {
			date, rule = timeOf(at), r.ID
		}
	}
	return date, rule
}
