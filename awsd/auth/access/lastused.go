package access

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
)

// Uses records when access keys and roles were last used on this node and proposes that to the cluster once a minute, so that a
// request does not cost a write. A node that is killed loses the uses of its last minute.
type Uses struct {
	cfg UsesConfig

	mu   sync.Mutex // guards seen
	seen map[usedThing]fsm.LastUsed
}

// UsesConfig holds the dependencies of Uses.
type UsesConfig struct {
	Group  Group
	Region string
	Clock  func() time.Time
	Log    *slog.Logger
}

// usedThing identifies an access key or a role.
type usedThing struct {
	account string
	key     string // "" for a role
	role    string
}

const (
	usesEvery  = time.Minute
	usesGrace  = 2 * time.Second // for the last proposal when the node stops
	usesAtMost = 10_000          // keys and roles recorded between two proposals
)

// NewUses returns Uses without any record.
func NewUses(cfg UsesConfig) *Uses {
	cfg.Group = operation.InTime(cfg.Group, protocol.InDoubt())
	return &Uses{cfg: cfg, seen: map[usedThing]fsm.LastUsed{}}
}

// Note records the use of a caller's credentials. awsd calls it for every request that it has authenticated.
func (u *Uses) Note(c *principal.Caller, service string) {
	thing := usedThing{account: c.Account}
	switch {
	case c.Session == nil && c.AccessKey != "":
		thing.key = c.AccessKey
	case c.Session != nil && c.Session.Kind == principal.RoleSession:
		thing.role = c.Session.Issuer
	default:
		return // AWS records no use for this caller
	}
	now := u.cfg.Clock().Unix()
	u.mu.Lock()
	defer u.mu.Unlock()
	if _, known := u.seen[thing]; known || len(u.seen) < usesAtMost {
		u.seen[thing] = fsm.LastUsed{Time: now, Region: u.cfg.Region, Service: service}
	}
}

// Run proposes the recorded uses once a minute, and a last time when ctx ends.
func (u *Uses) Run(ctx context.Context) error {
	tick := time.NewTicker(usesEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			u.Tell(ctx)
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), usesGrace)
			defer cancel()
			u.Tell(last)
			return nil
		}
	}
}

// Tell proposes the uses recorded since the last call. If the proposal fails, they are kept for the next call.
func (u *Uses) Tell(ctx context.Context) {
	u.mu.Lock()
	seen := u.seen
	u.seen = map[usedThing]fsm.LastUsed{}
	u.mu.Unlock()
	if len(seen) == 0 {
		return
	}
	cmd := &fsm.RecordUses{Uses: make([]fsm.Use, 0, len(seen))}
	for thing, last := range seen {
		cmd.Uses = append(cmd.Uses, fsm.Use{
			Account: fsm.AccountID(thing.account), Key: fsm.AccessKeyID(thing.key), Role: fsm.EntityID(thing.role), Last: last,
		})
	}
	if err := u.cfg.Group.Propose(ctx, cmd); err != nil {
		u.cfg.Log.DebugContext(ctx, "cannot record last use of access keys and roles; will retry",
			"count", len(seen), "cause", err)
		u.keep(seen)
	}
}

func (u *Uses) keep(seen map[usedThing]fsm.LastUsed) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for thing, last := range seen {
		if _, newer := u.seen[thing]; !newer && len(u.seen) < usesAtMost {
			u.seen[thing] = last
		}
	}
}
