package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Disk counts the disk I/O of one part of the node. It implements vfs.Meter.
type Disk struct {
	read, written, failed prometheus.Counter
	syncs                 prometheus.Observer
}

// Moved counts bytes.
func (d *Disk) Moved(read, written int) {
	if read > 0 {
		d.read.Add(float64(read))
	}
	if written > 0 {
		d.written.Add(float64(written))
	}
}

// Synced counts a sync.
func (d *Disk) Synced(took time.Duration) { d.syncs.Observe(took.Seconds()) }

// Failed counts an operation that failed.
func (d *Disk) Failed() { d.failed.Inc() }
