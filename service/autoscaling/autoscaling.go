// Package autoscaling answers the operations of Amazon EC2 Auto Scaling, and keeps the groups at their sizes. What is wanted and what was
// done are records. Instances are launched and terminated by the operations of EC2, which are handed in.
package autoscaling

import (
	"context"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/google/uuid"

	"hive/awsd/api/autoscalingapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service"
	"hive/service/autoscaling/scalingfsm"
)

// Compute has the operations of EC2. Those that can use KMS keys act as the group's role.
type Compute interface {
	// Launch runs instances. They also get tags that only services can give. A dry run has the error DryRunOperation if it would succeed.
	Launch(ctx context.Context, by Launcher, in *ec2.RunInstancesInput, tags []fsm.Tag) ([]fsm.InstanceID, error)
	// Terminate ends an instance, also one that is protected from termination.
	Terminate(ctx context.Context, account fsm.AccountID, id fsm.InstanceID) error
	Start(ctx context.Context, by Launcher, id fsm.InstanceID) error
	Stop(ctx context.Context, account fsm.AccountID, id fsm.InstanceID) error
	// Impaired returns those of an account's instances whose status checks fail, with the time that each has until it may be replaced: that of a
	// lost node is started on another one first.
	Impaired(ctx context.Context, account fsm.AccountID) (map[fsm.InstanceID]time.Duration, error)
}

// Config has the dependencies of a Service.
type Config struct {
	service.Env
	Compute Compute
	Types   InstanceTypes
	Metrics Metrics
	Targets Targets
	// Send is service.Messenger.Send.
	Send func(ctx context.Context, c *principal.Caller, arn, subject, body string) error
}

// Service answers the operations: one method for each.
type Service struct {
	cfg   Config
	steps *operation.Steps
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg, operation.NewSteps(cfg.Control, autoscalingapi.API().Service, refusals)}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{
		API: autoscalingapi.API(), Handlers: autoscalingapi.Bind(s), State: scalingfsm.Module, Permissions: permissions,
		Tags: service.TagSources{"autoscaling": s}, Controllers: []reconcile.Loop{s.Controller(), s.Sender()},
	}
}

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, scalingfsm.LaunchConfigurations.Is.Quota, bad("LimitExceeded",
		"The maximum number of launch configurations has already been reached: LIMIT. Delete unused ones.")),
	operation.On(fsm.ErrLimit, fsm.KindQuota, bad("LimitExceeded",
		"The maximum number of Auto Scaling groups has already been reached: LIMIT. Contact your operator to "+
			"request a quota increase.")),
	operation.On(fsm.ErrConflict, "", protocol.Errorf(http.StatusInternalServerError, "ResourceContention",
		"You already have a pending update to an Amazon EC2 Auto Scaling resource (for example, an Auto Scaling "+
			"group, instance, or load balancer).")),
	operation.On(fsm.ErrInvalid, fsm.KindCommand, invalid(
		"The request is too large. Specify fewer instances or tags.")),
}

func bad(code, format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, code, format, args...)
}

func invalid(format string, args ...any) *protocol.Error {
	return bad("ValidationError", format, args...)
}

func account(c *principal.Caller) fsm.AccountID { return fsm.AccountID(c.Account) }

// newID draws a UUID.
func (s *Service) newID() (string, error) {
	id, err := uuid.NewRandomFromReader(s.cfg.Rand)
	return id.String(), err
}
