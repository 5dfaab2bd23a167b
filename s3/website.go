package s3

import (
	"context"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

const maxSiteRules = 50

func websiteOf(bucket, expected *string) configuration {
	return configuration{bucket: bucket, expected: expected, operation: "PutBucketWebsite"}
}

// PutBucketWebsite makes a website of the bucket. Its documents still need a policy that lets everybody read them.
func (s *Service) PutBucketWebsite(ctx context.Context, c *principal.Caller, in *sdk.PutBucketWebsiteInput) (*sdk.PutBucketWebsiteOutput, error) {
	if in.WebsiteConfiguration == nil {
		return nil, malformedXML.with()
	}
	if err := checkWebsite(in.WebsiteConfiguration); err != nil {
		return nil, err
	}
	return &sdk.PutBucketWebsiteOutput{}, s.configure(ctx, c, websiteOf(in.Bucket, in.ExpectedBucketOwner), in, nil)
}

func (s *Service) GetBucketWebsite(ctx context.Context, c *principal.Caller, in *sdk.GetBucketWebsiteInput) (*sdk.GetBucketWebsiteOutput, error) {
	found, _, err := s.configured(ctx, c, websiteOf(in.Bucket, in.ExpectedBucketOwner), noWebsite.with("BucketName", *in.Bucket))
	if err != nil {
		return nil, err
	}
	w := found.(*sdk.PutBucketWebsiteInput).WebsiteConfiguration //nolint:forcetypeassert // see configured
	return &sdk.GetBucketWebsiteOutput{
		IndexDocument: w.IndexDocument, ErrorDocument: w.ErrorDocument, RedirectAllRequestsTo: w.RedirectAllRequestsTo, RoutingRules: w.RoutingRules,
	}, nil
}

func (s *Service) DeleteBucketWebsite(ctx context.Context, c *principal.Caller, in *sdk.DeleteBucketWebsiteInput) (*sdk.DeleteBucketWebsiteOutput, error) {
	return &sdk.DeleteBucketWebsiteOutput{}, s.unconfigure(ctx, c, websiteOf(in.Bucket, in.ExpectedBucketOwner), nil)
}

// checkWebsite refuses configurations that S3 refuses. Source: "PutBucketWebsite", Amazon S3 API Reference.
func checkWebsite(w *types.WebsiteConfiguration) error {
	if all := w.RedirectAllRequestsTo; all != nil {
		if w.IndexDocument != nil || w.ErrorDocument != nil || len(w.RoutingRules) > 0 {
			return invalidRequest.says("RedirectAllRequestsTo cannot be provided in conjunction with other Routing Rules.")
		}
		if aws.ToString(all.HostName) == "" {
			return malformedXML.with()
		}
		return checkProtocol(all.Protocol)
	}
	if w.IndexDocument == nil || aws.ToString(w.IndexDocument.Suffix) == "" {
		return invalidArgument.says("A value for IndexDocument Suffix must be provided if RedirectAllRequestsTo is empty", "ArgumentName", "IndexDocument")
	}
	if suffix := *w.IndexDocument.Suffix; strings.Contains(suffix, "/") {
		return invalidArgument.says("The IndexDocument Suffix is not well formed", "ArgumentName", "IndexDocument", "ArgumentValue", suffix)
	}
	if w.ErrorDocument != nil && aws.ToString(w.ErrorDocument.Key) == "" {
		return invalidArgument.says("The ErrorDocument Key is not well formed", "ArgumentName", "ErrorDocument")
	}
	if n := len(w.RoutingRules); n > maxSiteRules {
		return invalidRequest.says(strconv.Itoa(n) + " routing rules provided, the number of routing rules in a website configuration is limited to 50.")
	}
	for i := range w.RoutingRules {
		if err := checkSiteRule(&w.RoutingRules[i]); err != nil {
			return err
		}
	}
	return nil
}

func checkSiteRule(rule *types.RoutingRule) error {
	if when := rule.Condition; when != nil {
		if when.HttpErrorCodeReturnedEquals == nil && when.KeyPrefixEquals == nil {
			return invalidRequest.says("Condition cannot be empty. To redirect all requests without a condition, the condition element shouldn't be present.")
		}
		if returned := when.HttpErrorCodeReturnedEquals; returned != nil && !statusBetween(*returned, 400, 599) {
			return invalidRequest.says("The provided HTTP error code (" + *returned + ") is not valid. Valid codes are 4XX or 5XX.")
		}
	}
	to := rule.Redirect
	switch {
	case to == nil:
		return malformedXML.with()
	case to.ReplaceKeyWith != nil && to.ReplaceKeyPrefixWith != nil:
		return invalidRequest.says("You can only define ReplaceKeyPrefix or ReplaceKey but not both.")
	case to.HttpRedirectCode != nil && !statusBetween(*to.HttpRedirectCode, 301, 399):
		return invalidRequest.says("The provided HTTP redirect code (" + *to.HttpRedirectCode + ") is not valid. Valid codes are 3XX except 300.")
	}
	return checkProtocol(to.Protocol)
}

func checkProtocol(p types.Protocol) error {
	if p != "" && p != types.ProtocolHttp && p != types.ProtocolHttps {
		return invalidRequest.says("Invalid protocol, protocol can be http or https. If not defined the protocol will be selected automatically.")
	}
	return nil
}

func statusBetween(text string, lowest, highest int) bool {
	n, err := strconv.Atoi(text)
	return err == nil && n >= lowest && n <= highest
}

// Website returns how the website of a bucket answers, as this node has it.
func (s *Service) Website(bucket string) (*protocol.Website, error) {
	name := fsm.BucketName(bucket)
	var found fsm.BucketConfig
	err := s.local(s.cfg.Control, func(v *fsm.View) error {
		if _, ok := fsm.Buckets.Get(v, name); !ok {
			return scope{bucket: name}.noSuchBucket()
		}
		var ok bool
		if found, ok = fsm.BucketConfigs.Get(v, fsm.NewBucketConfigKey(name, "PutBucketWebsite", "")); !ok {
			return noWebsite.with("BucketName", bucket)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	in, err := s.parsed.read("PutBucketWebsite", found.Text)
	if err != nil {
		return nil, err
	}
	return siteOf(in.(*sdk.PutBucketWebsiteInput).WebsiteConfiguration), nil //nolint:forcetypeassert // see parsed
}

// siteOf translates a configuration that checkWebsite has accepted.
func siteOf(w *types.WebsiteConfiguration) *protocol.Website {
	out := &protocol.Website{}
	if all := w.RedirectAllRequestsTo; all != nil {
		out.All = &protocol.SiteRedirect{Host: aws.ToString(all.HostName), Scheme: string(all.Protocol)}
		return out
	}
	out.Index = *w.IndexDocument.Suffix
	if w.ErrorDocument != nil {
		out.Error = *w.ErrorDocument.Key
	}
	for _, rule := range w.RoutingRules {
		to := rule.Redirect
		r := protocol.SiteRule{To: protocol.SiteRedirect{
			Scheme: string(to.Protocol), Host: aws.ToString(to.HostName), Key: to.ReplaceKeyWith, Prefix: to.ReplaceKeyPrefixWith,
			Status: numberOf(to.HttpRedirectCode),
		}}
		if when := rule.Condition; when != nil {
			r.Prefix, r.Status = aws.ToString(when.KeyPrefixEquals), numberOf(when.HttpErrorCodeReturnedEquals)
		}
		out.Rules = append(out.Rules, r)
	}
	return out
}

// numberOf returns a status that was checked before, or 0.
func numberOf(status *string) int {
	n, _ := strconv.Atoi(aws.ToString(status))
	return n
}
