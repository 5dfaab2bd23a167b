package s3

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

const (
	maxCORSRules = 100
	maxCORSID    = 255 // characters
)

func corsOf(bucket, expected *string) configuration {
	return configuration{bucket: bucket, expected: expected, operation: "PutBucketCors"}
}

// PutBucketCors sets which pages of other origins a browser may let read from the bucket.
func (s *Service) PutBucketCors(ctx context.Context, c *principal.Caller, in *sdk.PutBucketCorsInput) (*sdk.PutBucketCorsOutput, error) {
	if in.CORSConfiguration == nil || len(in.CORSConfiguration.CORSRules) == 0 {
		return nil, malformedXML.with()
	}
	if err := checkCORS(in.CORSConfiguration.CORSRules); err != nil {
		return nil, err
	}
	return &sdk.PutBucketCorsOutput{}, s.configure(ctx, c, corsOf(in.Bucket, in.ExpectedBucketOwner), in, nil)
}

func (s *Service) GetBucketCors(ctx context.Context, c *principal.Caller, in *sdk.GetBucketCorsInput) (*sdk.GetBucketCorsOutput, error) {
	found, _, err := s.configured(ctx, c, corsOf(in.Bucket, in.ExpectedBucketOwner), noCORS.with("BucketName", *in.Bucket))
	if err != nil {
		return nil, err
	}
	return &sdk.GetBucketCorsOutput{CORSRules: found.(*sdk.PutBucketCorsInput).CORSConfiguration.CORSRules}, nil //nolint:forcetypeassert // see configured
}

func (s *Service) DeleteBucketCors(ctx context.Context, c *principal.Caller, in *sdk.DeleteBucketCorsInput) (*sdk.DeleteBucketCorsOutput, error) {
	return &sdk.DeleteBucketCorsOutput{}, s.unconfigure(ctx, c, corsOf(in.Bucket, in.ExpectedBucketOwner), nil)
}

// checkCORS refuses rules that S3 refuses. Source: "Elements of a CORS configuration", Amazon S3 User Guide.
func checkCORS(rules []types.CORSRule) error {
	if len(rules) > maxCORSRules {
		return invalidRequest.says("The number of CORS rules should not exceed allowed limit of 100 rules.")
	}
	for _, rule := range rules {
		if len(rule.AllowedMethods) == 0 || len(rule.AllowedOrigins) == 0 {
			return malformedXML.with()
		}
		if rule.ID != nil && len([]rune(*rule.ID)) > maxCORSID {
			return invalidRequest.says("The ID of a CORS rule must not exceed 255 characters.")
		}
		for _, method := range rule.AllowedMethods {
			if !slices.Contains([]string{"GET", "PUT", "POST", "DELETE", "HEAD"}, method) {
				return invalidRequest.says("Found unsupported HTTP method in CORS config. Unsupported method is " + method)
			}
		}
		for _, origin := range rule.AllowedOrigins {
			if strings.Count(origin, "*") > 1 {
				return invalidRequest.says(`AllowedOrigin "` + origin + `" can not have more than one wildcard.`)
			}
		}
		for _, header := range rule.AllowedHeaders {
			if strings.Count(header, "*") > 1 {
				return invalidRequest.says(`AllowedHeader "` + header + `" can not have more than one wildcard.`)
			}
		}
		for _, header := range rule.ExposeHeaders {
			if strings.Contains(header, "*") {
				return invalidRequest.says(`ExposeHeader "` + header + `" contains wildcard. We currently do not support wildcard for ExposeHeader.`)
			}
		}
	}
	return nil
}

// CrossOrigin returns the headers that let a browser give a page of another origin the answer to a request. It returns an
// error if no rule of the bucket allows the request. It reads the rules as this node has them.
func (s *Service) CrossOrigin(q protocol.CrossOrigin) (http.Header, error) {
	rules, err := s.corsRules(fsm.BucketName(q.Bucket))
	if err != nil {
		return nil, err
	}
	h := http.Header{}
	if rules != nil { // a cache must not give this answer to another origin
		h["Vary"] = []string{"Origin, Access-Control-Request-Headers, Access-Control-Request-Method"}
	}
	for i := range rules {
		if allowed := allowedBy(&rules[i], q); allowed != "" {
			corsHeaders(h, &rules[i], q, allowed)
			return h, nil
		}
	}
	kind, why := "BUCKET", "CORSResponse: CORS is not enabled for this bucket."
	if q.Object {
		kind = "OBJECT"
	}
	if rules != nil {
		why = accessForbidden.message
	}
	return h, accessForbidden.says(why, "Method", q.Method, "ResourceType", kind)
}

// corsRules returns the rules of a bucket, or nil if it has none.
func (s *Service) corsRules(name fsm.BucketName) ([]types.CORSRule, error) {
	var found fsm.BucketConfig
	err := s.local(s.cfg.Control, func(v *fsm.View) error {
		if _, ok := fsm.Buckets.Get(v, name); !ok {
			return scope{bucket: name}.noSuchBucket()
		}
		found, _ = fsm.BucketConfigs.Get(v, fsm.NewBucketConfigKey(name, "PutBucketCors", ""))
		return nil
	})
	if err != nil || found.Text == "" {
		return nil, err
	}
	in, err := s.parsed.read("PutBucketCors", found.Text)
	if err != nil {
		return nil, err
	}
	return in.(*sdk.PutBucketCorsInput).CORSConfiguration.CORSRules, nil //nolint:forcetypeassert // see parsed
}

// allowedBy returns the origin of a rule that allows a request, or "".
func allowedBy(rule *types.CORSRule, q protocol.CrossOrigin) string {
	if !slices.Contains(rule.AllowedMethods, q.Method) {
		return ""
	}
	for _, header := range q.Headers {
		if !slices.ContainsFunc(rule.AllowedHeaders, func(allowed string) bool { return wildcard(strings.ToLower(allowed), header) }) {
			return ""
		}
	}
	for _, origin := range rule.AllowedOrigins {
		if wildcard(origin, q.Origin) {
			return origin
		}
	}
	return ""
}

// wildcard reports whether a text matches a pattern with at most one asterisk, which stands for any text.
func wildcard(pattern, text string) bool {
	before, after, ok := strings.Cut(pattern, "*")
	if !ok {
		return pattern == text
	}
	return len(text) >= len(before)+len(after) && strings.HasPrefix(text, before) && strings.HasSuffix(text, after)
}

// corsHeaders sets the headers for a request that a rule allows. Cookies and other credentials are allowed only where the
// rule does not admit every origin, as in S3.
func corsHeaders(h http.Header, rule *types.CORSRule, q protocol.CrossOrigin, allowed string) {
	set := func(name string, values ...string) {
		if len(values) > 0 {
			h["Access-Control-"+name] = []string{strings.Join(values, ", ")}
		}
	}
	if allowed == "*" {
		set("Allow-Origin", "*")
	} else {
		set("Allow-Origin", q.Origin)
		set("Allow-Credentials", "true")
	}
	set("Allow-Methods", rule.AllowedMethods...)
	set("Allow-Headers", q.Headers...)
	set("Expose-Headers", rule.ExposeHeaders...)
	if rule.MaxAgeSeconds != nil {
		set("Max-Age", strconv.Itoa(int(*rule.MaxAgeSeconds)))
	}
}
