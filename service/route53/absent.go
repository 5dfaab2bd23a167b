package route53

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/route53/types"

	"hive/awsd/auth/principal"
)

// Hive has no DNSSEC, health checks or delegation sets. Programs ask about them even for zones that use none.

// GetDNSSEC reports that a zone is not signed. Terraform asks before it destroys a zone with its records.
func (s *Service) GetDNSSEC(ctx context.Context, c *principal.Caller, in *sdk.GetDNSSECInput) (*sdk.GetDNSSECOutput, error) {
	if _, err := s.one(ctx, c, in.HostedZoneId); err != nil {
		return nil, err
	}
	status := &types.DNSSECStatus{ServeSignature: aws.String("NOT_SIGNING")}
	return &sdk.GetDNSSECOutput{Status: status, KeySigningKeys: []types.KeySigningKey{}}, nil
}

// ListHealthChecks returns an empty list. octoDNS looks for unused health checks whenever it changes a record.
func (s *Service) ListHealthChecks(
	_ context.Context, _ *principal.Caller, in *sdk.ListHealthChecksInput,
) (*sdk.ListHealthChecksOutput, error) {
	size, err := pageSize(in.MaxItems)
	if err != nil {
		return nil, err
	}
	return &sdk.ListHealthChecksOutput{HealthChecks: []types.HealthCheck{}, MaxItems: aws.Int32(int32(size))}, nil
}

func noDelegationSet() error {
	return bad("NoSuchDelegationSet", "Reusable delegation sets are not supported. Omit DelegationSetId.")
}
