package iam

import (
	"context"

	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/fsm"
)

// boundaryIn checks and returns the permissions boundary in a request, "" if there is none.
func boundaryIn(v *fsm.View, c *principal.Caller, arn *string) (string, error) {
	if arn == nil {
		return "", nil
	}
	name, err := param.ARN(arn, "permissionsBoundary")
	if err != nil {
		return "", err
	}
	return name, usable(v, c, name, "boundary")
}

// neededBoundary is boundaryIn for requests that must have a permissions boundary.
func neededBoundary(v *fsm.View, c *principal.Caller, arn *string) (string, error) {
	if arn == nil {
		return "", param.Broken("permissionsBoundary", "Member must not be null")
	}
	return boundaryIn(v, c, arn)
}

// PutUserPermissionsBoundary sets a user's permissions boundary. Errors: NoSuchEntity, PolicyNotAttachable, ValidationError.
func (s *Service) PutUserPermissionsBoundary(ctx context.Context, c *principal.Caller, in *awsiam.PutUserPermissionsBoundaryInput) (*awsiam.PutUserPermissionsBoundaryOutput, error) {
	return done[awsiam.PutUserPermissionsBoundaryOutput](s.changeUser(ctx, c, in.UserName, func(v *fsm.View, u *fsm.User) (err error) {
		u.Boundary, err = neededBoundary(v, c, in.PermissionsBoundary)
		return err
	}))
}

// DeleteUserPermissionsBoundary removes a user's permissions boundary.
func (s *Service) DeleteUserPermissionsBoundary(ctx context.Context, c *principal.Caller, in *awsiam.DeleteUserPermissionsBoundaryInput) (*awsiam.DeleteUserPermissionsBoundaryOutput, error) {
	return done[awsiam.DeleteUserPermissionsBoundaryOutput](s.changeUser(ctx, c, in.UserName, func(_ *fsm.View, u *fsm.User) error {
		u.Boundary = ""
		return nil
	}))
}

// PutRolePermissionsBoundary sets a role's permissions boundary. Errors: NoSuchEntity, PolicyNotAttachable, UnmodifiableEntity,
// ValidationError.
func (s *Service) PutRolePermissionsBoundary(ctx context.Context, c *principal.Caller, in *awsiam.PutRolePermissionsBoundaryInput) (*awsiam.PutRolePermissionsBoundaryOutput, error) {
	return done[awsiam.PutRolePermissionsBoundaryOutput](s.changeRole(ctx, c, in.RoleName, func(v *fsm.View, r *fsm.Role) (err error) {
		if err = own(*r); err == nil {
			r.Boundary, err = neededBoundary(v, c, in.PermissionsBoundary)
		}
		return err
	}))
}

// DeleteRolePermissionsBoundary removes a role's permissions boundary. Errors: NoSuchEntity, UnmodifiableEntity.
func (s *Service) DeleteRolePermissionsBoundary(ctx context.Context, c *principal.Caller, in *awsiam.DeleteRolePermissionsBoundaryInput) (*awsiam.DeleteRolePermissionsBoundaryOutput, error) {
	return done[awsiam.DeleteRolePermissionsBoundaryOutput](s.changeRole(ctx, c, in.RoleName, func(_ *fsm.View, r *fsm.Role) error {
		r.Boundary = ""
		return own(*r)
	}))
}
