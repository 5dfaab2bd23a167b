package iam

import (
	"context"

	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/fsm"
)

// SetSecurityTokenServicePreferences stores which version of session tokens the account wants from the global endpoint. Only
// GetAccountSummary reads it, because a cluster is a single region.
func (s *Service) SetSecurityTokenServicePreferences(ctx context.Context, c *principal.Caller, in *awsiam.SetSecurityTokenServicePreferencesInput) (*awsiam.SetSecurityTokenServicePreferencesOutput, error) {
	version := map[types.GlobalEndpointTokenVersion]int32{types.GlobalEndpointTokenVersionV1Token: 1, types.GlobalEndpointTokenVersionV2Token: 2}[in.GlobalEndpointTokenVersion]
	if version == 0 {
		return nil, param.Broken("globalEndpointTokenVersion", "Member must satisfy enum value set")
	}
	if err := s.propose(ctx, c, &fsm.SetTokenVersion{Account: fsm.AccountID(c.Account), Version: version}, ""); err != nil {
		return nil, err
	}
	return &awsiam.SetSecurityTokenServicePreferencesOutput{}, nil
}

// tokenVersion returns the stored version. The default is 2, since tokens are valid in every region.
func tokenVersion(v *fsm.View, account fsm.AccountID) int32 {
	if version := fsm.SettingsOf(v, account).TokenVersion; version != 0 {
		return version
	}
	return 2
}
