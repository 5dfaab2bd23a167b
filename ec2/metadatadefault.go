package ec2

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

const (
	noPreference = "no-preference" // takes an account's default back
	noHops       = -1              // does so for the hop limit
	enabled      = "enabled"
)

// ModifyInstanceMetadataDefaults sets the metadata options of instances that are launched from now on and ask for nothing else.
func (s *Service) ModifyInstanceMetadataDefaults(
	ctx context.Context, c *principal.Caller, in *sdk.ModifyInstanceMetadataDefaultsInput,
) (*sdk.ModifyInstanceMetadataDefaultsOutput, error) {
	if n := aws.ToInt32(in.HttpPutResponseHopLimit); in.HttpPutResponseHopLimit != nil && n != noHops && (n < 1 || n > maxHops) {
		return nil, errHops(n)
	}
	set := func(to *string, asked string) {
		switch asked {
		case "":
		case noPreference:
			*to = ""
		default:
			*to = asked
		}
	}
	err := s.setAccount(ctx, c, in.DryRun, func(x *fsm.EC2Settings) {
		set(&x.MetadataTokens, string(in.HttpTokens))
		set(&x.MetadataEndpoint, string(in.HttpEndpoint))
		set(&x.MetadataTags, string(in.InstanceMetadataTags))
		if in.HttpTokensEnforced != "" {
			x.TokensEnforced = in.HttpTokensEnforced == enabled
		}
		if in.HttpPutResponseHopLimit != nil {
			x.MetadataHops = max(0, *in.HttpPutResponseHopLimit)
		}
	})
	if err != nil {
		return nil, err
	}
	return &sdk.ModifyInstanceMetadataDefaultsOutput{Return: aws.Bool(true)}, nil
}

// GetInstanceMetadataDefaults tells the account's defaults. Those that it has not set are left out.
func (s *Service) GetInstanceMetadataDefaults(
	ctx context.Context, c *principal.Caller, in *sdk.GetInstanceMetadataDefaultsInput,
) (*sdk.GetInstanceMetadataDefaultsOutput, error) {
	x, err := s.accountSettings(ctx, c, in.DryRun)
	if err != nil {
		return nil, err
	}
	out := &types.InstanceMetadataDefaultsResponse{
		HttpTokens: types.HttpTokensState(x.MetadataTokens), HttpEndpoint: types.InstanceMetadataEndpointState(x.MetadataEndpoint),
		InstanceMetadataTags: types.InstanceMetadataTagsState(x.MetadataTags), ManagedBy: types.ManagedByAccount,
	}
	if x.MetadataHops > 0 {
		out.HttpPutResponseHopLimit = &x.MetadataHops
	}
	if x.TokensEnforced {
		out.HttpTokensEnforced = enabled
	}
	return &sdk.GetInstanceMetadataDefaultsOutput{AccountLevel: out}, nil
}

// metadataOptions returns the options of a new instance: the image's, changed first by the account's defaults and then by the request.
func metadataOptions(image fsm.Image, account fsm.EC2Settings, in *types.InstanceMetadataOptionsRequest) (fsm.MetadataOptions, error) {
	o := fsm.MetadataOptions{HopLimit: 1}
	if image.TokensOnly {
		o = fsm.MetadataOptions{TokensRequired: true, HopLimit: 2}
	}
	defaults := &types.InstanceMetadataOptionsRequest{
		HttpTokens: types.HttpTokensState(account.MetadataTokens), HttpEndpoint: types.InstanceMetadataEndpointState(account.MetadataEndpoint),
		InstanceMetadataTags: types.InstanceMetadataTagsState(account.MetadataTags),
	}
	if account.MetadataHops > 0 {
		defaults.HttpPutResponseHopLimit = &account.MetadataHops
	}
	o = changedMetadata(changedMetadata(o, defaults), in)
	return o, errTokens(account, o)
}

// errTokens refuses options without IMDSv2 in an account that demands it.
func errTokens(account fsm.EC2Settings, o fsm.MetadataOptions) error {
	if account.TokensEnforced && !o.TokensRequired {
		return base.Bad(base.CodeUnsupported, "This account enforces IMDSv2. Set HttpTokens to required.")
	}
	return nil
}

func errHops(n int32) error {
	return base.Invalid("Value (%d) for parameter HttpPutResponseHopLimit is invalid. It must be between 1 and %d.", n, maxHops)
}
