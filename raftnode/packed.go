package raftnode

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/hashicorp/raft"
)

// packedStore keeps entries in the records of a boltStore, many in each (pack.go). raft-boltdb writes the names of the fields with every
// record and fills its pages by half, so that single entries take five times the room. Users of the store see single entries.
//
// Each change is one transaction, or several of which all but the last change no entry. Readers never wait for the disk.
type packedStore struct {
	boltStore
	// on is set once records may be packs. The first release cannot read them.
	on atomic.Bool

	writing sync.Mutex // held during a change

	mu    sync.Mutex // guards spans
	spans []*span    // of all packs, in order
}

// load finds the packs.
func (p *packedStore) load() error {
	at, err := p.boltStore.FirstIndex()
	if err != nil || at == 0 {
		return err
	}
	last, err := p.boltStore.LastIndex()
	if err != nil {
		return err
	}
	for at <= last {
		var record raft.Log
		if err := p.boltStore.GetLog(at, &record); err != nil {
			return fmt.Errorf("%w: entry %d: %w", ErrLogCorrupt, at, err)
		}
		if record.Type != packType {
			at++
			continue
		}
		s, err := spanOf(&record)
		if err != nil || s.first != at {
			return errors.Join(fmt.Errorf("%w: entry %d", ErrLogCorrupt, at), err)
		}
		p.spans, at = append(p.spans, s), s.last+1
		p.on.Store(true)
	}
	return nil
}

// find returns the span that has an entry, or nil, and its entries if they are in memory.
func (p *packedStore) find(index uint64) (*span, *[]raft.Log) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := p.fromLocked(index); i < len(p.spans) && p.spans[i].first <= index {
		return p.spans[i], p.spans[i].decoded.Value()
	}
	return nil, nil
}

// fromLocked returns the position of the first span that ends at index or later.
func (p *packedStore) fromLocked(index uint64) int {
	return sort.Search(len(p.spans), func(i int) bool { return p.spans[i].last >= index })
}

// replace notes that the entries from low to high are now in spans. No pack reaches across either end.
func (p *packedStore) replace(low, high uint64, spans []*span) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spans = slices.Replace(p.spans, p.fromLocked(low), p.fromLocked(high+1), spans...)
}

// LastIndex is the index of the last entry, 0 for none.
func (p *packedStore) LastIndex() (uint64, error) {
	last, err := p.boltStore.LastIndex()
	if s, _ := p.find(last); s != nil {
		return s.last, err
	}
	return last, err
}

// GetLog reads an entry, which shares its memory with others.
func (p *packedStore) GetLog(index uint64, l *raft.Log) error {
	for {
		s, decoded := p.find(index)
		if decoded != nil {
			*l = (*decoded)[index-s.first]
			return nil
		}
		err := p.read(s, index, l)
		// A change may have moved the entry into another record between the two steps.
		if now, _ := p.find(index); !errors.Is(err, raft.ErrLogNotFound) || now == s {
			return err
		}
	}
}

// read reads an entry from the records. s is the span that had it a moment ago, or nil. That pack may have been split since.
func (p *packedStore) read(s *span, index uint64, l *raft.Log) error {
	at := index
	if s != nil {
		at = s.first
	}
	for {
		var record raft.Log
		if err := p.boltStore.GetLog(at, &record); err != nil {
			return err
		}
		entries, err := unpack(&record)
		if err != nil {
			return err
		}
		end := at + uint64(len(entries))
		if s != nil && at == s.first && end == s.last+1 {
			p.mu.Lock()
			s.decoded = weak.Make(&entries)
			p.mu.Unlock()
		}
		if index < end {
			*l = entries[index-at]
			return nil
		}
		at = end
	}
}

// StoreLog is StoreLogs for one entry.
func (p *packedStore) StoreLog(l *raft.Log) error { return p.StoreLogs([]*raft.Log{l}) }

// StoreLogs writes consecutive entries.
func (p *packedStore) StoreLogs(logs []*raft.Log) error {
	p.writing.Lock()
	defer p.writing.Unlock()
	low, high := logs[0].Index, logs[len(logs)-1].Index
	last, err := p.LastIndex()
	if err != nil {
		return err
	}
	// A move that found no room is repeated from its start. Single entries then overwrite every record in their range.
	again := low <= last
	if again {
		if err := p.splitAround(low, high); err != nil {
			return err
		}
	}
	var records []*raft.Log
	for len(logs) > 0 {
		n := 1
		if p.on.Load() && !again {
			n = packable(logs)
		}
		records, logs = append(records, pack(logs[:n])), logs[n:]
	}
	return p.store(low, high, records)
}

// store writes the records of the entries from low to high.
func (p *packedStore) store(low, high uint64, records []*raft.Log) error {
	var spans []*span
	for _, record := range records {
		if record.Type == packType {
			s, err := spanOf(record)
			if err != nil {
				return err
			}
			spans = append(spans, s)
		}
	}
	if err := p.boltStore.StoreLogs(records); err != nil {
		return err
	}
	p.replace(low, high, spans)
	return nil
}

// DeleteRange removes entries, both ends included.
func (p *packedStore) DeleteRange(low, high uint64) error {
	p.writing.Lock()
	defer p.writing.Unlock()
	if err := p.splitAround(low, high); err != nil {
		return err
	}
	if err := p.boltStore.DeleteRange(low, high); err != nil {
		return err
	}
	p.replace(low, high, nil)
	return nil
}

// splitAround splits the packs that have entries both inside and outside of a range.
func (p *packedStore) splitAround(low, high uint64) error {
	if err := p.split(low); err != nil {
		return err
	}
	return p.split(high + 1)
}

// split makes an entry the first one of a record.
func (p *packedStore) split(index uint64) error {
	s, _ := p.find(index)
	if s == nil || s.first == index {
		return nil
	}
	var record raft.Log
	if err := p.boltStore.GetLog(s.first, &record); err != nil {
		return fmt.Errorf("%w: entry %d: %w", ErrLogCorrupt, s.first, err)
	}
	entries, err := unpack(&record)
	if err != nil || uint64(len(entries)) != s.last-s.first+1 {
		return errors.Join(fmt.Errorf("%w: entries %d to %d", ErrLogCorrupt, s.first, s.last), err)
	}
	logs := pointers(entries)
	return p.store(s.first, s.last, []*raft.Log{pack(logs[:index-s.first]), pack(logs[index-s.first:])})
}
