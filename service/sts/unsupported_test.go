package sts

import (
	"strings"
	"testing"

	awssts "github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"
)

func TestAProvidedContextIsRefusedRatherThanIgnored(t *testing.T) {
	_, err := newAssumption(&awssts.AssumeRoleInput{ProvidedContexts: make([]types.ProvidedContext, 1)})
	if err == nil || !strings.Contains(err.Error(), "ValidationError: The parameter ProvidedContexts") {
		t.Error(err)
	}
}
