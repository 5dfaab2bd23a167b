package ebs

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Counts says what guests have done with the volumes of this node since it started.
type Counts struct {
	Reads, Writes, Zeros    atomic.Int64
	ReadBytes, WrittenBytes atomic.Int64
	Flushes                 prometheus.Histogram // also those of writes that must be durable at once
}

func (c *Counts) read(n int) {
	c.Reads.Add(1)
	c.ReadBytes.Add(int64(n))
}

func (c *Counts) wrote(n int) {
	c.Writes.Add(1)
	c.WrittenBytes.Add(int64(n))
}

// Counts returns the counters, which go on counting.
func (m *Manager) Counts() *Counts { return &m.shared.counts }

// Backlog returns how many volumes this node has open, and how many bytes of their logs are not in chunks yet. It waits for no disk.
func (m *Manager) Backlog() (volumes int, bytes int64) {
	for _, o := range m.opened() {
		volumes++
		bytes += o.v.dirty.Load()
	}
	return volumes, bytes
}
