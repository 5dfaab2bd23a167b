package sts

import (
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"hive/awsd/auth/principal"
)

// Delegate returns credentials with the part of an account's permissions that a policy allows. It is for the accounts of
// Hive's own services, which have no users.
func (s *Service) Delegate(account, name, policy string, life time.Duration) (*types.Credentials, error) {
	out, err := s.issue(account, &principal.Session{
		Kind: principal.FederatedSession, Name: name, IssuerARN: principal.RootARN(account),
		Policies: []string{policy}, Restricted: true,
	}, int32(life.Seconds()), nil)
	if err != nil {
		return nil, err
	}
	return out.credentials, nil
}
