// Package logs implements Amazon CloudWatch Logs. Log groups are records of the control group, their streams and the index of
// their events are in the index groups, and the events are blobs. See DESIGN.md.
package logs

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/awsd/api/logsapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/index"
	"hive/internal/budget"
	"hive/internal/reconcile"
	"hive/service"
	"hive/service/cloudwatch/points"
	"hive/service/kms/datakey"
	"hive/service/logs/logsfsm"
	"hive/service/logs/pattern"
)

// Config has the dependencies of a Service.
type Config struct {
	service.Env
	Router *index.Router
	Blobs  service.Blobs
	// MayUseKey reports whether the service may use a KMS key on behalf of a caller.
	MayUseKey  func(context.Context, *principal.Caller, principal.KeyUse) (bool, error)
	PutMetrics func(context.Context, []points.Point) error
	Charge     service.Charge
}

// Service answers the operations of CloudWatch Logs.
type Service struct {
	cfg      Config
	steps    *operation.Steps
	keys     *datakey.Cache
	patterns budget.Cache[*pattern.Pattern] // of metric filters, by their text
	cores    budget.Pool
	counts   *points.Counters
	limits   limits
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{
		cfg: cfg, steps: operation.NewSteps(cfg.Control, logsapi.API().Service, refusals), limits: usualLimits,
		keys: datakey.New(cfg.Control, cfg.Keys, cfg.Rand), counts: points.NewCounters("AWS/Logs", "LogGroupName"),
	}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{
		API: logsapi.API(), Handlers: logsapi.Bind(s), State: logsfsm.Module, Permissions: permissions,
		Tags: service.TagSources{"logs": s}, Controllers: s.Controllers(),
		Growth: growth,
	}
}

// batchBytes is about what the index has of a batch. Its events are in a blob.
const batchBytes = 512

func growth(operation string, _ any) (bytes int, known bool) {
	if operation == "PutLogEvents" {
		return batchBytes, true
	}
	return 0, operation == "PutRetentionPolicy" || operation == "PutLogGroupDeletionProtection"
}

// Controllers returns the service's background work.
func (s *Service) Controllers() []reconcile.Loop {
	return []reconcile.Loop{s.sweeper(), s.counts.Loop("logs-metrics", s.cfg.Log, s.cfg.Clock, s.cfg.PutMetrics)}
}

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, fsm.QuotaS3Bytes, bad("LimitExceededException",
		"The account has reached its storage quota NAME of LIMIT. Delete data, or ask your operator for an increase.")),
	operation.On(fsm.ErrLimit, logsfsm.QuotaLogMiB, bad("LimitExceededException",
		"The log group has reached its quota NAME of LIMIT. Shorten its retention, or ask your operator for an increase.")),
	operation.On(fsm.ErrLimit, "", bad("LimitExceededException", "Resource limit exceeded. The limit NAME is LIMIT.")),
	operation.On(fsm.ErrConflict, "", errAborted),
	operation.On(fsm.ErrMoved, "", protocol.InDoubt()),
	operation.On(fsm.ErrNotFound, "", protocol.InDoubt()),
}

var (
	errAborted  = bad("OperationAbortedException", "A conflicting operation is currently in progress against this resource. Please try again.")
	errNoGroup  = bad("ResourceNotFoundException", "The specified log group does not exist.")
	errNoStream = bad("ResourceNotFoundException", "The specified log stream does not exist.")
)

// translate returns the AWS error for one of an index group or of the blob layer.
func translate(err error) error {
	switch _, worded := errors.AsType[*protocol.Error](err); {
	case err == nil || worded:
		return err
	case errors.Is(err, service.ErrNoSpace):
		return protocol.Errorf(http.StatusServiceUnavailable, "ServiceUnavailableException",
			"The cluster is low on disk space. Try again later, or ask your operator to add capacity.")
	case errors.Is(err, fsm.ErrNotFound):
		return errNoStream
	case errors.Is(err, fsm.ErrExists):
		return bad("ResourceAlreadyExistsException", "The specified log stream already exists")
	}
	return refusals.Translate(operation.Unanswered(err, protocol.InDoubt()))
}

func bad(code, format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, code, format, args...)
}

func invalid(format string, args ...any) *protocol.Error {
	return bad("InvalidParameterException", format, args...)
}

func unsupported(parameter string) *protocol.Error {
	return invalid("The parameter %s is not supported. Omit it.", parameter)
}

func (s *Service) now() int64 { return s.cfg.Clock().UnixMilli() }

func (s *Service) arn(x *logsfsm.LogGroup) string {
	return logsfsm.LogGroupARN(s.cfg.Region, x.Account, x.Name)
}

// oneOf returns the group that a request names in one of two members.
func oneOf(name, identifier *string) (string, error) {
	if (name == nil) == (identifier == nil) {
		return "", invalid("Specify the log group by either its name or its identifier.")
	}
	return aws.ToString(cmp.Or(name, identifier)), nil
}

// find returns the caller's group with a name or an ARN.
func (s *Service) find(v *fsm.View, c *principal.Caller, identifier string) (logsfsm.LogGroup, error) {
	account := fsm.AccountID(c.Account)
	name := strings.TrimPrefix(identifier, logsfsm.LogGroupARN(s.cfg.Region, account, ""))
	if x, ok := logsfsm.LogGroups.Get(v, logsfsm.LogGroupKey(account, name)); ok {
		return x, nil
	}
	return logsfsm.LogGroup{}, errNoGroup
}

// group is find without asking the leader. Like the caller's policies, the record is current when the request has been
// authenticated.
func (s *Service) group(c *principal.Caller, name, identifier *string) (x logsfsm.LogGroup, err error) {
	given, err := oneOf(name, identifier)
	if err != nil {
		return x, err
	}
	err = s.cfg.Control.View(func(v *fsm.View) error {
		x, err = s.find(v, c, given)
		return err
	})
	return x, err
}

// update changes the caller's group.
func (s *Service) update(ctx context.Context, c *principal.Caller, identifier string, change func(*logsfsm.LogGroup) error) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.find(d.View(), c, identifier)
		if err != nil {
			return err
		}
		if err := change(&x); err != nil {
			return err
		}
		logsfsm.LogGroups.Save(d, x.Key(), x)
		return nil
	})
}

// propose commits a command in the index group of a log group.
func (s *Service) propose(ctx context.Context, id logsfsm.LogGroupID, cmd fsm.Command) error {
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	return s.cfg.Router.Do(ctx, logsfsm.LogObject(id), func(g index.Group) error { return g.Propose(ctx, cmd) })
}

// ask makes a strong read in the index group of a log group.
func ask[Request, Response any](
	ctx context.Context, s *Service, id logsfsm.LogGroupID, query *index.Query[Request, Response], req Request,
) (out Response, err error) {
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	err = s.cfg.Router.Do(ctx, logsfsm.LogObject(id), func(g index.Group) (err error) {
		out, err = query.Ask(ctx, g, req)
		return err
	})
	return out, err
}
