package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"hive/fsm"
	"hive/node/backup/archive"
	"hive/node/internal/httpjson"
)

var errSuspended = errors.New("this cluster was restored, and the backup location belongs to the original: " +
	"run `hive backup promote` if the original is gone, or specify another location with --to")

// claimTimeout limits the wait for an unresponsive backup location.
const claimTimeout = time.Minute

// Claim implements operator.Backups.
func (m *Manager) Claim(ctx context.Context, place fsm.BackupPlace, create, takeOver bool) error {
	_, err := m.claimLocation(ctx, place, archive.Claimant{Cluster: m.cfg.Cluster, Create: create, TakeOver: takeOver})
	return err
}

// openLocation opens the plan's location for writing.
func (m *Manager) openLocation(ctx context.Context, plan fsm.BackupPlan) (archive.Store, error) {
	if plan.Suspended {
		return nil, errSuspended
	}
	return m.claimLocation(ctx, plan.To, archive.Claimant{
		Cluster: m.cfg.Cluster, Create: !plan.HasUsed(plan.To.Directory),
	})
}

func (m *Manager) claimLocation(
	ctx context.Context, place fsm.BackupPlace, who archive.Claimant,
) (archive.Store, error) {
	store, err := m.OpenStore(place)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	if store, err = archive.Claim(ctx, store, who); err != nil {
		return nil, fmt.Errorf("on %s: %w", m.cfg.Node, err)
	}
	return store, nil
}

// checkDirectory reports whether the schedule's directory is usable, and records changes of that in the plan. So the
// status shows an unmounted share at once, and not when the next backup is due.
func (m *Manager) checkDirectory(ctx context.Context, plan fsm.BackupPlan) (usable bool, err error) {
	if plan.Every == 0 || plan.To.Directory == "" {
		return true, nil
	}
	_, failure := m.openLocation(ctx, plan)
	refused, recorded := false, false
	for _, cause := range []error{archive.ErrUnmounted, archive.ErrOtherOwner} {
		refused, recorded = refused || errors.Is(failure, cause), recorded || strings.Contains(plan.Cause, cause.Error())
	}
	switch {
	case refused && plan.Cause != failure.Error():
		err = m.updatePlan(ctx, func(p *fsm.BackupPlan) { p.Failed, p.Cause = m.cfg.Clock.Now().Unix(), failure.Error() })
	case failure == nil && recorded:
		err = m.updatePlan(ctx, func(p *fsm.BackupPlan) { p.Failed, p.Cause = 0, "" })
	}
	return !refused, err // the next backup reports other failures
}

// OpenStore returns the store at a location, without claiming it.
func (m *Manager) OpenStore(p fsm.BackupPlace) (archive.Store, error) {
	secret := []byte(nil)
	if p.Bucket != "" {
		var err error
		if secret, err = m.cfg.Sealer.Open(p.Secret, fsm.BackupSecret); err != nil {
			return nil, fmt.Errorf("secret key of the backup location: %w", err)
		}
	}
	store, err := archive.At(p, string(secret))
	if bucket, ok := store.(*archive.Bucket); ok {
		bucket.Clock = m.cfg.Clock.Now
	}
	return store, err
}

// ServeFiles serves the files at the plan's location, whose credentials only nodes have. Without a name, it lists them.
func (m *Manager) ServeFiles(w http.ResponseWriter, r *http.Request) {
	var plan fsm.BackupPlan
	err := m.cfg.Control.View(func(v *fsm.View) error { plan = fsm.BackupPlanOf(v); return nil })
	if err == nil && plan.To.Directory == "" && plan.To.Bucket == "" {
		err = errors.New("no backup location is configured: specify one with --from, or configure one with `hive backup schedule`")
	}
	var from archive.Store
	if err == nil {
		from, err = m.OpenStore(plan.To)
	}
	if err != nil {
		httpjson.Error(w, m.cfg.Log, http.StatusConflict, err)
		return
	}
	name := r.PathValue("name")
	if name == "" {
		files, err := from.List(r.Context(), r.URL.Query().Get("prefix"))
		if err != nil {
			httpjson.Error(w, m.cfg.Log, http.StatusConflict, err)
			return
		}
		httpjson.Write(w, m.cfg.Log, files)
		return
	}
	if !fs.ValidPath(name) {
		httpjson.Error(w, m.cfg.Log, http.StatusBadRequest, errors.New("no such backup file"))
		return
	}
	file, err := from.Get(r.Context(), name)
	if errors.Is(err, fs.ErrNotExist) {
		httpjson.Error(w, m.cfg.Log, http.StatusNotFound, err)
		return
	}
	if err != nil {
		httpjson.Error(w, m.cfg.Log, http.StatusConflict, err)
		return
	}
	defer file.Close()
	if _, err := io.Copy(w, file); err != nil {
		m.cfg.Log.Info("cannot send the complete backup file", "file", name, "err", err)
		panic(http.ErrAbortHandler) // the reader must notice
	}
}
