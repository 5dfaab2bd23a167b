// Package base has the parts that all operations of EC2 share: the forms of ids, the words and codes of errors, tags, values of
// filters, and a Core with the state, the clock, random ids and the log. It has no operations.
package base

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"hive/awsd/api/ec2api"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// Config holds the dependencies of a Core.
type Config struct {
	Region  string
	Control operation.Group // the control group
	Clock   func() time.Time
	Rand    io.Reader
	Log     *slog.Logger
	// Upgraded tells whether every node knows the records of this version, so that they can be written without anybody asking
	// for them. Nil: every node does.
	Upgraded func() bool
	// ClosedDefaultVPC reports whether default VPCs stay without an internet gateway. Nil: they get one.
	ClosedDefaultVPC func(*fsm.View) bool
	// Trace says why a packet passes the networks, or where it stops. Nil: nobody can say.
	Trace        func(v *fsm.View, q fsm.TraceQuestion) (fsm.Trace, error)
	PublicDomain fsm.PublicDomain
}

// Core gives operations the state, new ids, ARNs, the time and the log. Services embed it.
type Core struct {
	Config
	Steps *operation.Steps
}

// New returns a Core. Its Control and its Steps refuse a request when the group does not answer in time.
func New(cfg Config) *Core {
	service := ec2api.API().Service
	cfg.Control = operation.InTime(cfg.Control, service.InDoubt)
	cfg.Rand = &sharedReader{r: cfg.Rand}
	if cfg.Upgraded == nil {
		cfg.Upgraded = func() bool { return true }
	}
	return &Core{cfg, &operation.Steps{
		Group: cfg.Control, Service: service, Refusal: Refusal, CheckIDs: CheckIDs, NotFound: func(ids ...string) error { return NotFound(ids...) },
	}}
}

// Decide reads and decides with choose, and records what it has put into the draft. When others have changed meanwhile what choose has
// read, it runs again. A dry run ends before anything is recorded.
func (x *Core) Decide(ctx context.Context, dry *bool, choose func(*fsm.Draft) error) error {
	return x.Steps.Change(ctx, func(d *fsm.Draft) error { return cmp.Or(choose(d), operation.DryRun(dry)) })
}

// Changed logs a change of state that a caller asked for.
func (x *Core) Changed(ctx context.Context, c *principal.Caller, what string, args ...any) {
	x.Log.InfoContext(ctx, what, append(args, "account", c.Account, "by", c.ARN)...)
}

// NewID returns a random id: the prefix, a hyphen and 17 hex digits.
func (x *Core) NewID(prefix string) (string, error) {
	raw, err := x.Draw(9)
	if err != nil {
		return "", err
	}
	return prefix + "-" + hex.EncodeToString(raw)[:17], nil
}

// Draw returns n random bytes.
func (x *Core) Draw(n int) ([]byte, error) {
	raw := make([]byte, n)
	if _, err := io.ReadFull(x.Rand, raw); err != nil {
		return nil, fmt.Errorf("generate %d random bytes: %w", n, err)
	}
	return raw, nil
}

// sharedReader makes a reader safe for concurrent use.
type sharedReader struct {
	mu sync.Mutex // guards r
	r  io.Reader
}

func (x *sharedReader) Read(p []byte) (int, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.r.Read(p)
}

// Now returns the time as records hold it, in Unix milliseconds.
func (x *Core) Now() int64 { return x.Clock().UnixMilli() }

// Time returns a record's time as answers have it.
func Time(ms int64) *time.Time {
	t := time.UnixMilli(ms).UTC()
	return &t
}

// Unless0 is Time for a record that may have no time yet: it returns nil for 0.
func Unless0(ms int64) *time.Time {
	if ms == 0 {
		return nil
	}
	return Time(ms)
}

// Account returns the account of a caller.
func Account(c *principal.Caller) fsm.AccountID { return fsm.AccountID(c.Account) }

// ARN returns the ARN of a resource of the caller's account, for example of "instance/i-…".
func (x *Core) ARN(c *principal.Caller, resource string) string {
	return x.ARNOf(Account(c), resource)
}

// ARNOf returns the ARN of a resource of any account.
func (x *Core) ARNOf(owner fsm.AccountID, resource string) string {
	return "arn:aws:ec2:" + x.Region + ":" + string(owner) + ":" + resource
}

// ZoneID returns the id that AWS gives a zone beside its name.
func (x *Core) ZoneID(zone string) string { return fsm.ZoneID(x.Region, zone) }

// ProposeAll proposes the commands that a controller derives from the local state.
func (x *Core) ProposeAll(ctx context.Context, decide func(*fsm.View) []fsm.Command) error {
	var cmds []fsm.Command
	err := x.Control.View(func(v *fsm.View) error {
		cmds = decide(v)
		return nil
	})
	for _, cmd := range cmds {
		// The state has changed meanwhile: the next pass sees that.
		if e := x.Control.Propose(ctx, cmd); !errors.Is(e, fsm.ErrConflict) && !errors.Is(e, fsm.ErrInvalid) && !errors.Is(e, fsm.ErrNotFound) {
			err = errors.Join(err, e)
		}
	}
	return err
}
