package s3

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/auth/principal"
)

// This file keeps configurations of which a bucket may have many, by their ids: analytics, metrics and intelligent tiering.
// Hive returns them as they were told and does nothing else with them, because what they ask for are reports
// to other services of AWS and storage classes that Hive does not have.

// byID identifies the configuration with an id, or all of one kind if id is nil.
func byID(bucket, expected *string, kind string, id *string) configuration {
	return configuration{bucket: bucket, expected: expected, operation: "PutBucket" + kind + "Configuration", id: id}
}

// keep stores a configuration. inner is the id in the document, which must be that of the request.
func (s *Service) keep(ctx context.Context, c *principal.Caller, q configuration, inner *string, in any) error {
	if aws.ToString(q.id) == "" || aws.ToString(inner) != *q.id {
		return invalidArgument.says("The ID in the configuration must match the ID in the request.", "ArgumentName", "id", "ArgumentValue", aws.ToString(q.id))
	}
	return s.configure(ctx, c, q, in, nil)
}

func (s *Service) PutBucketAnalyticsConfiguration(ctx context.Context, c *principal.Caller, in *sdk.PutBucketAnalyticsConfigurationInput) (*sdk.PutBucketAnalyticsConfigurationOutput, error) {
	if in.AnalyticsConfiguration == nil {
		return nil, malformedXML.with()
	}
	return &sdk.PutBucketAnalyticsConfigurationOutput{}, s.keep(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "Analytics", in.Id), in.AnalyticsConfiguration.Id, in)
}

func (s *Service) GetBucketAnalyticsConfiguration(ctx context.Context, c *principal.Caller, in *sdk.GetBucketAnalyticsConfigurationInput) (*sdk.GetBucketAnalyticsConfigurationOutput, error) {
	found, _, err := s.configured(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "Analytics", in.Id), noConfiguration.with())
	if err != nil {
		return nil, err
	}
	return &sdk.GetBucketAnalyticsConfigurationOutput{AnalyticsConfiguration: found.(*sdk.PutBucketAnalyticsConfigurationInput).AnalyticsConfiguration}, nil //nolint:forcetypeassert // see configured
}

func (s *Service) DeleteBucketAnalyticsConfiguration(ctx context.Context, c *principal.Caller, in *sdk.DeleteBucketAnalyticsConfigurationInput) (*sdk.DeleteBucketAnalyticsConfigurationOutput, error) {
	return &sdk.DeleteBucketAnalyticsConfigurationOutput{}, s.unconfigure(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "Analytics", in.Id), nil)
}

func (s *Service) ListBucketAnalyticsConfigurations(ctx context.Context, c *principal.Caller, in *sdk.ListBucketAnalyticsConfigurationsInput) (*sdk.ListBucketAnalyticsConfigurationsOutput, error) {
	all, next, err := s.listConfigured(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "Analytics", nil), in.ContinuationToken)
	out := &sdk.ListBucketAnalyticsConfigurationsOutput{ContinuationToken: in.ContinuationToken, NextContinuationToken: next, IsTruncated: aws.Bool(next != nil)}
	for _, one := range all {
		out.AnalyticsConfigurationList = append(out.AnalyticsConfigurationList, *one.(*sdk.PutBucketAnalyticsConfigurationInput).AnalyticsConfiguration) //nolint:forcetypeassert // see configured
	}
	return out, err
}

func (s *Service) PutBucketMetricsConfiguration(ctx context.Context, c *principal.Caller, in *sdk.PutBucketMetricsConfigurationInput) (*sdk.PutBucketMetricsConfigurationOutput, error) {
	if in.MetricsConfiguration == nil {
		return nil, malformedXML.with()
	}
	return &sdk.PutBucketMetricsConfigurationOutput{}, s.keep(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "Metrics", in.Id), in.MetricsConfiguration.Id, in)
}

