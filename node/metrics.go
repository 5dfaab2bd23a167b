package node

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"hive/fsm"
	"hive/internal/metrics"
	"hive/node/cluster"
)

// serveMetrics answers Prometheus, on ports that tenants reach too. So it asks for the cluster's token.
func (n *Node) serveMetrics(w http.ResponseWriter, r *http.Request) {
	given, bearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !bearer || !n.mayScrape(r.Context(), given) {
		w.Header().Set("WWW-Authenticate", `Bearer realm="hive metrics"`)
		http.Error(w, "a bearer token is required: get it with `hive metrics token`", http.StatusUnauthorized)
		return
	}
	n.sendMetrics(w, r)
}

// mayScrape asks the others only if the token is not the one that this node knows: it may have missed the change.
func (n *Node) mayScrape(ctx context.Context, given string) bool {
	if n.isScrapeToken(given) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, scrapeTokenWithin)
	defer cancel()
	return leaseReads{n.control}.ReadIndex(ctx) == nil && n.isScrapeToken(given)
}

// scrapeTokenWithin is how long a node looks for a newer token.
const scrapeTokenWithin = time.Second

// isScrapeToken compares in a time that tells nothing of the token.
func (n *Node) isScrapeToken(given string) bool {
	var want []byte
	err := n.control.Recall(func(v *fsm.View) error {
		have, ok := fsm.ScrapeTokenOf(v)
		if !ok {
			return nil
		}
		var err error
		want, err = n.box.Open(have.Token, fsm.ScrapeTokenContext)
		return err
	})
	if err != nil {
		n.log.Warn("cannot read the metrics token", "err", err)
		return false
	}
	a, b := sha256.Sum256(want), sha256.Sum256([]byte(given))
	return subtle.ConstantTimeCompare(a[:], b[:]) == 1 && len(want) > 0
}

// sendMetrics answers callers that are trusted already: operators and peers.
func (n *Node) sendMetrics(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	promhttp.HandlerFor(n.scrape(), promhttp.HandlerOpts{
		ErrorHandling:      promhttp.ContinueOnError,
		ErrorLog:           slog.NewLogLogger(n.log.Handler(), slog.LevelError),
		DisableCompression: true,
	}).ServeHTTP(w, r)
}

// scrape collects the node's metrics. It never waits for a disk.
func (n *Node) scrape() prometheus.Gatherer {
	p := &metrics.Page{}
	p.Set("hive_node_info", 1, string(n.cfg.Node), cluster.Version)
	p.Set("hive_start_time_seconds", float64(n.began.UnixMilli())/1000)
	p.Flag("hive_ready", n.ready() == nil && len(n.serving.list()) > 0)
	p.Set("hive_certificate_expiry_seconds", float64(n.identity.Certificate().Leaf.NotAfter.Unix()))
	n.tellClock(p)
	n.tellMembers(p)
	n.tellBackup(p)
	n.addCertificateMetrics(p)
	n.tellWorkers(p)
	p.Set("hive_trace_spans_dropped_total", float64(n.traces.Dropped()))
	n.tellGroups(p)
	n.tellShards(p)
	n.tellVolumes(p)
	n.tellGuests(p)
	if err := metrics.TellProcess(p); err != nil {
		n.log.Warn("some process metrics are missing", "err", err)
	}
	return n.metrics.With(p)
}
