package fsm

import (
	"slices"
	"strings"
)

// These tables are private, but other packages wait for their changes.
var (
	AccountTable  AnyTable = accounts
	ClusterTable  AnyTable = clusters
	NoticeTable   AnyTable = notices
	AuditTable    AnyTable = auditEvents
	OpenCallTable AnyTable = openCalls
	// PlacementTables decide which nodes have which shards.
	PlacementTables = []AnyTable{Members, partitioningTable, partitionTable, Placings}
)

// changes holds a channel for each set of tables that somebody waits on.
type changes struct{ waits map[string]wait }

type wait struct {
	tables []string // empty: all tables
	done   chan struct{}
}

// Changed returns a channel that is closed when applied entries have changed one of the tables. Without tables it is
// closed when the next entries have been applied. To miss no change, call Changed before reading the state.
func (m *Machine) Changed(tables ...AnyTable) <-chan struct{} {
	m.notify.Lock()
	defer m.notify.Unlock()
	return m.changes.next(tables...)
}

func (c *changes) next(tables ...AnyTable) <-chan struct{} {
	names := make([]string, len(tables))
	for i, t := range tables {
		names[i] = t.String()
	}
	key := strings.Join(names, "\n")
	w, ok := c.waits[key]
	if !ok {
		w = wait{names, make(chan struct{})}
		if c.waits == nil {
			c.waits = map[string]wait{}
		}
		c.waits[key] = w
	}
	return w.done
}

// tell closes the channels of those who wait for one of the written tables; nil means all tables.
func (c *changes) tell(written map[string]bool) {
	for key, w := range c.waits {
		if written == nil || len(w.tables) == 0 || slices.ContainsFunc(w.tables, func(name string) bool { return written[name] }) {
			close(w.done)
			delete(c.waits, key)
		}
	}
}
