// Package usage adds up what an account stores in all services, by their modules, and enforces its quota of bytes on those
// other than S3. It also keeps the history of usage and capacity.
package usage

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"hive/fsm"
	"hive/index"
)

// level is the cluster level from which every node answers bytesQuery.
const level = 4

// Buckets counts the bytes in S3.
type Buckets interface {
	BucketBytes(context.Context, fsm.BucketName) (int64, error)
	// MeteredBytes returns those of all buckets of an account that has a quota.
	MeteredBytes(context.Context, fsm.AccountID) (int64, error)
}

// Config has the dependencies of a Ledger.
type Config struct {
	Control fsm.Source
	Router  *index.Router
	Buckets func() (Buckets, error)
}

// Ledger is safe for concurrent use. Accounts without a quota cost it one lookup for each write.
type Ledger struct {
	cfg Config

	mu       sync.Mutex // guards accounts
	accounts map[fsm.AccountID]*estimate
}

// New returns a Ledger.
func New(cfg Config) *Ledger { return &Ledger{cfg: cfg, accounts: map[fsm.AccountID]*estimate{}} }

// bytesQuery returns the bytes at those of the positions that the group owns.
var bytesQuery = index.NewQuery("usage.bytes", func(v *fsm.View, positions []fsm.ObjectID) ([]int64, error) {
	out := make([]int64, len(positions))
	for i, at := range positions {
		if v.Owns(at) == nil {
			out[i] = fsm.StoredBytes(v, at)
		}
	}
	return out, nil
})

// Count returns an account's bytes outside of its own buckets. It also returns the MiB of its largest resource under each
// fsm.Store.Quota. Errors: fsm.ErrNewer during an upgrade.
func (l *Ledger) Count(ctx context.Context, account fsm.AccountID) (bytes int64, largest map[string]int64, err error) {
	var holders []fsm.Holder
	var managed map[fsm.BucketName]fsm.Holder
	err = l.cfg.Control.View(func(v *fsm.View) error {
		if !fsm.LevelReached(v, level) {
			return fsm.ErrNewer
		}
		holders, managed = slices.Collect(fsm.HoldersOf(v, account)), fsm.ManagedBuckets(v)
		return nil
	})
	if err != nil {
		return 0, nil, err
	}
	if bytes, largest, err = l.inStores(ctx, holders); err != nil {
		return 0, nil, err
	}
	buckets, err := l.cfg.Buckets()
	for name, h := range managed {
		if err == nil && h.Account == account {
			var more int64
			more, err = buckets.BucketBytes(ctx, name)
			bytes += more
		}
	}
	return bytes, largest, err
}

func (l *Ledger) inStores(ctx context.Context, all []fsm.Holder) (bytes int64, largest map[string]int64, _ error) {
	largest = map[string]int64{}
	groups, err := l.cfg.Router.Groups(fsm.Span{})
	for _, g := range groups {
		var positions []fsm.ObjectID
		var quotas []string
		for _, h := range all {
			if g.Contains(h.Position) && g.Keyspace == l.cfg.Router.Keyspace(h.Position) {
				positions, quotas = append(positions, h.Position), append(quotas, fsm.ModuleOf(h.Service).Store.Quota)
			}
		}
		if positions == nil {
			continue
		}
		sizes, err := bytesQuery.Ask(ctx, g, positions)
		if err != nil {
			return 0, nil, fmt.Errorf("stored bytes in %s: %w", g.ID(), err)
		}
		for i, n := range sizes {
			bytes, largest[quotas[i]] = bytes+n, max(largest[quotas[i]], (n+1<<20-1)>>20)
		}
	}
	return bytes, largest, err
}
