package service

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service/iam/actions"
)

// Definition is all that the rest of Hive knows about a service. Only API and Handlers are required.
type Definition struct {
	API      *protocol.API
	Handlers protocol.Handlers
	Pages    http.Handler // what it serves without a signature

	// State has its tables, commands, quotas, sealed values, blobs, resource policies and managed account. It is nil if the
	// network or the storage acts on its records, which then belong to package fsm.
	State       *fsm.Module
	Permissions *actions.Rules
	Secrets     []string // members of inputs and outputs that the audit trail must not keep
	Tags        TagSources
	Controllers []reconcile.Loop // run while the node serves

	// Growth corrects the estimate of what a call adds to the state, by which it is refused while disks are nearly full. The
	// default is the size of its input, and nothing for reads and deletions. It may be nil.
	Growth func(operation string, in any) (bytes int, known bool)
}

// NoGrowth returns a Definition.Growth for operations that must work on a full disk, by the beginnings of their names.
func NoGrowth(prefixes ...string) func(string, any) (int, bool) {
	return func(operation string, _ any) (int, bool) {
		return 0, slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(operation, p) })
	}
}

// TagSource is a service whose resources have tags.
type TagSource interface {
	// ListTagged visits an account's resources. It may leave out those without tags.
	ListTagged(v *fsm.View, owner fsm.AccountID, visit func(arn string, tags []fsm.Tag))
	// Retag either adds or removes tags of a resource of the caller's account. The request was authorized for exactly
	// this ARN, so Retag must reject any other spelling of it.
	Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error
}

// TagSources are keyed by the service in their ARNs ("s3"), or by a resource type ("s3:job"), which takes precedence.
type TagSources map[string]TagSource
