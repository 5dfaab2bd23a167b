package dbagent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"

	"hive/internal/supervise"
)

// Intervals of the control loop.
const (
	pollInterval  = 250 * time.Millisecond // while it waits for the volume or for PostgreSQL
	retryInterval = 3 * time.Second
	idleInterval  = 10 * time.Second
)

// failuresToReport is how many attempts must fail in a row before the status says that the database has failed.
const failuresToReport = 3

type agent struct {
	boot Boot
	log  *slog.Logger
	host
	volume *volume
	wake   chan struct{}

	// Only the control loop uses these.
	server   *server // nil while PostgreSQL does not run
	failures int
	marks    marks
	cpu      cpuMeter

	mu     sync.Mutex // guards the fields below
	spec   *Spec      // nil until there is one
	stored []byte     // the last spec that was stored
	status Status
}

// Run is the agent's main function in a guest. It stops PostgreSQL cleanly when ctx ends.
func Run(ctx context.Context, log *slog.Logger) error {
	data, err := imds.New(imds.Options{}).GetUserData(ctx, nil)
	if err != nil {
		return fmt.Errorf("read the user data: %w", err)
	}
	defer data.Content.Close()
	var boot Boot
	if err := json.NewDecoder(data.Content).Decode(&boot); err != nil {
		return fmt.Errorf("parse the user data: %w", err)
	}
	h, err := guestHost()
	if err != nil {
		return err
	}
	a, err := newAgent(boot, h, log)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", fmt.Sprint(":", Port))
	if err != nil {
		return err
	}
	return supervise.All(ctx, a.control, a.backUp, func(ctx context.Context) error { return a.serve(ctx, l) })
}

func newAgent(boot Boot, h host, log *slog.Logger) (*agent, error) {
	a := &agent{boot: boot, log: log, host: h, volume: &volume{host: h, id: boot.Volume}, wake: make(chan struct{}, 1)}
	if err := a.loadCertificate(); err != nil {
		return nil, err
	}
	// After a failover, PostgreSQL starts without waiting for RDS.
	stored, err := os.ReadFile(a.specFile())
	if errors.Is(err, os.ErrNotExist) {
		return a, nil
	} else if err != nil {
		return nil, err
	}
	return a, json.Unmarshal(stored, &a.spec)
}

func (a *agent) specFile() string { return filepath.Join(a.etc, "spec.json") }

// accept takes a new Spec. Its credentials stay in memory.
func (a *agent) accept(spec Spec) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.configureBackups(spec); err != nil {
		return err
	}
	if spec.Certificate != "" {
		if err := a.setCertificateLocked(spec.Certificate); err != nil {
			return err
		}
		a.wakeUp()
	}
	a.spec = &spec
	stored, err := json.Marshal(withoutCredentials(spec))
	if err != nil || string(stored) == string(a.stored) {
		return err
	}
	if _, err := a.write(a.specFile(), stored); err != nil {
		return err
	}
	a.stored = stored
	a.wakeUp()
	return nil
}

func withoutCredentials(spec Spec) Spec {
	spec.Certificate, spec.Password.Verifier = "", ""
	if spec.Backups != nil {
		backups := *spec.Backups
		backups.Repository, spec.Backups = Repository{Bucket: backups.Bucket}, &backups
	}
	if spec.Origin != nil && spec.Origin.Restore != nil {
		origin := *spec.Origin
		origin.Restore, spec.Origin = &Repository{Bucket: origin.Restore.Bucket}, &origin
	}
	return spec
}

func (a *agent) wakeUp() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

func (a *agent) desired() *Spec {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.spec
}

func (a *agent) observed() Status {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.status
}

func (a *agent) report(change func(*Status)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(&a.status)
}

// errWait means that a step has to be repeated shortly, and that nothing is wrong.
var errWait = errors.New("not ready yet")

// control applies the Spec again and again.
func (a *agent) control(ctx context.Context) error {
	for ctx.Err() == nil {
		wait := idleInterval
		if spec := a.desired(); spec != nil {
			wait = a.conclude(a.reconcile(ctx, spec))
		}
		select {
		case <-time.After(wait):
		case <-a.wake:
		case <-a.server.ended():
		case <-ctx.Done():
		}
	}
	return a.server.stop()
}

