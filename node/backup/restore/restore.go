// Package restore browses backups, and restores single resources from them into a running cluster. It only creates
// resources, and never writes to a backup location. ../DESIGN.md explains the decisions.
package restore

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ebs"
	"hive/ec2"
	"hive/fsm"
	"hive/internal/seal"
	"hive/internal/supervise"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/s3"
)

// Services are the running services that create resources.
type Services struct {
	Handlers map[string]protocol.Handlers // by the name of the SDK's package
	EC2      *ec2.Service
	S3       *s3.Service
	Volumes  *ebs.Manager
}

// Config has the dependencies of Manager.
type Config struct {
	Region  string
	Dir     string // for temporary files; Run empties it
	Control operation.Group
	Open    func(fsm.BackupPlace) (archive.Store, error)
	Sealer  *seal.Box
	Clock   func() time.Time
}

const (
	maxRunning = 4
	maxListed  = 100
)

// Manager runs the restores of one node. It implements operator.Restores.
type Manager struct {
	cfg     Config
	queue   chan *job
	browser browser

	mu   sync.Mutex // guards jobs
	jobs []*job     // oldest first
}

// New returns a new Manager.
func New(cfg Config) *Manager {
	return &Manager{cfg: cfg, queue: make(chan *job, maxRunning), browser: browser{busy: semaphore.NewWeighted(1)}}
}

// Run runs the jobs until ctx ends.
func (m *Manager) Run(ctx context.Context, services Services) error {
	if err := os.RemoveAll(m.cfg.Dir); err != nil {
		return err
	}
	running, ctx := supervise.Scope(ctx)
	defer running.Wait()
	for {
		select {
		case <-ctx.Done():
			return m.browser.closeIdle(0)
		case j := <-m.queue:
			j.Services = services
			running.Go(func() { j.run(ctx) })
		case <-time.After(time.Minute):
			if err := m.browser.closeIdle(browseTimeout); err != nil {
				return err
			}
		}
	}
}

// Start begins a restore. audit is called with the receiving account before anything changes.
func (m *Manager) Start(
	from fsm.BackupPlace, in admin.RestoreRequest, audit func(context.Context, admin.RestoreJob) error,
) (admin.RestoreJob, error) {
	if restorers[in.Type] == nil {
		return admin.RestoreJob{}, fmt.Errorf("invalid resource type %q: expected one of %s",
			in.Type, strings.Join(slices.Sorted(maps.Keys(restorers)), ", "))
	}
	j := &job{Config: m.cfg, from: from, in: in, audit: audit, status: admin.RestoreJob{
		ID: digest(in), Type: in.Type, Source: in.ID, Started: m.cfg.Clock(), State: admin.RestoreOpening,
	}}
	m.mu.Lock()
	defer m.mu.Unlock()
	running := 0
	for _, other := range m.jobs {
		switch status := other.report(); {
		case status.Ended():
		case status.ID == j.status.ID:
			return status, nil
		default:
			running++
		}
	}
	if running == maxRunning {
		return admin.RestoreJob{}, fmt.Errorf("this node is running %d restores: wait for one to finish", running)
	}
	m.jobs = slices.DeleteFunc(m.jobs, func(other *job) bool { return other.report().ID == j.status.ID })
	if len(m.jobs) == maxListed {
		oldest := slices.IndexFunc(m.jobs, func(other *job) bool { return other.report().Ended() })
		m.jobs = slices.Delete(m.jobs, oldest, oldest+1)
	}
	m.jobs = append(m.jobs, j)
	m.queue <- j
	return j.report(), nil
}

// Jobs returns the latest restores, newest first.
func (m *Manager) Jobs() []admin.RestoreJob {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := []admin.RestoreJob{}
	for _, j := range slices.Backward(m.jobs) {
		out = append(out, j.report())
	}
	return out
}

// Cancel interrupts a restore, which can be resumed later.
func (m *Manager) Cancel(id string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, j := range m.jobs {
		if j.report().ID == id {
			j.cancel()
			return nil
		}
	}
	return fmt.Errorf("this node has no restore %q", id)
}

// digest identifies plain values.
func digest(values ...any) string {
	raw, _ := json.Marshal(values) //nolint:errcheck // they have come from JSON
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:12])
}
