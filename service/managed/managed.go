// Package managed runs a service's guests, volumes and buckets in its fsm.ManagedAccount, through the ordinary operations
// of EC2 and S3. So placement, failover, migration, repair and backups treat them like any others.
package managed

import (
	"context"
	"fmt"
	"net"
	"path"
	"reflect"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sts/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// Host is what the node provides to every managed account. Its handlers are called without authorization.
type Host struct {
	Compute, S3 protocol.Handlers
	// Delegate returns credentials with a part of an account's permissions.
	Delegate  func(account, name, policy string, life time.Duration) (*types.Credentials, error)
	ClusterCA func() []byte // PEM
	// Dial connects to a port of a guest, whatever its security groups.
	Dial func(ctx context.Context, guest fsm.Instance, port int) (net.Conn, error)
}

// Account acts as a managed account.
type Account struct {
	Host
	ID     fsm.AccountID
	Region string
}

// Ask runs the operation of EC2 or S3 that an input is for.
func Ask[Out any](ctx context.Context, a Account, in any) (*Out, error) {
	input, handlers := reflect.TypeOf(in).Elem(), a.Compute
	if path.Base(input.PkgPath()) == "s3" {
		handlers = a.S3
	}
	name := strings.TrimSuffix(input.Name(), "Input")
	answer, err := handlers[name](ctx, principal.RootOf(string(a.ID), a.Region), in)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	out, _ := answer.(*Out)
	return out, nil
}

// Call is Ask for an operation whose output is not needed.
func (a Account) Call(ctx context.Context, in any) error {
	_, err := Ask[struct{}](ctx, a, in)
	return err
}
