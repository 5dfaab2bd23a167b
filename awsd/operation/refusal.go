package operation

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"hive/awsd/protocol"
	"hive/fsm"
)

// Refusal maps a refusal of the state machine to an AWS error.
type Refusal struct {
	cause  error
	kind   string
	answer *protocol.Error
}

// On maps refusals with a cause and a kind to answer. kind is an fsm.Error's Kind, the name of a quota, or "" for any.
// In the message, NAME stands for the name or id of the resource or quota, and LIMIT for the quota's limit.
func On(cause error, kind string, answer *protocol.Error) Refusal {
	return Refusal{cause, kind, answer}
}

// Refusals is the table of a service. The first match wins.
type Refusals []Refusal

// Translate returns the AWS error for a refusal, and any other error unchanged. A refusal without a row is an internal
// error that still wraps its cause.
func (table Refusals) Translate(err error) error {
	var refused *fsm.Error
	if !errors.As(err, &refused) {
		return err
	}
	for _, r := range table {
		quota := refused.Kind == fsm.KindQuota && r.kind == refused.Name
		if errors.Is(err, r.cause) && (r.kind == "" || r.kind == refused.Kind || quota) {
			answer, limit := *r.answer, strconv.FormatInt(refused.Limit, 10)
			fill := strings.NewReplacer("NAME", cmp.Or(refused.Name, refused.ID), "LIMIT", limit)
			answer.Message = fill.Replace(answer.Message)
			return &answer
		}
	}
	return fmt.Errorf("no AWS error is defined for this refusal: %w", err)
}
