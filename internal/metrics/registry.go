package metrics

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// buckets are the upper bounds of every histogram, in seconds.
var buckets = []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30}

// Registry holds the counters and histograms of a node. It is safe for concurrent use.
type Registry struct {
	Slow                             Slow
	Traffic                          Traffic
	RaftDisk, ObjectDisk, VolumeDisk *Disk
	ProposalSeconds                  *prometheus.HistogramVec
	FailedProposals                  *prometheus.CounterVec

	registry                 *prometheus.Registry
	requests, received, sent *prometheus.CounterVec
	requestSeconds           *prometheus.HistogramVec
}

// NewRegistry returns a registry in which nothing is counted yet.
func NewRegistry() *Registry {
	r := &Registry{registry: prometheus.NewRegistry()}
	r.requests, r.requestSeconds = r.counter("hive_api_requests_total"), r.histogram("hive_api_request_seconds")
	r.received, r.sent = r.counter("hive_api_received_bytes_total"), r.counter("hive_api_sent_bytes_total")
	r.ProposalSeconds = r.histogram("hive_raft_proposal_seconds")
	r.FailedProposals = r.counter("hive_raft_proposals_failed_total")
	read, written := r.counter("hive_disk_read_bytes_total"), r.counter("hive_disk_written_bytes_total")
	failed, syncs := r.counter("hive_disk_errors_total"), r.histogram("hive_disk_sync_seconds")
	disk := func(part string) *Disk {
		return &Disk{
			read: read.WithLabelValues(part), written: written.WithLabelValues(part),
			failed: failed.WithLabelValues(part), syncs: syncs.WithLabelValues(part),
		}
	}
	r.RaftDisk, r.ObjectDisk, r.VolumeDisk = disk("raft"), disk("objects"), disk("volumes")
	return r
}

func (r *Registry) counter(name string) *prometheus.CounterVec {
	opts := prometheus.CounterOpts{Name: name, Help: byName[name].Help}
	return promauto.With(r.registry).NewCounterVec(opts, strings.Fields(byName[name].Labels))
}

func (r *Registry) histogram(name string) *prometheus.HistogramVec {
	return promauto.With(r.registry).NewHistogramVec(HistogramOpts(name), strings.Fields(byName[name].Labels))
}

// HistogramOpts describes a histogram of the catalogue.
func HistogramOpts(name string) prometheus.HistogramOpts {
	return prometheus.HistogramOpts{Name: name, Help: byName[name].Help, Buckets: buckets}
}

// With returns a gatherer of the registry's metrics and those of a page.
func (r *Registry) With(p *Page) prometheus.Gatherer {
	scrape := prometheus.NewRegistry()
	scrape.MustRegister(p)
	return prometheus.Gatherers{r.registry, scrape}
}
