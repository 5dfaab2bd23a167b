package dbagent

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"maps"
	"net"
	"net/http/httptest"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The long tests in test/ run the agent in a guest, with PostgreSQL and pgBackRest.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startAgent(t *testing.T) (*agent, Client) {
	me, err := user.Current()
	must(t, err)
	h, hash := host{etc: t.TempDir(), run: t.TempDir(), data: t.TempDir()}, sha256.Sum256([]byte("token"))
	must(t, h.setUp(me.Username))
	a, err := newAgent(Boot{ID: "db-1", TokenHash: hash[:]}, h, slog.New(slog.DiscardHandler))
	must(t, err)
	must(t, a.volume.load())
	server := httptest.NewServer(a.handler())
	t.Cleanup(server.Close)
	return a, Client{Token: "token", Dial: func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
	}}
}

func TestOnlyTheTokenOpensTheAgentAndOnlyItsLogs(t *testing.T) {
	a, client := startAgent(t)
	must(t, os.WriteFile(filepath.Join(a.logDir(), "log"), []byte("0123456789"), 0o600))
	must(t, os.Symlink(a.keyFile(), filepath.Join(a.logDir(), "link")))
	if text, err := client.ReadLog(t.Context(), LogPosition{"log", 2}, 3); err != nil || string(text) != "234" {
		t.Errorf("got %q, %v", text, err)
	}
	for _, name := range []string{"link", "../state.json"} {
		if _, err := client.ReadLog(t.Context(), LogPosition{File: name}, 99); err == nil {
			t.Errorf("%s was read", name)
		}
	}
	client.Token = "guess"
	if err := client.Apply(t.Context(), Spec{}); err == nil || a.desired() != nil {
		t.Errorf("a wrong token: %v", err)
	}
}

func TestARestartKeepsTheSpecWithoutItsCredentials(t *testing.T) {
	a, client := startAgent(t)
	secret := Repository{Bucket: "b", Passphrase: "hidden", SecretKey: "hidden", SessionToken: "hidden"}
	must(t, client.Apply(t.Context(), Spec{
		Revision: 7, Password: Password{"1", "hidden"}, Backups: &Backups{Repository: secret}, Origin: &Origin{Restore: &secret},
	}))
	stored, err := os.ReadFile(a.specFile())
	must(t, err)
	again, err := newAgent(a.boot, a.host, a.log)
	must(t, err)
	if strings.Contains(string(stored), "hidden") || again.desired().Revision != 7 || a.desired().Backups.SecretKey != "hidden" {
		t.Errorf("the disk has %s", stored)
	}
}

func TestDataIsNeverErasedUnlessItIsIncomplete(t *testing.T) {
	for _, c := range []struct {
		owner  string
		origin *Origin
	}{{"", nil}, {"db-2", nil}, {"db-2", &Origin{}}, {"", &Origin{Snapshot: true}}} {
		a, _ := startAgent(t)
		must(t, a.mkdir(a.pgdata()+"/base"))
		must(t, a.volume.update(func(s *state) { s.ID = c.owner }))
		if err := a.prepare(t.Context(), &Spec{Origin: c.origin}); err == nil {
			t.Errorf("%+v is accepted", c)
		}
		_, err := os.Stat(a.pgdata() + "/base")
		must(t, err)
	}
}

func TestDeferredParametersKeepTheirValues(t *testing.T) {
	started := Parameters{Group: "g", Values: map[string]string{"static": "1", "dynamic": "1"}}
	now := Parameters{Group: "g", Values: map[string]string{"static": "2", "dynamic": "2", "new": "2"}, Deferred: []string{"static", "new"}}
	if got := inEffect(started, now); !maps.Equal(got, map[string]string{"static": "1", "dynamic": "2"}) {
		t.Errorf("got %v", got)
	}
	if now.Group = "other"; !maps.Equal(inEffect(started, now), started.Values) {
		t.Error("another group applies without a restart")
	}
}

func TestNoValueEscapesItsSetting(t *testing.T) {
	settings := host{}.settings(&Spec{}, map[string]string{"ssl": "off", "search_path": "a\\'\nb", "rds.force_ssl": "0"})
	if text := formatSettings(settings); !strings.Contains(text, `search_path = 'a\\''\nb'`) || settings["ssl"] != "on" || strings.Contains(text, "rds.") {
		t.Errorf("got\n%s", text)
	}
}

func TestOneBackupADayInTheWindow(t *testing.T) {
	var have []backup
	var got []string
	start := time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	for now := start; now.Before(start.Add(5 * day)); now = now.Add(time.Minute) {
		if kind := dueBackup(have, &Backups{Days: 3, From: 23*60 + 45, To: 15}, now); kind != "" {
			x := backup{Type: kind}
			x.Timestamp.Start = now.Unix()
			have, got = append(have, x), append(got, now.Format("2 15:04 ")+kind)
		}
	}
	if want := "1 12:00 full, 1 23:45 diff, 2 23:45 diff, 3 23:45 diff, 4 23:45 full, 5 23:45 diff"; strings.Join(got, ", ") != want {
		t.Errorf("got %q", got)
	}
}
