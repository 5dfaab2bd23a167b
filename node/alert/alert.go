// Package alert reports the start and the end of each problem in the cluster's status. It needs no quorum. See
// DESIGN.md.
package alert

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"hive/awsd/operation"
	"hive/fsm"
	"hive/internal/mailer"
	"hive/internal/supervise"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/nodedir"
)

// Config has the dependencies of Manager.
type Config struct {
	Node    fsm.NodeID
	Dir     nodedir.Dir
	Control operation.Group
	Sealer  cluster.Sealer
	// Status includes the health of all nodes. LocalStatus asks no other node.
	Status, LocalStatus func(context.Context) (admin.Status, error)
	Peers               *http.Client // for the cluster port
	Outside             http.RoundTripper
	Mail                *mailer.Mailer
	PutMetrics          func(context.Context, map[string]int) error
	Clock               func() time.Time
	Log                 *slog.Logger
}

const (
	interval = 10 * time.Second
	// hold is how long a problem must last, or be gone. So elections and restarts cause no alerts.
	hold = 30 * time.Second
	file = "alerts.json"
)

// settings is fsm.AlertSettings with open URLs.
type settings struct {
	emails             []string
	webhook, heartbeat string
	silentUntil        time.Time
	standby, events    bool
}

// Manager takes part in the alerting of a cluster.
type Manager struct {
	cfg      Config
	settings atomic.Pointer[settings]

	// Only the rounds use these.
	members  []admin.Member
	changing map[string]time.Time // since when problems differ from the ledger; nil unless this is the reporter
	reported time.Time            // the last heartbeat and metrics

	mu       sync.Mutex // guards the fields below
	ledger   ledger
	called   time.Time // last, by a node with a lower ID
	failures map[string]failure
}

// New returns a new Manager.
func New(cfg Config) *Manager {
	m := &Manager{cfg: cfg, ledger: ledger{}, failures: map[string]failure{}, called: time.Now()}
	m.settings.Store(&settings{})
	return m
}

// saved is the content of the file.
type saved struct {
	Day    time.Time `json:"day"`
	Ledger ledger    `json:"alerts"`
}

// Run watches the cluster until ctx ends.
func (m *Manager) Run(ctx context.Context) error {
	var last saved
	if err := m.cfg.Dir.ReadJSON(file, &last); err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.cfg.Log.Warn("cannot read which alerts were sent; some may be repeated", "err", err)
	}
	if m.cfg.Clock().Sub(last.Day) < retention { // otherwise the others have forgotten what was resolved since
		m.merge(last.Ledger)
	}
	store := func(context.Context) error { return errors.Join(m.loadSettings(), m.save(&last)) }
	err := supervise.All(ctx, m.repeat(store), m.repeat(m.round))
	if err := m.save(&last); err != nil {
		m.cfg.Log.Warn("cannot record which alerts were sent; some may be repeated", "err", err)
	}
	return err
}

// repeat keeps its pace after errors, which are normal in a cluster with problems.
func (m *Manager) repeat(step func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for failing := false; ; {
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(interval):
			}
			err := step(ctx)
			if err != nil && !failing && ctx.Err() == nil {
				m.cfg.Log.Warn("alerting is impaired; will retry", "err", err)
			}
			failing = err != nil
		}
	}
}

func (m *Manager) save(last *saved) error {
	now := saved{m.cfg.Clock().UTC().Truncate(24 * time.Hour), m.merge(nil)}
	if len(now.Ledger)+len(last.Ledger) == 0 || reflect.DeepEqual(now, *last) {
		return nil
	}
	if err := m.cfg.Dir.WriteJSON(file, now); err != nil {
		return err
	}
	*last = now
	return nil
}

func (m *Manager) loadSettings() error {
	return m.cfg.Control.View(func(v *fsm.View) (err error) {
		open := func(sealed []byte, use string) string {
			if len(sealed) == 0 {
				return ""
			}
			plain, failure := m.cfg.Sealer.Open(sealed, use)
			err = errors.Join(err, failure)
			return string(plain)
		}
		x, _ := fsm.Alerting.Get(v, fsm.Singleton)
		m.settings.Store(&settings{
			emails: x.Emails, webhook: open(x.Webhook, fsm.SealedAlertWebhook),
			heartbeat: open(x.Heartbeat, fsm.SealedAlertHeartbeat), silentUntil: time.Unix(x.SilentUntil, 0),
			standby: fsm.InStandby(v), events: fsm.LevelReached(v, 4),
		})
		return err
	})
}

// merge adds another ledger, and returns a copy of the result.
func (m *Manager) merge(other ledger) ledger {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ledger.merge(other).prune(m.cfg.Clock())
	return ledger{}.merge(m.ledger)
}
