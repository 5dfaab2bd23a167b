// Package sns implements Amazon SNS: topics whose messages go to queues, HTTP endpoints and e-mail addresses. See
// DESIGN.md.
package sns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"hive/awsd/api/snsapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/budget"
	"hive/internal/fair"
	"hive/internal/mailer"
	"hive/internal/reconcile"
	"hive/service"
	"hive/service/cloudwatch/points"
	"hive/service/sns/snsfsm"
	"hive/service/sqs/messages"
)

// Config has the dependencies of a Service.
type Config struct {
	service.Env
	Messages *messages.Store
	SQS      service.Client
	// MayUseKey reports whether the service may use a KMS key on behalf of a caller.
	MayUseKey  func(context.Context, *principal.Caller, principal.KeyUse) (bool, error)
	PutMetrics func(context.Context, []points.Point) error
	// Endpoint returns the URL at which subscribers reach the API.
	Endpoint func() string
	// Dial connects to a host that an account's instances may reach, or returns os.ErrPermission.
	Dial func(ctx context.Context, account fsm.AccountID, host string, port uint16) (net.Conn, error)
	Mail *mailer.Mailer
}

// Service answers the operations of SNS, and delivers messages.
type Service struct {
	cfg     Config
	steps   *operation.Steps
	signer  fsm.Kept[*signer]
	routes  fsm.Kept[*sync.Map] // a *route by the ID of its topic
	clients fsm.Kept[*sync.Map] // an *http.Client by account
	counts  *points.Counters
	// Fan-outs have their own seats, so that slow endpoints do not delay queues.
	fanOuts, deliveries *fair.Semaphore
	turn                time.Duration        // turnFor
	filters             budget.Cache[filter] // by subscription and revision
	filtering           budget.Pool
}

// batchesAtOnce bounds the memory of each of a node's two kinds of work.
const batchesAtOnce = 64

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{
		cfg: cfg, steps: operation.NewSteps(cfg.Control, snsapi.API().Service, refusals), counts: points.NewCounters("AWS/SNS", "TopicName"),
		fanOuts: fair.NewSemaphore(batchesAtOnce), deliveries: fair.NewSemaphore(batchesAtOnce), turn: turnFor,
	}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{
		API: snsapi.API(), Handlers: snsapi.Bind(s), State: snsfsm.Module, Permissions: permissions,
		Tags: service.TagSources{"sns": s}, Controllers: s.Controllers(),
		Pages:  s,
		Growth: service.NoGrowth("Publish"), // the store limits backlogs
	}
}

// Controllers returns the service's background work.
func (s *Service) Controllers() []reconcile.Loop {
	dispatch := func(c messages.Consumer) reconcile.Loop {
		run := func(ctx context.Context) error { return s.cfg.Messages.Dispatch(ctx, c) }
		return reconcile.Loop{Name: c.Name, Log: s.cfg.Log, Reconcile: run, Interval: service.ResyncInterval}
	}
	return []reconcile.Loop{
		dispatch(messages.Consumer{Name: "sns-topics", Prefix: snsfsm.TopicPrefix + "-", Workers: 4, Handle: s.fanOut}),
		dispatch(messages.Consumer{Name: "sns-subscriptions", Prefix: snsfsm.SubscriptionPrefix + "-", Workers: 1, Handle: s.deliverDue}),
		s.sweeper(), s.counts.Loop("sns-metrics", s.cfg.Log, s.cfg.Clock, s.cfg.PutMetrics),
	}
}

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, fsm.QuotaS3Bytes, protocol.Errorf(http.StatusTooManyRequests, "Throttled",
		"The account has reached its storage quota NAME of LIMIT. Delete data, or ask your operator for an increase.")),
	operation.On(fsm.ErrLimit, snsfsm.Topics.Is.Quota, protocol.Errorf(http.StatusForbidden, "TopicLimitExceeded",
		"The account has reached its quota of LIMIT topics. Delete some, or ask your operator for an increase.")),
	operation.On(fsm.ErrLimit, snsfsm.Subscriptions.Is.Quota, protocol.Errorf(http.StatusForbidden, "SubscriptionLimitExceeded",
		"The account has reached its quota of LIMIT subscriptions. Delete some, or ask your operator for an increase.")),
	operation.On(fsm.ErrLimit, "", errThrottled),
	operation.On(fsm.ErrConflict, "", errThrottled),
	operation.On(fsm.ErrMoved, "", protocol.InDoubt()),
	operation.On(fsm.ErrNotFound, "", protocol.InDoubt()),
}

var (
	errThrottled      = protocol.Errorf(http.StatusTooManyRequests, "Throttled", "Rate exceeded")
	errNoTopic        = protocol.Errorf(http.StatusNotFound, "NotFound", "Topic does not exist")
	errNoSubscription = protocol.Errorf(http.StatusNotFound, "NotFound", "Subscription does not exist")
)

// translate returns the AWS error for one of the message store.
func translate(err error) error {
	if _, worded := errors.AsType[*protocol.Error](err); err == nil || worded {
		return err
	}
	if errors.Is(err, service.ErrNoSpace) {
		return protocol.Errorf(http.StatusServiceUnavailable, "ServiceUnavailable",
			"The cluster is low on disk space. Try again later, or ask your operator to add capacity.")
	}
	return refusals.Translate(operation.Unanswered(err, protocol.InDoubt()))
}

func bad(code, format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, code, format, args...)
}

// invalid is the most common form of SNS's errors.
func invalid(parameter, reason string) *protocol.Error {
	if reason == "" {
		return bad("InvalidParameter", "Invalid parameter: %s", parameter)
	}
	return bad("InvalidParameter", "Invalid parameter: %s Reason: %s", parameter, reason)
}

func (s *Service) count(x *snsfsm.Topic, metric string, n int) {
	s.counts.Add(points.Counter{Account: string(x.Account), Resource: x.Name, Name: metric, Unit: "Count"}, n)
}

func (s *Service) now() int64 { return s.cfg.Clock().UnixMilli() }

func (s *Service) arn(x *snsfsm.Topic) string {
	return snsfsm.TopicARN(s.cfg.Region, x.Account, x.Name)
}

func (s *Service) newUUID() (uuid.UUID, error) {
	id, err := uuid.NewRandomFromReader(s.cfg.Rand)
	if err != nil {
		return id, fmt.Errorf("generate an ID: %w", err)
	}
	return id, nil
}

// find returns an account's topic.
func (s *Service) find(v *fsm.View, account, arn string) (snsfsm.Topic, error) {
	x, ok := snsfsm.TopicByARN(v, s.cfg.Region, fsm.AccountID(account), arn)
	switch {
	case ok:
		return x, nil
	case !strings.HasPrefix(arn, "arn:aws:sns:"+s.cfg.Region+":") || strings.Count(arn, ":") != 5:
		return x, invalid("TopicArn", "")
	}
	return x, errNoTopic
}

// update changes the caller's topic.
func (s *Service) update(ctx context.Context, c *principal.Caller, arn string, change func(*fsm.View, *snsfsm.Topic) error) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.find(d.View(), c.Account, arn)
		if err != nil {
			return err
		}
		if err := change(d.View(), &x); err != nil {
			return err
		}
		snsfsm.Topics.Save(d, x.Key(), x)
		return nil
	})
}

// set changes an attribute in a record's map. "" removes it.
func set(all *map[string]string, name, value string) {
	if *all == nil {
		*all = map[string]string{}
	}
	if (*all)[name] = value; value == "" {
		delete(*all, name)
	}
}
