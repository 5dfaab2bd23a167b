package node

import (
	"errors"
	"io"
	"io/fs"
	"net/http"

	"hive/fsm"
	"hive/node/backup/archive"
	"hive/node/internal/httpjson"
)

// serveBackupFiles hands operators the files of the backups at the place of the plan, whose credentials only nodes have. Without a name, it
// lists them.
func (n *Node) serveBackupFiles(w http.ResponseWriter, r *http.Request) {
	var plan fsm.BackupPlan
	err := n.control.View(func(v *fsm.View) error { plan = fsm.BackupPlanOf(v); return nil })
	if err == nil && plan.To.Directory == "" && plan.To.Bucket == "" {
		err = errors.New("there is no place for backups yet: name one with --from, or for good with `hive backup schedule`")
	}
	var from archive.Store
	if err == nil {
		from, err = n.backupStore(plan.To)
	}
	if err != nil {
		httpjson.Error(w, n.log, http.StatusConflict, err)
		return
	}
	name := r.PathValue("name")
	if name == "" {
		files, err := from.List(r.Context(), r.URL.Query().Get("prefix"))
		if err != nil {
			httpjson.Error(w, n.log, http.StatusConflict, err)
			return
		}
		httpjson.Write(w, n.log, files)
		return
	}
	if !fs.ValidPath(name) {
		httpjson.Error(w, n.log, http.StatusBadRequest, errors.New("no file of a backup has this name"))
		return
	}
	file, err := from.Get(r.Context(), name)
	if errors.Is(err, fs.ErrNotExist) {
		httpjson.Error(w, n.log, http.StatusNotFound, err)
		return
	}
	if err != nil {
		httpjson.Error(w, n.log, http.StatusConflict, err)
		return
	}
	defer file.Close()
	if _, err := io.Copy(w, file); err != nil {
		n.log.Info("a file of a backup was not sent whole", "file", name, "err", err)
		panic(http.ErrAbortHandler) // the reader must notice
	}
}
