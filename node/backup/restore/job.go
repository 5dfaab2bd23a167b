package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/internal/supervise"
	"hive/node/admin"
)

// Each restorer checks the request and verifies the data, then calls job.begin, and only then changes the cluster. It
// returns the ID of the new resource.
var restorers = map[string]func(*job, context.Context, *fsm.View) (string, error){
	admin.RestoreInstance: (*job).instance,
	admin.RestoreVolume:   (*job).volume,
	admin.RestoreDatabase: (*job).database,
	admin.RestoreBucket:   (*job).objects,
	admin.RestorePrefix:   (*job).objects,
	admin.RestoreObject:   (*job).objects,
	admin.RestoreSecret:   (*job).secret,
}

// job is the restore of one resource.
type job struct {
	Config
	Services
	from  fsm.BackupPlace
	in    admin.RestoreRequest
	audit func(context.Context, admin.RestoreJob) error
	read  atomic.Int64

	source   *source
	blobs    *blobs
	original admin.SavedResource
	account  fsm.AccountID // that receives it
	token    string        // the value of markerTag

	mu        sync.Mutex // guards the fields below
	status    admin.RestoreJob
	cancelled bool
	stop      context.CancelCauseFunc
}

var errCancelled = errors.New("the restore was cancelled")

func (j *job) update(change func(*admin.RestoreJob)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(&j.status)
}

func (j *job) report() (out admin.RestoreJob) {
	j.update(func(s *admin.RestoreJob) { out = *s })
	out.Read = j.read.Load()
	return out
}

const maxNotes = 100

func (j *job) note(format string, args ...any) {
	j.update(func(s *admin.RestoreJob) {
		if len(s.Notes) < maxNotes {
			s.Notes = append(s.Notes, fmt.Sprintf(format, args...))
		}
	})
}

func (j *job) cancel() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.cancelled = true
	if j.stop != nil {
		j.stop(errCancelled)
	}
}

func (j *job) run(ctx context.Context) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	j.mu.Lock()
	j.stop = stop
	if j.cancelled {
		stop(errCancelled)
	}
	j.mu.Unlock()

	err := supervise.Guard(ctx, "restores", func() error { return j.restore(ctx) })
	j.in, j.source, j.blobs = admin.RestoreRequest{}, nil, nil // they have the keys
	j.update(func(s *admin.RestoreJob) {
		if err == nil {
			s.State = admin.RestoreCompleted
			return
		}
		outcome := "Nothing was changed."
		if s.State == admin.RestoreCopying {
			outcome = "To resume, repeat the restore from backup " + s.Backup + "."
		}
		cause := cmp.Or(context.Cause(ctx), err).Error()
		s.State, s.Error = admin.RestoreFailed, strings.TrimSuffix(cause, ".")+". "+outcome
	})
}

func (j *job) restore(ctx context.Context) (err error) {
	store, err := j.Open(j.from)
	if err != nil {
		return err
	}
	if j.source, err = openSource(ctx, countingStore{store, &j.read}, j.in.Source, j.Dir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, j.source.close()) }()
	if j.source.Data == nil && j.in.Type != admin.RestoreSecret {
		return fmt.Errorf("backup %s contains only metadata: choose one that was created with --data", j.source.Name)
	}
	if j.blobs, err = newBlobs(j.source); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, j.blobs.spool.Close()) }()
	return j.source.control.View(func(saved *fsm.View) (err error) {
		if j.original, err = find(saved, j.in); err != nil {
			return err
		}
		if err := j.live(ctx, j.chooseAccount); err != nil {
			return err
		}
		// The key makes the token unpredictable, so no tenant can prepare a resource that a restore would write to.
		j.token = digest(j.source.SealKey, j.source.Name, j.in.Source.Time, j.original, j.account, j.in.As, j.in.KMSKey)
		j.update(func(s *admin.RestoreJob) {
			s.State, s.Backup, s.Account = admin.RestoreVerifying, j.source.Name, j.account
		})
		id, err := restorers[j.in.Type](j, ctx, saved)
		j.update(func(s *admin.RestoreJob) { s.Restored = id })
		return err
	})
}

// begin ends the phase in which nothing changes.
func (j *job) begin(ctx context.Context) error {
	if err := j.audit(ctx, j.report()); err != nil {
		return err
	}
	j.update(func(s *admin.RestoreJob) { s.State = admin.RestoreCopying })
	return nil
}

// live reads the current state of this cluster.
func (j *job) live(ctx context.Context, read func(*fsm.View) error) error {
	if err := j.Control.ReadIndex(ctx); err != nil {
		return err
	}
	return j.Control.View(read)
}

// call runs the operation that an input is for, as the root user of an account.
func (j *job) call(ctx context.Context, account fsm.AccountID, in any) error {
	input := reflect.TypeOf(in).Elem()
	name := strings.TrimSuffix(input.Name(), "Input")
	_, err := j.Handlers[path.Base(input.PkgPath())][name](ctx, principal.RootOf(string(account), j.Region), in)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}
