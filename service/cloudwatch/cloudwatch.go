// Package cloudwatch answers the operations of CloudWatch: metrics of accounts and alarms on them. The data points lie in package points,
// outside of Raft. Alarms are records.
package cloudwatch

import (
	"context"
	"net/http"
	"time"

	"hive/awsd/api/cloudwatchapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service"
	"hive/service/cloudwatch/alarmfsm"
	"hive/service/cloudwatch/points"
)

// Points stores and finds data points.
type Points interface {
	Put(ctx context.Context, all []points.Point) error
	Read(ctx context.Context, s points.Series, from, to, step int64) (points.Reading[points.Bucket], error)
	List(ctx context.Context, account, namespace, name string, since time.Time) (points.Reading[points.Listed], error)
}

// Config has the dependencies of a Service.
type Config struct {
	service.Env
	Points  Points
	Actions Actions
}

// Service answers the operations: one method for each.
type Service struct {
	cfg   Config
	steps *operation.Steps
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg, operation.NewSteps(cfg.Control, cloudwatchapi.API().Service, refusals)}
}

// Definition declares the service to the node.
func (s *Service) Definition(sizes BucketSizes) service.Definition {
	return service.Definition{
		API: cloudwatchapi.API(), Handlers: cloudwatchapi.Bind(s), State: alarmfsm.Module, Permissions: permissions,
		Tags: service.TagSources{"cloudwatch": s}, Controllers: []reconcile.Loop{s.Controller(), s.BucketController(sizes)},
	}
}

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, fsm.KindQuota, bad("LimitExceeded",
		"The maximum limit of LIMIT alarms has already been reached. Contact your operator to request a quota "+
			"increase.")),
	operation.On(fsm.ErrConflict, "", protocol.Errorf(http.StatusTooManyRequests, "ConcurrentModificationException",
		"More than one process tried to modify a resource at the same time.")),
}

func bad(code, format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, code, format, args...)
}

func invalid(format string, args ...any) *protocol.Error {
	return bad("InvalidParameterValue", format, args...)
}

func combination(format string, args ...any) *protocol.Error {
	return bad("InvalidParameterCombination", format, args...)
}

func missing(name string) *protocol.Error {
	return bad("MissingParameter", "The parameter %s is required.", name)
}

func account(c *principal.Caller) fsm.AccountID { return fsm.AccountID(c.Account) }
