package service

import (
	"context"
	"fmt"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
)

// Client calls another service in this process. Its calls are authorized like requests, but not validated against the
// model, throttled or audited.
type Client struct {
	Handlers  protocol.Handlers
	Authorize func(ctx context.Context, c *principal.Caller, operation string, in any) error
}

// Call runs an operation with the SDK's input type, and returns the SDK's output type.
func (x Client) Call(ctx context.Context, c *principal.Caller, operation string, in any) (any, error) {
	handler := x.Handlers[operation]
	if handler == nil {
		return nil, fmt.Errorf("operation %s is not implemented", operation)
	}
	caller := *c // the authorizer writes to it
	if err := x.Authorize(ctx, &caller, operation, in); err != nil {
		return nil, err
	}
	return handler(ctx, &caller, in)
}
