package iam

import (
	"context"
	"net/http"

	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/awsd/auth/idtoken"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// EnableOutboundWebIdentityFederation lets the account's principals request identity tokens from an issuer of the account. The
// issuer keeps its id if it is disabled and enabled again, but gets new keys. Errors: FeatureEnabled.
func (s *Service) EnableOutboundWebIdentityFederation(ctx context.Context, c *principal.Caller, _ *awsiam.EnableOutboundWebIdentityFederationInput) (*awsiam.EnableOutboundWebIdentityFederationOutput, error) {
	account := fsm.AccountID(c.Account)
	vacant := func(v *fsm.View) (fsm.TokenIssuer, error) {
		have, _ := fsm.TokenIssuerOf(v, account)
		if have.Enabled {
			return have, protocol.Errorf(http.StatusConflict, "FeatureEnabled", "The request failed because outbound identity federation is already enabled for your Amazon Web Services account.")
		}
		return have, nil
	}
	err := s.read(ctx, func(v *fsm.View) error { _, err := vacant(v); return err })
	if err != nil {
		return nil, err
	}
	id, err := s.newUUID()
	if err != nil {
		return nil, err
	}
	keys, err := idtoken.NewKeys(s.cfg.Rand, s.cfg.Sealer) // Go does not read Rand for keys, so the lock is not needed
	if err != nil {
		return nil, err
	}
	var url string
	err = s.decide(ctx, c, "token issuer", func(v *fsm.View) (fsm.Command, error) {
		issuer, err := vacant(v)
		if err != nil {
			return nil, err
		}
		if issuer.ID == "" {
			issuer.Account, issuer.ID = account, id
		}
		url = s.cfg.Issuer() + idtoken.IssuerPath + issuer.ID
		issuer.URL, issuer.Enabled = url, true
		issuer.Keys = append(idtoken.PublishedKeys(issuer, s.cfg.Clock()), keys...)
		return &fsm.PutTokenIssuer{Issuer: issuer}, nil
	})
	if err != nil {
		return nil, err
	}
	return &awsiam.EnableOutboundWebIdentityFederationOutput{IssuerIdentifier: &url}, nil
}

// DisableOutboundWebIdentityFederation deletes the issuer's private keys. Issued tokens stay valid, so the public keys stay
// published until the last one has expired. Errors: FeatureDisabled.
func (s *Service) DisableOutboundWebIdentityFederation(ctx context.Context, c *principal.Caller, _ *awsiam.DisableOutboundWebIdentityFederationInput) (*awsiam.DisableOutboundWebIdentityFederationOutput, error) {
	err := s.decide(ctx, c, "token issuer", func(v *fsm.View) (fsm.Command, error) {
		issuer, err := enabledIssuer(v, c)
		if err != nil {
			return nil, err
		}
		now := s.cfg.Clock()
		issuer.Enabled, issuer.Keys = false, idtoken.PublishedKeys(issuer, now)
		for i, key := range issuer.Keys {
			if key.Until == 0 {
				issuer.Keys[i].Secret, issuer.Keys[i].Until = nil, now.Add(idtoken.KeptFor).Unix()
			}
		}
		return &fsm.PutTokenIssuer{Issuer: issuer}, nil
	})
	if err != nil {
		return nil, err
	}
	return &awsiam.DisableOutboundWebIdentityFederationOutput{}, nil
}

// GetOutboundWebIdentityFederationInfo returns the account's issuer. Errors: FeatureDisabled.
func (s *Service) GetOutboundWebIdentityFederationInfo(ctx context.Context, c *principal.Caller, _ *awsiam.GetOutboundWebIdentityFederationInfoInput) (*awsiam.GetOutboundWebIdentityFederationInfoOutput, error) {
	var issuer fsm.TokenIssuer
	err := s.read(ctx, func(v *fsm.View) (err error) {
		issuer, err = enabledIssuer(v, c)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &awsiam.GetOutboundWebIdentityFederationInfoOutput{IssuerIdentifier: &issuer.URL, JwtVendingEnabled: issuer.Enabled}, nil
}

func enabledIssuer(v *fsm.View, c *principal.Caller) (fsm.TokenIssuer, error) {
	issuer, _ := fsm.TokenIssuerOf(v, fsm.AccountID(c.Account))
	if !issuer.Enabled {
		return issuer, protocol.Errorf(http.StatusNotFound, "FeatureDisabled", "The request failed because outbound identity federation is already disabled for your Amazon Web Services account.")
	}
	return issuer, nil
}
