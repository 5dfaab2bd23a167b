package socket

import (
	"net/http"

	"hive/node/admin"
)

func (d *door) usage(r *http.Request) ([]admin.DailyUsage, error) {
	q := r.URL.Query()
	return d.DailyUsage(q.Get("from"), q.Get("to"), q.Get("account"))
}

func (d *door) usageCSV(w http.ResponseWriter, r *http.Request) {
	all, err := d.usage(r)
	if err != nil {
		d.answer(w, nil, err)
		return
	}
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	if err := admin.WriteUsageCSV(w, all); err != nil {
		d.log.Info("cannot send the usage", "err", err)
	}
}
