package autoscaling

import (
	"cmp"
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// Launcher is the identity with which a group launches and starts instances.
type Launcher struct {
	Account fsm.AccountID
	Role    string // ARN of the service-linked role; "": the account itself
	Group   string // ARN of the group
}

func (s *Service) launcher(w *work) Launcher {
	by := Launcher{Account: w.group.Account, Group: w.group.ARN(s.cfg.Region)}
	if w.group.AsRole {
		by.Role = cmp.Or(aws.ToString(w.def.ServiceLinkedRoleARN), defaultRoleARN(by.Account))
	}
	return by
}

func defaultRoleARN(owner fsm.AccountID) string {
	return principal.LinkedRoleARN(string(owner), principal.ScalingService)
}

// checkRole refuses a role that is not one of the account's service-linked roles for Auto Scaling. The default one need not exist yet.
func checkRole(v *fsm.View, owner fsm.AccountID, arn *string) error {
	if arn == nil || *arn == defaultRoleARN(owner) {
		return nil
	}
	if role, ok := fsm.RoleByARN(v, owner, *arn); !ok || role.ServiceLinked != principal.ScalingService {
		return invalid("The service-linked role ARN %s is not valid.", *arn)
	}
	return nil
}

// linkRole creates the account's default service-linked role if it is missing. Policies of keys and other resources name that role.
func (s *Service) linkRole(ctx context.Context, owner fsm.AccountID) error {
	err := s.cfg.LinkRole(ctx, owner, principal.ScalingService)
	if codeOf(err) == "LimitExceeded" {
		return bad("LimitExceeded", "The role %s cannot be created because the account has reached its role quota. Delete another role.", defaultRoleARN(owner))
	}
	return err
}
