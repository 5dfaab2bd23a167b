package iam

import (
	"testing"

	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"
)

func TestASimulationRefusesPoliciesThatItWouldIgnore(t *testing.T) {
	var s Service
	_, err := s.SimulateCustomPolicy(t.Context(), nil, &awsiam.SimulateCustomPolicyInput{
		OrderedOrganizationPolicyInputList: make([]types.OrderedOrganizationPolicyType, 1),
	})
	wantCode(t, err, 400, "InvalidInput")
	_, err = s.SimulatePrincipalPolicy(t.Context(), nil, &awsiam.SimulatePrincipalPolicyInput{
		PolicyExclusionList: make([]types.PolicyIdentifier, 1),
	})
	wantCode(t, err, 400, "InvalidInput")
}
