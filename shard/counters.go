package shard

import "sync/atomic"

// Counts says what this node has done with the records of its shards since it started.
type Counts struct {
	Written, Read, Verified Count // Verified: by scrubs
}

// Count is a number of records and of their bytes.
type Count struct{ Records, Bytes int64 }

// counts is what disk counts.
type counts struct{ written, read, verified count }

type count struct{ records, bytes atomic.Int64 }

func (c *count) add(records, bytes int64) {
	c.records.Add(records)
	c.bytes.Add(bytes)
}

// Counts waits for nothing. A disk that is taken away takes its counts along.
func (s *Store) Counts() (out Counts) {
	for _, d := range s.local.all() {
		out.Written.add(&d.disk.counts.written)
		out.Read.add(&d.disk.counts.read)
		out.Verified.add(&d.disk.counts.verified)
	}
	return out
}

func (c *Count) add(more *count) {
	c.Records += more.records.Load()
	c.Bytes += more.bytes.Load()
}
