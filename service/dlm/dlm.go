// Package dlm answers the operations of Amazon Data Lifecycle Manager, and carries its policies out: it has snapshots of volumes taken by
// schedule and deleted when they expire. Policies are records. Snapshots are taken and deleted by the operations of EC2, which are handed in.
package dlm

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/api/dlmapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service"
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
	return &Service{cfg, operation.NewSteps(cfg.Control, dlmapi.API().Service, refusal)}
}

// refusal puts a refusal of the state machine into the words of Data Lifecycle Manager.
func refusal(err error) error {
	var refused *fsm.Error
	switch {
	case !errors.As(err, &refused):
		return err
	case errors.Is(err, fsm.ErrLimit) && refused.Kind == fsm.KindQuota:
		return protocol.Errorf(http.StatusTooManyRequests, "LimitExceededException",
			"The account has reached the maximum number of lifecycle policies: %d. Contact your operator to request a quota increase.", refused.Limit)
	case errors.Is(err, fsm.ErrConflict):
		return protocol.Errorf(http.StatusInternalServerError, "InternalServerException", "The policy is being changed by other requests. Try again.")
	}
	return fmt.Errorf("no Data Lifecycle Manager error code for: %w", err)
}

func invalid(format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, "InvalidRequestException", format, args...)
}

func account(c *principal.Caller) fsm.AccountID { return fsm.AccountID(c.Account) }

// change lets choose decide on the newest state, and records what it has decided.
func (s *Service) change(ctx context.Context, choose func(*fsm.Draft) error) error {
	return s.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		d := fsm.NewDraft(v)
		err := choose(d)
		return d.Command(), err
	})
}
