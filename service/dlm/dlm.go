// Package dlm answers the operations of Amazon Data Lifecycle Manager, and carries its policies out: it has snapshots of volumes taken by
// schedule and deleted when they expire. Policies are records. Snapshots are taken and deleted by the operations of EC2, which are handed in.
package dlm

import (
	"context"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/api/dlmapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service"
	"hive/service/dlm/dlmfsm"
)

// Principal is the service in the trust policies of roles.
const Principal = "dlm.amazonaws.com"

// Compute has the operations of EC2. They are refused if the caller may not do them.
type Compute interface {
	// Snapshot takes a snapshot of a volume. It also gets tags that only services can give. Repeated with the same token, it takes no other.
	Snapshot(ctx context.Context, c *principal.Caller, in *ec2.CreateSnapshotInput, tags []fsm.Tag, token string) error
	// SnapshotInstance takes snapshots of an instance's volumes at one moment, likewise.
	SnapshotInstance(ctx context.Context, c *principal.Caller, in *ec2.CreateSnapshotsInput, tags []fsm.Tag, token string) error
	// Do does what one of these inputs asks for: DeleteSnapshot, ModifySnapshotAttribute, EnableFastSnapshotRestores, DisableFastSnapshotRestores.
	Do(ctx context.Context, c *principal.Caller, in any) error
}

// Config has the dependencies of a Service.
type Config struct {
	service.Env
	Compute Compute
}

// Service answers the operations: one method for each.
type Service struct {
	cfg   Config
	steps *operation.Steps
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg, operation.NewSteps(cfg.Control, dlmapi.API().Service, refusals)}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{
		API: dlmapi.API(), Handlers: dlmapi.Bind(s), State: dlmfsm.Module, Permissions: permissions,
		Tags: service.TagSources{"dlm": s}, Controllers: []reconcile.Loop{s.Controller()},
	}
}

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, fsm.KindQuota, protocol.Errorf(http.StatusTooManyRequests, "LimitExceededException",
		"The account has reached the maximum number of lifecycle policies: LIMIT. Contact your operator to "+
			"request a quota increase.")),
	operation.On(fsm.ErrConflict, "", protocol.Errorf(http.StatusInternalServerError, "InternalServerException",
		"The policy is being changed by other requests. Try again.")),
}

func invalid(format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, "InvalidRequestException", format, args...)
}

func account(c *principal.Caller) fsm.AccountID { return fsm.AccountID(c.Account) }
