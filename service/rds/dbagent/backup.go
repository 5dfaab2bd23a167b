package dbagent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// Names of pgBackRest's configurations.
const (
	ownRepository    = "backups"
	sourceRepository = "source"
)

func (h host) repositoryFile(name string) string { return filepath.Join(h.run, name+".conf") }

func (h host) repositoryFlags(name string) []string {
	return []string{"--config=" + h.repositoryFile(name), "--stanza=db"}
}

func (h host) pgBackRest(ctx context.Context, repository string, args ...string) (string, error) {
	return output(h.command(ctx, "pgbackrest", append(h.repositoryFlags(repository), args...)...))
}

// configureBackups writes the configurations of pgBackRest. Each of its runs reads the latest credentials.
func (h host) configureBackups(spec Spec) error {
	if b := spec.Backups; b != nil {
		if err := h.configureRepository(ownRepository, b.Repository, b.Days, spec.Port); err != nil {
			return err
		}
	}
	if spec.Origin == nil || spec.Origin.Restore == nil {
		return os.RemoveAll(h.repositoryFile(sourceRepository))
	}
	return h.configureRepository(sourceRepository, *spec.Origin.Restore, 1, spec.Port)
}

func (h host) configureRepository(name string, r Repository, days, port int) error {
	ca := filepath.Join(h.run, "cluster-ca.pem")
	if _, err := h.write(ca, []byte(r.CA)); err != nil {
		return err
	}
	lines := []string{
		"[global]", "log-level-file=off", "log-level-console=off", "log-level-stderr=error", "lock-path=" + h.run,
		"spool-path=" + h.run, "compress-type=zst", "compress-level=1", "start-fast=y", "repo1-bundle=y",
		"repo1-retention-full-type=time", fmt.Sprint("repo1-retention-full=", days),
		"repo1-type=s3", "repo1-path=/", "repo1-s3-endpoint=aws.internal", "repo1-s3-uri-style=path",
		"repo1-storage-ca-file=" + ca, "repo1-s3-bucket=" + r.Bucket, "repo1-s3-region=" + r.Region,
		"repo1-s3-key=" + r.AccessKey, "repo1-s3-key-secret=" + r.SecretKey, "repo1-s3-token=" + r.SessionToken,
	}
	if r.Passphrase != "" {
		lines = append(lines, "repo1-cipher-type=aes-256-cbc", "repo1-cipher-pass="+r.Passphrase)
	}
	lines = append(lines, "[db]", "pg1-path="+h.pgdata(), "pg1-socket-path="+h.run, fmt.Sprint("pg1-port=", port),
		"pg1-user="+Superuser, "pg1-database="+Superuser, "")
	_, err := h.write(h.repositoryFile(name), []byte(strings.Join(lines, "\n")))
	return err
}

// backup is an entry in the output of `pgbackrest info`.
type backup struct {
	Type      string
	Timestamp struct{ Start, Stop int64 }
}

const (
	day            = 24 * time.Hour
	backupInterval = 2 * time.Second
	backupRetry    = 30 * time.Second
)

// dueBackup returns the type of the backup that should start now, or "". have is ordered by time.
func dueBackup(have []backup, b *Backups, now time.Time) string {
	var last, full time.Time
	for _, x := range have {
		if last = time.Unix(x.Timestamp.Start, 0); x.Type == "full" {
			full = last
		}
	}
	const minutes = 24 * 60
	sinceStart := (now.UTC().Hour()*60 + now.UTC().Minute() - b.From + minutes) % minutes
	inWindow, age := sinceStart < (b.To-b.From+minutes)%minutes, now.Sub(last)
	switch {
	case age < day+2*time.Hour && (!inWindow || age <= time.Duration(sinceStart+1)*time.Minute):
		return ""
	case now.Sub(full) > time.Duration(min(b.Days, 7))*day-day/2: // only whole sets expire
		return "full"
	}
	return "diff"
}

