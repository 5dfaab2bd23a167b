package alert

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"hive/fsm"
	"hive/internal/mailer"
	"hive/internal/supervise"
	"hive/internal/words"
	"hive/node/admin"
)

// Names of the destinations that are not e-mail addresses.
const (
	toEvents    = "events"
	toWebhook   = "webhook"
	toHeartbeat = "heartbeat"
)

const (
	sendTimeout = 20 * time.Second
	retryAfter  = time.Minute
)

type failure struct {
	cause string
	last  time.Time
}

type sendFunc func(context.Context, message) error

// destinations returns those outside the cluster.
func (m *Manager) destinations(s *settings) map[string]sendFunc {
	all := map[string]sendFunc{}
	for _, address := range s.emails {
		all[address] = func(ctx context.Context, x message) error {
			letter := mailer.Message{Sender: "Hive", To: address, Subject: x.subject(), Text: x.text(), Date: m.cfg.Clock()}
			return m.cfg.Mail.Send(ctx, letter)[0]
		}
	}
	if s.webhook != "" {
		all[toWebhook] = func(ctx context.Context, x message) error {
			body, err := json.Marshal(x.payload())
			if err != nil {
				return err
			}
			return m.request(ctx, http.MethodPost, s.webhook, body)
		}
	}
	return all
}

// deliver sends one message to each destination that is owed something, and reports whether there was any.
func (m *Manager) deliver(ctx context.Context, status admin.Status) (tried bool) {
	s := m.settings.Load()
	all := m.destinations(s)
	if s.standby {
		clear(all)
	}
	if s.events {
		all[toEvents] = m.publish
	}
	owed := []string{toHeartbeat}
	var sending supervise.WaitGroup
	for to, send := range all {
		due, failed := m.pending(to)
		if len(due) == 0 {
			continue
		}
		if owed = append(owed, to); time.Since(failed) < retryAfter {
			continue
		}
		tried = true
		sending.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, sendTimeout)
			defer cancel()
			m.settle(to, due, send(ctx, message{status, due}))
		})
	}
	sending.Wait()
	m.keepFailures(owed)
	return tried
}

func (m *Manager) pending(to string) (due []entry, lastFailure time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ledger.due(to), m.failures[to].last
}

func (m *Manager) settle(to string, sent []entry, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.failures[to] = failure{words.Printable(err.Error()), time.Now()}
		return
	}
	delete(m.failures, to)
	m.ledger.delivered(to, sent)
}

func (m *Manager) keepFailures(of []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.failures, func(to string, _ failure) bool { return !slices.Contains(of, to) })
}

// Troubles lists the destinations that this node cannot reach.
func (m *Manager) Troubles() (out []admin.Trouble) {
	mail := m.cfg.Mail.Failure()
	if mail != nil {
		out = append(out, admin.Trouble{Kind: admin.TroubleMail, Cause: words.Printable(mail.Error())})
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, to := range slices.Sorted(maps.Keys(m.failures)) {
		if to != toEvents && (mail == nil || !strings.Contains(to, "@")) { // events only wait for a leader
			out = append(out, admin.Trouble{Kind: admin.TroubleAlerts, Worker: to, Cause: m.failures[to].cause})
		}
	}
	return out
}

// heartbeat pauses while alerts cannot leave, so that the outside monitor reports that too.
func (m *Manager) heartbeat(ctx context.Context) {
	s := m.settings.Load()
	m.mu.Lock()
	blocked := slices.ContainsFunc(slices.Collect(maps.Keys(m.failures)), func(to string) bool {
		return to != toHeartbeat && to != toEvents
	})
	m.mu.Unlock()
	var err error
	if s.heartbeat != "" && !s.standby && !blocked {
		err = m.request(ctx, http.MethodGet, s.heartbeat, nil)
	}
	m.settle(toHeartbeat, nil, err)
}

// request follows no redirect, and keeps the URL out of its errors.
func (m *Manager) request(ctx context.Context, method, url string, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return errors.New("the URL is not valid")
	}
	if password, ok := r.URL.User.Password(); ok {
		r.SetBasicAuth(r.URL.User.Username(), password)
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	response, err := m.cfg.Outside.RoundTrip(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("it returned status %d", response.StatusCode)
	}
	return nil
}

// publish records the changes, from which the state machine makes events.
func (m *Manager) publish(ctx context.Context, x message) error {
	if err := m.cfg.Control.ReadIndex(ctx); err != nil {
		return err
	}
	for _, e := range x.entries {
		var cmd fsm.Command
		err := m.cfg.Control.View(func(v *fsm.View) error {
			d := fsm.NewDraft(v)
			switch _, open := fsm.OpenProblems.Read(d, e.ID); {
			case open == e.firing():
				return nil
			case open:
				fsm.OpenProblems.Remove(d, e.ID)
			default:
				fsm.OpenProblems.Save(d, e.ID, fsm.OpenProblem{Summary: e.What, Remedy: e.Do})
			}
			cmd = d.Command()
			return nil
		})
		if cmd != nil {
			err = m.cfg.Control.Propose(ctx, cmd)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Test sends a test message from this node to every destination, and returns their names.
func (m *Manager) Test(ctx context.Context) ([]string, error) {
	status, err := m.cfg.LocalStatus(ctx)
	if err := errors.Join(err, m.loadSettings()); err != nil {
		return nil, err
	}
	s := m.settings.Load()
	all := m.destinations(s)
	if s.heartbeat != "" {
		all[toHeartbeat] = func(ctx context.Context, _ message) error { return m.request(ctx, http.MethodGet, s.heartbeat, nil) }
	}
	if len(all) == 0 {
		return nil, errors.New("no destination is configured: see `hive alert configure --help`")
	}
	names := slices.Sorted(maps.Keys(all))
	for _, to := range names {
		if failure := all[to](ctx, message{status: status}); failure != nil {
			err = errors.Join(err, fmt.Errorf("the test message did not reach %s: %w", to, failure))
		}
	}
	return names, err
}
