package autoscaling

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/fsm"
	"hive/iam/principal"
)

// Roles has the operation of IAM that creates service-linked roles.
type Roles interface {
	CreateServiceLinkedRole(context.Context, *principal.Caller, *iam.CreateServiceLinkedRoleInput) (*iam.CreateServiceLinkedRoleOutput, error)
}

const (
	serviceName = "autoscaling.amazonaws.com"
	defaultRole = "AWSServiceRoleForAutoScaling"
)

func defaultRoleARN(owner fsm.AccountID) string {
	return "arn:aws:iam::" + string(owner) + ":role/aws-service-role/" + serviceName + "/" + defaultRole
}

// checkRole refuses a role that is not one of the account's service-linked roles for Auto Scaling. The default one need not exist yet.
func checkRole(v *fsm.View, owner fsm.AccountID, arn *string) error {
	if arn == nil || *arn == defaultRoleARN(owner) {
		return nil
	}
	if role, ok := fsm.RoleByARN(v, owner, *arn); !ok || role.ServiceLinked != serviceName {
		return invalid("The service-linked role ARN %s is not valid.", *arn)
	}
	return nil
}

// linkRole creates the account's default service-linked role if it is missing. Policies of keys and other resources name that role.
func (s *Service) linkRole(ctx context.Context, owner fsm.AccountID) error {
	exists := false
	find := func(v *fsm.View) error {
		_, exists = fsm.RoleByName(v, owner, defaultRole)
		return nil
	}
	if err := s.steps.Read(ctx, find); err != nil || exists {
		return err
	}
	_, refused := s.cfg.Roles.CreateServiceLinkedRole(ctx, s.root(owner), &iam.CreateServiceLinkedRoleInput{
		AWSServiceName: aws.String(serviceName), Description: aws.String("The default service-linked role of Auto Scaling groups."),
	})
	if refused == nil {
		return nil
	}
	if err := s.steps.Read(ctx, find); err != nil || exists { // another request may have been faster
		return err
	}
	if codeOf(refused) == "LimitExceeded" {
		return bad("LimitExceeded", "The account has no room for the role %s: delete another role.", defaultRole)
	}
	return fmt.Errorf("create the role %s: %w", defaultRole, refused)
}
