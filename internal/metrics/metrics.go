// Package metrics declares a node's Prometheus metrics. Events are counted in a Registry as they happen; values that
// other packages keep anyway are added to a Page for each scrape. It never reads a record or a disk, and does not use
// client_golang's default registry.
package metrics

import (
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// Kind is the type of a metric in Prometheus.
type Kind string

// Kinds.
const (
	Counter   Kind = "counter" // only grows, and begins at 0 when the daemon starts
	Gauge     Kind = "gauge"
	Histogram Kind = "histogram"
)

// Metric is a row of the catalogue. Names and labels stay as they are, because dashboards and alert rules use them.
type Metric struct {
	Name   string
	Kind   Kind
	Labels string // space separated
	Help   string
}

// Page is a prometheus.Collector of the values of one scrape. Its zero value is ready for use by one goroutine.
type Page struct{ metrics []prometheus.Metric }

// Add adds a metric.
func (p *Page) Add(m prometheus.Metric) { p.metrics = append(p.metrics, m) }

// Set adds the value of a gauge or counter. Gathering reports a name or labels that do not match the catalogue.
func (p *Page) Set(name string, value float64, labels ...string) {
	desc, kind := prometheus.NewInvalidDesc(fmt.Errorf("%s is not in the catalogue", name)), prometheus.GaugeValue
	if row, ok := byName[name]; ok {
		desc = prometheus.NewDesc(name, row.Help, strings.Fields(row.Labels), nil)
		if row.Kind == Counter {
			kind = prometheus.CounterValue
		}
	}
	m, err := prometheus.NewConstMetric(desc, kind, value, labels...)
	if err != nil {
		m = prometheus.NewInvalidMetric(desc, err)
	}
	p.Add(m)
}

// Flag adds 1 or 0.
func (p *Page) Flag(name string, on bool, labels ...string) {
	value := 0.0
	if on {
		value = 1
	}
	p.Set(name, value, labels...)
}

// Describe implements prometheus.Collector. A page is unchecked, because its metrics depend on the node's capabilities.
func (*Page) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (p *Page) Collect(to chan<- prometheus.Metric) {
	for _, m := range p.metrics {
		to <- m
	}
}
