package dbagent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// server is a process of PostgreSQL. The methods ended, failure and stop accept nil.
type server struct {
	*volume
	cmd     *exec.Cmd
	since   time.Time
	started Parameters
	pending bool // parameters wait for a restart

	done   chan struct{}
	err    error // of the process; these two can be read once done is closed
	stderr tail
}

// start starts PostgreSQL. flags override its configuration.
func (a *agent) start(ctx context.Context, spec *Spec, flags ...string) (*server, error) {
	if _, err := a.configure(spec, spec.Parameters.Values); err != nil {
		return nil, err
	}
	s := &server{volume: a.volume, since: time.Now(), started: spec.Parameters, done: make(chan struct{})}
	flags = append(flags, "-D", a.pgdata(), "--config-file="+a.configFile())
	s.cmd = a.command(context.WithoutCancel(ctx), filepath.Join(a.bin, "postgres"), flags...) // stop ends it
	s.cmd.Stderr = &s.stderr
	if err := s.cmd.Start(); err != nil {
		return nil, err
	}
	// Unsupervised: it only waits for the process.
	go func() {
		s.err = s.cmd.Wait()
		close(s.done)
	}()
	return s, nil
}

func (s *server) ended() <-chan struct{} {
	if s == nil {
		return nil
	}
	return s.done
}

// failure returns why the server has ended, or nil while it runs.
func (s *server) failure() error {
	select {
	case <-s.ended():
		logged, err := s.lastLog(s.since)
		return errors.Join(fmt.Errorf("PostgreSQL stopped: %s", append(s.stderr, logged...).cause()), err)
	default:
		return nil
	}
}

// Lines of postmaster.pid.
const (
	lockProcess = 0
	lockPort    = 3
	lockStatus  = 7
)

// lockLine returns a line of the server's lock file, or "" if there is none yet.
func (h host) lockLine(line int) string {
	text, err := os.ReadFile(filepath.Join(h.pgdata(), "postmaster.pid"))
	if lines := strings.Split(string(text), "\n"); err == nil && line < len(lines) {
		return strings.TrimSpace(lines[line])
	}
	return ""
}

// port returns the port of the running server.
func (h host) port() string { return h.lockLine(lockPort) }

func (s *server) ready() bool {
	return s.lockLine(lockProcess) == strconv.Itoa(s.cmd.Process.Pid) && s.lockLine(lockStatus) == "ready"
}

// await returns once the server accepts connections.
func (s *server) await(ctx context.Context) error {
	for !s.ready() {
		select {
		case <-time.After(pollInterval):
		case <-s.done:
			return s.failure()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// reload applies what can change without a restart.
func (s *server) reload(spec *Spec) error {
	values := inEffect(s.started, spec.Parameters)
	s.pending = !maps.Equal(values, spec.Parameters.Values) || s.started.Group != spec.Parameters.Group
	if changed, err := s.configure(spec, values); err != nil || !changed {
		return err
	}
	return s.cmd.Process.Signal(syscall.SIGHUP)
}

// stop makes a fast shutdown, which rolls back open transactions and writes a checkpoint.
func (s *server) stop() error {
	if s == nil {
		return nil
	}
	if err := s.cmd.Process.Signal(syscall.SIGINT); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-s.done
	return s.err
}