// conclude reports the result of a pass, and returns the time until the next one.
func (a *agent) conclude(err error) time.Duration {
	if errors.Is(err, errWait) {
		return pollInterval
	}
	wait, problem := idleInterval, ""
	if a.failures++; err == nil {
		a.failures = 0
	} else {
		wait, problem = retryInterval, err.Error()
		a.log.Warn("reconciliation failed", "err", err)
	}
	a.report(func(s *Status) { s.Problem, s.Failed = problem, !s.Ready && a.failures >= failuresToReport })
	return wait
}

func (a *agent) reconcile(ctx context.Context, spec *Spec) error {
	if err := a.volume.open(ctx, spec.Origin != nil && !spec.Origin.Snapshot); err != nil {
		return err
	}
	// These come first, because they can make room for a server that cannot start.
	if err := errors.Join(a.volume.grow(ctx), a.volume.pruneLogs(logRetention(spec.Parameters)), a.measure()); err != nil {
		return err
	}
	if err := a.prepare(ctx, spec); err != nil {
		return err
	}
	err := a.runServer(ctx, spec)
	a.report(func(s *Status) { s.Ready = err == nil })
	if err == nil {
		err = a.setPassword(ctx, spec)
	}
	if err != nil {
		return err
	}
	a.report(func(s *Status) { s.Revision, s.Pending = spec.Revision, a.server.pending })
	return a.inspect(ctx)
}

// runServer starts PostgreSQL or reloads its configuration. It returns nil if the server accepts connections.
func (a *agent) runServer(ctx context.Context, spec *Spec) (err error) {
	if err := a.server.failure(); err != nil {
		a.server = nil
		return err
	}
	if a.server == nil {
		if a.server, err = a.start(ctx, a.startable(*spec)); err != nil {
			return err
		}
	}
	if !a.server.ready() {
		return errWait
	}
	proven, err := json.Marshal(a.server.started)
	if err == nil {
		_, err = a.write(a.provenFile(), proven)
	}
	return errors.Join(err, a.server.reload(spec))
}

func (a *agent) provenFile() string { return filepath.Join(a.etc, "proven.json") }

// startable returns the Spec to start with. After a failure, that has the parameters with which this guest last
// started. So a bad value that waited for a reboot does not turn a failover into an outage.
func (a *agent) startable(spec Spec) *Spec {
	var proven Parameters
	if text, err := os.ReadFile(a.provenFile()); err == nil && a.failures > 0 && json.Unmarshal(text, &proven) == nil {
		spec.Parameters = proven
	}
	return &spec
}

func (a *agent) setPassword(ctx context.Context, spec *Spec) error {
	want := spec.Password
	if want.Verifier != "" && want.ID != a.volume.read().PasswordID {
		_, err := a.sql(ctx, Superuser, fmt.Sprintf("ALTER ROLE %s LOGIN PASSWORD %s VALID UNTIL 'infinity'",
			identifier(spec.MasterUser), literal(want.Verifier)))
		if err == nil {
			err = a.volume.update(func(s *state) { s.PasswordID = want.ID })
		}
		if err != nil {
			return fmt.Errorf("set the master password: %w", err)
		}
	}
	a.report(func(s *Status) { s.PasswordID = a.volume.read().PasswordID })
	return nil
}

// inspect counts the connections, and advances the latest restorable time.
func (a *agent) inspect(ctx context.Context) error {
	out, err := a.sql(ctx, Superuser, `SELECT count(*), pg_snapshot_xmax(pg_current_snapshot()) FROM pg_stat_activity
		WHERE backend_type = 'client backend' AND usename <> current_user`)
	if err != nil {
		return err
	}
	var connections int
	var nextXID uint64
	if _, err := fmt.Sscan(out, &connections, &nextXID); err != nil {
		return fmt.Errorf("parse %q: %w", out, err)
	}
	a.report(func(s *Status) { s.Usage.Connections = connections })
	return a.mark(ctx, nextXID)
}
