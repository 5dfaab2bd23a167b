package sns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/sns"

	"hive/awsd/auth/access"
	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service"
	"hive/service/sns/snsfsm"
)

// defaultPolicy admits the services that act for the account's resources. Users and roles need policies of their own.
func (s *Service) defaultPolicy(x *snsfsm.Topic) string {
	return fmt.Sprintf(`{"Version":"2008-10-17","Id":"__default_policy_ID","Statement":[{"Sid":"__default_statement_ID",`+
		`"Effect":"Allow","Principal":{"AWS":"*"},"Action":["SNS:GetTopicAttributes","SNS:SetTopicAttributes",`+
		`"SNS:AddPermission","SNS:RemovePermission","SNS:DeleteTopic","SNS:Subscribe","SNS:ListSubscriptionsByTopic",`+
		`"SNS:Publish"],"Resource":%q,"Condition":{"StringEquals":{"AWS:SourceOwner":%q}}}]}`, s.arn(x), x.Account)
}

// maxPolicy is AWS's limit in bytes.
const maxPolicy = 30 << 10

func setPolicy(v *fsm.View, x *snsfsm.Topic, text string) (err error) {
	if len(text) > maxPolicy {
		return invalid("Policy", "It can have at most 30 KiB.")
	}
	_, x.Trusted, err = access.ReadResourcePolicy(v, text)
	if syntax, ok := errors.AsType[*policy.MalformedError](err); ok {
		return invalid("Policy", strings.TrimSpace(syntax.Message+" "+syntax.Detail))
	}
	x.Policy = text
	return err
}

// AddPermission adds a statement to a topic's policy.
func (s *Service) AddPermission(
	ctx context.Context, c *principal.Caller, in *sdk.AddPermissionInput,
) (*sdk.AddPermissionOutput, error) {
	p := service.Permission{Label: *in.Label, Resource: *in.TopicArn, Service: "SNS", Accounts: in.AWSAccountId, Actions: in.ActionName}
	if p.Label == "" {
		return nil, invalid("Label", "")
	}
	return &sdk.AddPermissionOutput{}, s.update(ctx, c, *in.TopicArn, func(v *fsm.View, x *snsfsm.Topic) error {
		text, err := p.AddTo(x.PolicyNow(v))
		if errors.Is(err, service.ErrLabelExists) {
			return invalid("Statement already exists", "")
		} else if err != nil {
			return err
		}
		return setPolicy(v, x, text)
	})
}

// RemovePermission removes a statement from a topic's policy. A topic always has a policy, so the last one stays.
func (s *Service) RemovePermission(
	ctx context.Context, c *principal.Caller, in *sdk.RemovePermissionInput,
) (*sdk.RemovePermissionOutput, error) {
	return &sdk.RemovePermissionOutput{}, s.update(ctx, c, *in.TopicArn, func(v *fsm.View, x *snsfsm.Topic) error {
		text, err := service.RemovePermission(x.PolicyNow(v), *in.Label)
		switch {
		case errors.Is(err, service.ErrNoLabel):
			return nil
		case err == nil && text == "":
			return invalid("Label", "The last statement of a policy cannot be removed.")
		}
		return cmp.Or(err, setPolicy(v, x, text))
	})
}
