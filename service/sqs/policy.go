package sqs

import (
	"bytes"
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
	"hive/awsd/operation"
	"hive/fsm"
)

// maxPolicy is AWS's limit in bytes, without white space.
const maxPolicy = 20 << 10

// setPolicy gives a queue a policy, or removes it if text is "".
func setPolicy(v *fsm.View, x *fsm.Queue, text string) error {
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

// document is a policy whose statements keep their text.
type document struct {
	Version   string `json:",omitempty"`
	ID        string `json:"Id,omitempty"`
	Statement statements
}

type statements []json.RawMessage

// UnmarshalJSON also accepts a single statement.
func (s *statements) UnmarshalJSON(text []byte) error {
	if text[0] != '[' {
		*s = statements{bytes.Clone(text)}
		return nil
	}
	return json.Unmarshal(text, (*[]json.RawMessage)(s))
}

func (s statements) index(label string) int {
	return slices.IndexFunc(s, func(text json.RawMessage) bool {
		var statement struct{ Sid string }
		return json.Unmarshal(text, &statement) == nil && statement.Sid == label
	})
}

// editPolicy changes the statements of a queue's policy.
func (s *Service) editPolicy(
	ctx context.Context, c *principal.Caller, url string, edit func(arn string, all statements) (statements, error),
) error {
	return s.update(ctx, c, url, func(v *fsm.View, x *fsm.Queue) (err error) {
		doc := document{Version: "2012-10-17", ID: s.arn(x) + "/SQSDefaultPolicy"}
		if x.Policy != "" {
			doc = document{}
			if err := json.Unmarshal([]byte(x.PolicyNow(v)), &doc); err != nil {
				return err
			}
		}
		if doc.Statement, err = edit(s.arn(x), doc.Statement); err != nil {
			return err
		}
		if x.Changed = s.now(); len(doc.Statement) == 0 {
			return setPolicy(v, x, "")
		}
		text, err := json.Marshal(doc)
		if err != nil {
			return err
		}
		return setPolicy(v, x, string(text))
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

// oneOrList returns the form that AWS gives a list in a policy.
func oneOrList(values []string, prefix, suffix string) any {
	values = operation.Each(values, func(value string) string { return prefix + value + suffix })
	if len(values) == 1 {
		return values[0]
	}
	return values
}

// AddPermission adds a statement to a queue's policy.
func (s *Service) AddPermission(
	ctx context.Context, c *principal.Caller, in *sdk.AddPermissionInput,
) (*sdk.AddPermissionOutput, error) {
	if err := checkPermission(in); err != nil {
		return nil, err
	}
	return &sdk.AddPermissionOutput{}, s.editPolicy(ctx, c, *in.QueueUrl, func(arn string, all statements) (statements, error) {
		if all.index(*in.Label) >= 0 {
			return nil, invalidValue(*in.Label, "Label", "Already exists.")
		}
		statement, err := json.Marshal(map[string]any{
			"Sid": *in.Label, "Effect": "Allow", "Action": oneOrList(in.Actions, "SQS:", ""), "Resource": arn,
			"Principal": map[string]any{"AWS": oneOrList(in.AWSAccountIds, "arn:aws:iam::", ":root")},
		})
		return append(all, statement), err
	})
}

// RemovePermission removes a statement from a queue's policy.
func (s *Service) RemovePermission(
	ctx context.Context, c *principal.Caller, in *sdk.RemovePermissionInput,
) (*sdk.RemovePermissionOutput, error) {
	return &sdk.RemovePermissionOutput{}, s.editPolicy(ctx, c, *in.QueueUrl, func(_ string, all statements) (statements, error) {
		i := all.index(*in.Label)
		if i < 0 || *in.Label == "" {
			return nil, invalidValue(*in.Label, "Label", "can't find label on existing policy.")
		}
		return slices.Delete(all, i, i+1), nil
	})
}