// backUp takes the base backups: one at once, and then one a day.
func (a *agent) backUp(ctx context.Context) error {
	var bucket string // that have describes
	var have []backup
	for {
		wait := backupInterval
		if spec := a.desired(); spec != nil && spec.Backups != nil && spec.Backups.AccessKey != "" && a.observed().Ready {
			var err error
			if want := spec.Backups.Bucket; bucket != want {
				if have, err = a.listAfter(ctx, want, "stanza-create"); err == nil {
					bucket = want
				}
			} else if kind := dueBackup(have, spec.Backups, time.Now()); kind != "" {
				if have, err = a.listAfter(ctx, want, "backup", "--type="+kind); err != nil {
					bucket = ""
				}
			}
			if err != nil && ctx.Err() == nil {
				a.log.Warn("backup failed", "err", err)
				a.report(func(s *Status) { s.Backups.Problem = err.Error() })
				wait = backupRetry
			}
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil
		}
	}
}

// listAfter runs a command of pgBackRest, and then lists and reports the backups.
func (a *agent) listAfter(ctx context.Context, bucket string, command ...string) ([]backup, error) {
	if _, err := a.pgBackRest(ctx, ownRepository, command...); err != nil {
		return nil, err
	}
	out, err := a.pgBackRest(ctx, ownRepository, "info", "--output=json")
	if err != nil {
		return nil, err
	}
	var stanzas [1]struct{ Backup []backup }
	if err := json.Unmarshal([]byte(out), &stanzas); err != nil {
		return nil, fmt.Errorf("pgbackrest info: %w", err)
	}
	have := stanzas[0].Backup
	a.report(func(s *Status) {
		if s.Backups.Bucket != bucket {
			s.Backups = BackupStatus{Bucket: bucket}
		}
		if command[0] == "backup" {
			s.Backups.Problem = ""
		}
		if len(have) > 0 { // a restore needs a backup that ended in an earlier second
			s.Backups.Earliest = time.Unix(have[0].Timestamp.Stop+1, 0)
		}
	})
	a.wakeUp()
	return have, nil
}

// Intervals of marks. Each ends a WAL segment, so an idle database gets fewer.
const (
	busyMark = time.Minute
	idleMark = 5 * time.Minute
)

// marks advance the latest restorable time. A recovery stops at the first commit after its target. So the agent
// commits a transaction and switches the WAL segment. Once that is archived, every earlier time can be restored.
type marks struct {
	at      time.Time
	xid     uint64
	segment string // "" once it is archived
}

func (a *agent) mark(ctx context.Context, nextXID uint64) error {
	m, backups := &a.marks, a.observed().Backups
	if want := a.desired().Backups; want == nil || want.Bucket != backups.Bucket || backups.Earliest.IsZero() {
		*m = marks{}
		return nil
	}
	age := time.Since(m.at)
	if m.segment != "" {
		switch _, err := os.Stat(filepath.Join(a.pgdata(), "pg_wal/archive_status", m.segment+".ready")); {
		case errors.Is(err, os.ErrNotExist):
			m.segment = ""
			a.report(func(s *Status) { s.Backups.Latest = m.at })
		case err == nil && age > busyMark:
			return a.checkArchiving(ctx)
		default:
			return err
		}
	}
	idle := nextXID == m.xid+1
	if recent := age < busyMark || idle && age < idleMark; recent && !m.at.Before(backups.Earliest) {
		return nil
	}
	out, err := a.sql(ctx, Superuser, "SELECT floor(extract(epoch FROM clock_timestamp())), pg_current_xact_id()",
		"SELECT pg_walfile_name(pg_switch_wal())")
	if err != nil {
		return err
	}
	var seconds int64
	if _, err := fmt.Sscan(out, &seconds, &m.xid, &m.segment); err != nil {
		return fmt.Errorf("parse %q: %w", out, err)
	}
	m.at = time.Unix(seconds, 0)
	return nil
}

// exitDuplicate is pgBackRest's exit code for a segment that the repository has with other content.
const exitDuplicate = 45

// checkArchiving archives the oldest waiting segment, to learn why PostgreSQL has not.
func (a *agent) checkArchiving(ctx context.Context) error {
	waiting, err := filepath.Glob(filepath.Join(a.pgdata(), "pg_wal/archive_status/*.ready"))
	if err != nil || len(waiting) == 0 {
		return err
	}
	segment := filepath.Join(a.pgdata(), "pg_wal", strings.TrimSuffix(filepath.Base(waiting[0]), ".ready"))
	_, err = a.pgBackRest(ctx, ownRepository, "archive-push", segment)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == exitDuplicate {
		a.report(func(s *Status) { s.Backups.Diverged = true })
	}
	return err
}
