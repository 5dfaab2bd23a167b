package sts

import (
	"context"
	"time"

	"hive/awsd/auth/access"
	"hive/awsd/auth/principal"
)

// serviceLife is how long a service of the cluster acts as a role before it has to ask again.
const serviceLife = time.Hour

// AsService returns a session of a role for a service of AWS that Hive itself stands for, such as
// batchoperations.s3.amazonaws.com. The role's trust policy must admit the service. There are no credentials, because the session
// never leaves the node. Errors: AccessDenied.
func (s *Service) AsService(ctx context.Context, by principal.Service, arn, name string) (*principal.Caller, error) {
	arn, err := roleARN(&arn)
	if err != nil {
		return nil, err
	}
	ask := &assumption{
		action: access.ActionAssumeRole, arn: arn, service: by.Name, keys: by.Keys(),
		seconds: int32(serviceLife / time.Second), session: principal.Session{Name: name},
	}
	role, err := s.assume(ctx, &principal.Caller{Anonymous: true, ARN: by.Name, Secure: true, Region: s.cfg.Region}, ask)
	if err != nil {
		return nil, err
	}
	ask.session.Issued = s.cfg.Clock().UTC().Truncate(time.Second)
	ask.session.Expires = ask.session.Issued.Add(serviceLife)
	return &principal.Caller{
		Account: string(role.Account), ARN: principal.RoleSessionARN(string(role.Account), role.Name, name), UserID: string(role.ID) + ":" + name,
		UserAgent: by.Name, Region: s.cfg.Region, Secure: true, Session: &ask.session,
	}, nil
}