func (s *Service) GetBucketMetricsConfiguration(ctx context.Context, c *principal.Caller, in *sdk.GetBucketMetricsConfigurationInput) (*sdk.GetBucketMetricsConfigurationOutput, error) {
	found, _, err := s.configured(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "Metrics", in.Id), noConfiguration.with())
	if err != nil {
		return nil, err
	}
	return &sdk.GetBucketMetricsConfigurationOutput{MetricsConfiguration: found.(*sdk.PutBucketMetricsConfigurationInput).MetricsConfiguration}, nil //nolint:forcetypeassert // see configured
}

func (s *Service) DeleteBucketMetricsConfiguration(ctx context.Context, c *principal.Caller, in *sdk.DeleteBucketMetricsConfigurationInput) (*sdk.DeleteBucketMetricsConfigurationOutput, error) {
	return &sdk.DeleteBucketMetricsConfigurationOutput{}, s.unconfigure(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "Metrics", in.Id), nil)
}

func (s *Service) ListBucketMetricsConfigurations(ctx context.Context, c *principal.Caller, in *sdk.ListBucketMetricsConfigurationsInput) (*sdk.ListBucketMetricsConfigurationsOutput, error) {
	all, next, err := s.listConfigured(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "Metrics", nil), in.ContinuationToken)
	out := &sdk.ListBucketMetricsConfigurationsOutput{ContinuationToken: in.ContinuationToken, NextContinuationToken: next, IsTruncated: aws.Bool(next != nil)}
	for _, one := range all {
		out.MetricsConfigurationList = append(out.MetricsConfigurationList, *one.(*sdk.PutBucketMetricsConfigurationInput).MetricsConfiguration) //nolint:forcetypeassert // see configured
	}
	return out, err
}

func (s *Service) PutBucketIntelligentTieringConfiguration(ctx context.Context, c *principal.Caller, in *sdk.PutBucketIntelligentTieringConfigurationInput) (*sdk.PutBucketIntelligentTieringConfigurationOutput, error) {
	if in.IntelligentTieringConfiguration == nil {
		return nil, malformedXML.with()
	}
	return &sdk.PutBucketIntelligentTieringConfigurationOutput{}, s.keep(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "IntelligentTiering", in.Id), in.IntelligentTieringConfiguration.Id, in)
}

func (s *Service) GetBucketIntelligentTieringConfiguration(ctx context.Context, c *principal.Caller, in *sdk.GetBucketIntelligentTieringConfigurationInput) (*sdk.GetBucketIntelligentTieringConfigurationOutput, error) {
	found, _, err := s.configured(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "IntelligentTiering", in.Id), noConfiguration.with())
	if err != nil {
		return nil, err
	}
	return &sdk.GetBucketIntelligentTieringConfigurationOutput{IntelligentTieringConfiguration: found.(*sdk.PutBucketIntelligentTieringConfigurationInput).IntelligentTieringConfiguration}, nil //nolint:forcetypeassert // see configured
}

func (s *Service) DeleteBucketIntelligentTieringConfiguration(ctx context.Context, c *principal.Caller, in *sdk.DeleteBucketIntelligentTieringConfigurationInput) (*sdk.DeleteBucketIntelligentTieringConfigurationOutput, error) {
	return &sdk.DeleteBucketIntelligentTieringConfigurationOutput{}, s.unconfigure(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "IntelligentTiering", in.Id), nil)
}

func (s *Service) ListBucketIntelligentTieringConfigurations(ctx context.Context, c *principal.Caller, in *sdk.ListBucketIntelligentTieringConfigurationsInput) (*sdk.ListBucketIntelligentTieringConfigurationsOutput, error) {
	all, next, err := s.listConfigured(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "IntelligentTiering", nil), in.ContinuationToken)
	out := &sdk.ListBucketIntelligentTieringConfigurationsOutput{ContinuationToken: in.ContinuationToken, NextContinuationToken: next, IsTruncated: aws.Bool(next != nil)}
	for _, one := range all {
		out.IntelligentTieringConfigurationList = append(out.IntelligentTieringConfigurationList, *one.(*sdk.PutBucketIntelligentTieringConfigurationInput).IntelligentTieringConfiguration) //nolint:forcetypeassert // see configured
	}
	return out, err
}
