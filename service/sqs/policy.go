package sqs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"

	"hive/awsd/auth/access"
	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service"
	"hive/service/sqs/sqsfsm"
)

// maxPolicy is AWS's limit in bytes, without white space.
const maxPolicy = 20 << 10

// setPolicy gives a queue a policy, or removes it if text is "".
func setPolicy(v *fsm.View, x *sqsfsm.Queue, text string) error {
	if text == "" {
		x.Policy, x.Trusted = "", nil
		return nil
	}
	var compact bytes.Buffer
	if json.Compact(&compact, []byte(text)) == nil {
		text = compact.String()
	}
	if len(text) > maxPolicy {
		return invalidAttribute("Policy", "It can have at most "+decimal(maxPolicy)+" bytes.")
	}
	_, trusted, err := access.ReadResourcePolicy(v, text)
	if syntax, ok := errors.AsType[*policy.MalformedError](err); ok {
		return invalidAttribute("Policy", strings.TrimSpace(syntax.Message+" "+syntax.Detail))
	}
	x.Policy, x.Trusted = text, trusted
	return err
}

// editPolicy changes the text of a queue's policy.
func (s *Service) editPolicy(
	ctx context.Context, c *principal.Caller, url, label string, edit func(arn, policy string) (string, error),
) error {
	return s.update(ctx, c, url, func(v *fsm.View, x *sqsfsm.Queue) error {
		empty := `{"Version":"2012-10-17","Id":"` + s.arn(x) + `/SQSDefaultPolicy"}`
		switch text, err := edit(s.arn(x), cmp.Or(x.PolicyNow(v), empty)); {
		case errors.Is(err, service.ErrLabelExists):
			return invalidValue(label, "Label", "Already exists.")
		case errors.Is(err, service.ErrNoLabel):
			return invalidValue(label, "Label", "can't find label on existing policy.")
		case err != nil:
			return err
		default:
			x.Changed = s.now()
			return setPolicy(v, x, text)
		}
	})
}

var (
	// shortName is the form of permission labels and of the IDs of batch entries.
	shortName     = regexp.MustCompile(`^[A-Za-z0-9_-]{1,80}$`)
	accountID     = regexp.MustCompile(`^[0-9]{12}$`)
	sharedActions = []string{
		"*", "ChangeMessageVisibility", "DeleteMessage", "GetQueueAttributes", "GetQueueUrl",
		"ListDeadLetterSourceQueues", "PurgeQueue", "ReceiveMessage", "SendMessage",
	}
)

func checkPermission(in *sdk.AddPermissionInput) error {
	switch {
	case !shortName.MatchString(*in.Label):
		return invalidValue(*in.Label, "Label", "It can have 1 to 80 alphanumeric characters, hyphens and underscores.")
	case len(in.Actions) == 0:
		return missing("Actions")
	case len(in.AWSAccountIds) == 0:
		return missing("AWSAccountIds")
	}
	for _, action := range in.Actions {
		if !slices.Contains(sharedActions, action) {
			return invalidValue("SQS:"+action, "ActionName", "Only the queue owner is allowed to invoke this action.")
		}
	}
	for _, id := range in.AWSAccountIds {
		if !accountID.MatchString(id) {
			return invalidValue(id, "PrincipalId", "Unable to verify.")
		}
	}
	return nil
}

// AddPermission adds a statement to a queue's policy.
func (s *Service) AddPermission(
	ctx context.Context, c *principal.Caller, in *sdk.AddPermissionInput,
) (*sdk.AddPermissionOutput, error) {
	if err := checkPermission(in); err != nil {
		return nil, err
	}
	add := func(arn, policy string) (string, error) {
		p := service.Permission{Label: *in.Label, Resource: arn, Service: "SQS", Accounts: in.AWSAccountIds, Actions: in.Actions}
		return p.AddTo(policy)
	}
	return &sdk.AddPermissionOutput{}, s.editPolicy(ctx, c, *in.QueueUrl, *in.Label, add)
}

// RemovePermission removes a statement from a queue's policy.
func (s *Service) RemovePermission(
	ctx context.Context, c *principal.Caller, in *sdk.RemovePermissionInput,
) (*sdk.RemovePermissionOutput, error) {
	remove := func(_, policy string) (string, error) { return service.RemovePermission(policy, *in.Label) }
	return &sdk.RemovePermissionOutput{}, s.editPolicy(ctx, c, *in.QueueUrl, *in.Label, remove)
}
