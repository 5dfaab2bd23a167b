package iam

import (
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// ssoRoleSession lets a console session last a working day.
const ssoRoleSession = 8 * 3600

// SSOTrustStatement returns the statement by which a role trusts the cluster's single sign-on.
func SSOTrustStatement(account fsm.AccountID) string {
	return fmt.Sprintf(`{"Effect":"Allow","Principal":{"Federated":%q},"Action":"sts:AssumeRoleWithWebIdentity"}`,
		fsm.SSOPrincipal(account).ARN())
}

// CreateSSORole creates a role that trusts single sign-on, and attaches an AWS managed policy, given by name or ARN, in
// the same step.
func (s *Service) CreateSSORole(ctx context.Context, account fsm.AccountID, name, policy string) error {
	role, err := newRole(&awsiam.CreateRoleInput{
		RoleName: &name, MaxSessionDuration: aws.Int32(ssoRoleSession), Description: aws.String("Single sign-on"),
		AssumeRolePolicyDocument: aws.String(`{"Version":"2012-10-17","Statement":[` + SSOTrustStatement(account) + `]}`),
	})
	if err != nil {
		return err
	}
	id, err := s.newID(fsm.RoleEntity.Prefix(), entityIDLength)
	if err != nil {
		return err
	}
	role.Account, role.ID, role.Created = account, fsm.EntityID(id), s.cfg.Clock().Unix()
	const managed = "arn:aws:iam::aws:policy/"
	arn, owner := managed+strings.TrimPrefix(policy, managed), &principal.Caller{Account: string(account)}
	return s.decide(ctx, owner, name, func(v *fsm.View) (fsm.Command, error) {
		return &fsm.CreateRole{Role: role, Attach: arn}, usable(v, owner, arn, "attachable")
	})
}
