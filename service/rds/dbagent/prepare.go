package dbagent

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// prepare gives a new DB instance its data. After an interruption it starts again.
func (a *agent) prepare(ctx context.Context, spec *Spec) (err error) {
	switch have, origin := a.volume.read().ID, spec.Origin; {
	case have == a.boot.ID:
		return nil
	case origin == nil || origin.Snapshot != (have != ""):
		return errors.New("the volume does not have the expected data")
	case origin.Snapshot:
		err = errors.Join(os.RemoveAll(a.logDir()), a.mkdir(a.logDir()))
	case origin.Restore != nil:
		err = a.restore(ctx, spec)
	default:
		err = a.initialize(ctx, spec)
	}
	if err != nil {
		return err
	}
	syscall.Sync()
	return a.volume.update(func(s *state) { *s = state{ID: a.boot.ID} })
}

func (a *agent) erase() error { return errors.Join(os.RemoveAll(a.pgdata()), a.mkdir(a.pgdata())) }

// privately runs fn while the server accepts no clients and archives nothing.
func (a *agent) privately(ctx context.Context, spec *Spec, fn func() error) error {
	// Without hot standby, the server is ready only once a recovery has ended, and its limits may be below the source's.
	s, err := a.start(ctx, spec, "--listen-addresses=", "--archive-mode=off", "--hot-standby=off")
	if err != nil {
		return err
	}
	if err = s.await(ctx); err == nil {
		err = fn()
	}
	if stopped := s.stop(); err == nil {
		return stopped
	}
	return err
}

// ownSettings shield the sessions of the agent and of pgBackRest from the tenant's parameters, and keep passwords out
// of logs and statistics.
var ownSettings = []string{
	"search_path = pg_catalog", "standard_conforming_strings = on", "default_transaction_read_only = off",
	"statement_timeout = 0", "lock_timeout = 0", "transaction_timeout = 0", "idle_session_timeout = 0",
	"synchronous_commit = on", "log_statement = none", "log_duration = off", "log_min_error_statement = panic",
	"log_min_duration_statement = -1", "log_min_duration_sample = -1", "log_transaction_sample_rate = 0",
	"pg_stat_statements.track = none",
}

func (a *agent) initialize(ctx context.Context, spec *Spec) error {
	if err := a.erase(); err != nil {
		return err
	}
	_, err := output(a.command(ctx, filepath.Join(a.bin, "initdb"), "--pgdata", a.pgdata(), "--username", Superuser,
		"--encoding=UTF8", "--locale=en_US.UTF-8", "--data-checksums", "--auth=reject", "--no-sync"))
	if err != nil {
		return err
	}
	statements := []string{"SET default_transaction_read_only = off", "SET statement_timeout = 0"}
	for _, setting := range ownSettings {
		statements = append(statements, "ALTER ROLE "+Superuser+" SET "+setting)
	}
	master := identifier(spec.MasterUser)
	statements = append(statements,
		"CREATE DATABASE "+Superuser+" STRATEGY file_copy", "REVOKE ALL ON DATABASE "+Superuser+" FROM PUBLIC",
		"CREATE ROLE rds_superuser",
		`GRANT pg_monitor, pg_signal_backend, pg_checkpoint, pg_maintain, pg_read_all_data, pg_write_all_data,
			pg_create_subscription, pg_use_reserved_connections TO rds_superuser WITH ADMIN OPTION`,
		"CREATE ROLE "+master+" LOGIN CREATEDB CREATEROLE REPLICATION",
		"GRANT rds_superuser TO "+master+" WITH ADMIN OPTION", "ALTER DATABASE postgres OWNER TO "+master)
	if name := spec.Origin.Database; name != "" && name != "postgres" {
		statements = append(statements, "CREATE DATABASE "+identifier(name)+" STRATEGY file_copy OWNER "+master)
	}
	return a.privately(ctx, spec, func() error {
		_, err := a.sql(ctx, "postgres", statements...)
		return err
	})
}

// restore replays the source's WAL up to a time. PostgreSQL fails if the WAL ends before that.
func (a *agent) restore(ctx context.Context, spec *Spec) error {
	if spec.Origin.Restore.AccessKey == "" {
		return errWait // the guest has restarted
	}
	if err := a.erase(); err != nil {
		return err
	}
	_, err := a.pgBackRest(ctx, sourceRepository, "restore", "--type=time", "--target-action=promote",
		"--target-timeline=current", "--target="+spec.Origin.Time.UTC().Format("2006-01-02 15:04:05.000+00"))
	if err == nil {
		err = a.privately(ctx, spec, func() error { return nil })
	}
	if err == nil {
		_, err = a.write(filepath.Join(a.pgdata(), "postgresql.auto.conf"), nil) // the settings of the recovery
	}
	return err
}
