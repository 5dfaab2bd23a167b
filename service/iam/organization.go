package iam

import (
	"context"
	"net/http"

	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
)

// errNoOrganization is the answer to all operations on organizations, since no account of a cluster is in one.
func errNoOrganization() error {
	return protocol.Errorf(http.StatusBadRequest, "OrganizationNotFoundException", "The request was rejected because no organization is associated with your account.")
}

// ListOrganizationsFeatures returns OrganizationNotFoundException.
func (s *Service) ListOrganizationsFeatures(context.Context, *principal.Caller, *awsiam.ListOrganizationsFeaturesInput) (*awsiam.ListOrganizationsFeaturesOutput, error) {
	return nil, errNoOrganization()
}

// EnableOrganizationsRootCredentialsManagement returns OrganizationNotFoundException.
func (s *Service) EnableOrganizationsRootCredentialsManagement(context.Context, *principal.Caller, *awsiam.EnableOrganizationsRootCredentialsManagementInput) (*awsiam.EnableOrganizationsRootCredentialsManagementOutput, error) {
	return nil, errNoOrganization()
}

// DisableOrganizationsRootCredentialsManagement returns OrganizationNotFoundException.
func (s *Service) DisableOrganizationsRootCredentialsManagement(context.Context, *principal.Caller, *awsiam.DisableOrganizationsRootCredentialsManagementInput) (*awsiam.DisableOrganizationsRootCredentialsManagementOutput, error) {
	return nil, errNoOrganization()
}

// EnableOrganizationsRootSessions returns OrganizationNotFoundException.
func (s *Service) EnableOrganizationsRootSessions(context.Context, *principal.Caller, *awsiam.EnableOrganizationsRootSessionsInput) (*awsiam.EnableOrganizationsRootSessionsOutput, error) {
	return nil, errNoOrganization()
}

// DisableOrganizationsRootSessions returns OrganizationNotFoundException.
func (s *Service) DisableOrganizationsRootSessions(context.Context, *principal.Caller, *awsiam.DisableOrganizationsRootSessionsInput) (*awsiam.DisableOrganizationsRootSessionsOutput, error) {
	return nil, errNoOrganization()
}
