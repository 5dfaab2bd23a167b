package fsm

import (
	"strings"
	"testing"
)

// DropKeys stops after a number of records, so nodes with another order would diverge from those of 0.3.0.
func TestTheOrderOfSpannedTablesStays(t *testing.T) {
	const want = "keyed-blob backlog message message-content message-group message-schedule message-once " +
		"log-usage log-stream log-stream-order log-stream-deleted log-batch"
	if got := strings.Join(spannedTables[coreSpanned-1:], " "); !strings.HasPrefix(got, want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestModulesDeclareWhatTheGuaranteesNeed(t *testing.T) {
	for _, m := range modules {
		for _, table := range m.Tables {
			switch raw := table.untyped(); {
			case raw.spanned && (m.Store == nil || m.Commands == nil):
				t.Errorf("%s is in the index groups, so %s needs commands and a Store", table, m.Service)
			case raw.is.Type != "" && raw.is.Limit == 0:
				t.Errorf("%s has no quota", table)
			case raw.is.Controlled != (raw.retire != nil):
				t.Errorf("%s needs both Is.Controlled and Retire, or neither", table)
			}
		}
	}
}
