package socket

import (
	"encoding/json"
	"net/http"

	"hive/node/admin"
)

// backup writes a backup and streams its steps.
func (d *door) backup(w http.ResponseWriter, r *http.Request) {
	var in admin.BackupRequest
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		d.answer(w, nil, err)
		return
	}
	d.stream(w, func(say func(admin.Progress)) error { return d.Backup(r.Context(), in, say) })
}
