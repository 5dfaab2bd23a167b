// Package sqs implements Amazon SQS. Queues are records of the control group, and their messages never enter it. See
// DESIGN.md.
package sqs

import (
	"context"
	"errors"
	"net/http"

	"hive/awsd/api/sqsapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service"
	"hive/service/cloudwatch/points"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

// Config has the dependencies of a Service.
type Config struct {
	service.Env
	Messages *messages.Store
	// Authorize returns the denial of one of this service's operations, or nil.
	Authorize func(ctx context.Context, c *principal.Caller, operation string, in any) error
	// MayUseKey reports whether the service may use a KMS key on behalf of a caller.
	MayUseKey  func(context.Context, *principal.Caller, principal.KeyUse) (bool, error)
	PutMetrics func(context.Context, []points.Point) error
}

// Service answers the operations of SQS.
type Service struct {
	cfg   Config
	steps *operation.Steps
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, steps: operation.NewSteps(cfg.Control, sqsapi.API().Service, refusals)}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{
		API: sqsapi.API(), Handlers: sqsapi.Bind(s), State: sqsfsm.Module, Permissions: permissions,
		Tags: service.TagSources{"sqs": s}, Controllers: s.Controllers(),
		Growth: service.NoGrowth("ReceiveMessage", "ChangeMessageVisibility", "SendMessage"), // the store limits backlogs
	}
}

// Controllers returns the service's background work.
func (s *Service) Controllers() []reconcile.Loop {
	return []reconcile.Loop{s.sweeper(), s.mover()}
}

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, fsm.QuotaS3Bytes, protocol.Errorf(http.StatusForbidden, "OverLimit",
		"The account has reached its storage quota NAME of LIMIT. Delete data, or ask your operator for an increase.")),
	operation.On(fsm.ErrLimit, sqsfsm.QuotaQueueMiB, protocol.Errorf(http.StatusForbidden, "OverLimit",
		"The queue has reached its quota NAME of LIMIT. Delete messages, or ask your operator for an increase.")),
	operation.On(fsm.ErrLimit, "", protocol.Errorf(http.StatusForbidden, "OverLimit",
		"The account has reached its quota NAME of LIMIT. Delete queues, or ask your operator for an increase.")),
	operation.On(fsm.ErrConflict, "", protocol.Errorf(http.StatusForbidden, "RequestThrottled", "Request is throttled.")),
	operation.On(fsm.ErrMoved, "", protocol.Errorf(http.StatusServiceUnavailable, "ServiceUnavailable",
		"The queue is moving to other nodes. Try again.")),
	operation.On(fsm.ErrNotFound, "", protocol.InDoubt()),
}

// translate returns the AWS error for one of the message store.
func translate(err error) error {
	if _, worded := errors.AsType[*protocol.Error](err); err == nil || worded {
		return err
	}
	switch {
	case errors.Is(err, service.ErrNoSpace):
		return protocol.Errorf(http.StatusServiceUnavailable, "ServiceUnavailable",
			"The cluster is low on disk space. Try again when consumers have deleted messages, or ask your operator to add capacity.")
	case errors.Is(err, messages.ErrTooManyInFlight):
		return protocol.Errorf(http.StatusForbidden, "OverLimit",
			"The queue has %d messages in flight. Delete messages before you receive more.", sqsfsm.MaxInFlight)
	}
	return refusals.Translate(operation.Unanswered(err, protocol.InDoubt()))
}

func bad(code, format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, code, format, args...)
}

func invalid(format string, args ...any) *protocol.Error {
	return bad("InvalidParameterValue", format, args...)
}

// invalidValue is the most common form of SQS's errors.
func invalidValue(value any, parameter, reason string) *protocol.Error {
	return invalid("Value %.200v for parameter %s is invalid. Reason: %s", value, parameter, reason)
}

func missing(parameter string) *protocol.Error {
	return bad("MissingParameter", "The request must contain the parameter %s.", parameter)
}

var errNoQueue = bad("AWS.SimpleQueueService.NonExistentQueue", "The specified queue does not exist.")

func (s *Service) now() int64 { return s.cfg.Clock().UnixMilli() }

func (s *Service) arn(x *sqsfsm.Queue) string {
	return sqsfsm.QueueARN(s.cfg.Region, x.Account, x.Name)
}

// urlOf returns a queue's URL at the endpoint that the caller uses, because some SDKs send their requests to that URL.
func urlOf(c *principal.Caller, name string) string {
	scheme := "http://"
	if c.Secure {
		scheme = "https://"
	}
	return scheme + c.Host + "/" + c.Account + "/" + name
}

// find returns the caller's queue with a URL.
func find(v *fsm.View, c *principal.Caller, url string) (sqsfsm.Queue, error) {
	account, name := sqsfsm.ParseQueueURL(url, fsm.AccountID(c.Account))
	if x, ok := sqsfsm.Queues.Get(v, sqsfsm.QueueKey(account, name)); ok && string(account) == c.Account {
		return x, nil
	}
	return sqsfsm.Queue{}, errNoQueue
}

// queue is find without asking the leader. Like the caller's policies, the record is current when the request has been
// authenticated, because a change of it is acknowledged only after every serving node has applied it.
func (s *Service) queue(c *principal.Caller, url string) (x sqsfsm.Queue, err error) {
	err = s.cfg.Control.View(func(v *fsm.View) error {
		x, err = find(v, c, url)
		return err
	})
	return x, err
}

// update changes the caller's queue with a URL.
func (s *Service) update(
	ctx context.Context, c *principal.Caller, url string, change func(*fsm.View, *sqsfsm.Queue) error,
) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := find(d.View(), c, url)
		if err != nil {
			return err
		}
		if err := change(d.View(), &x); err != nil {
			return err
		}
		sqsfsm.Queues.Save(d, x.Key(), x)
		return nil
	})
}
