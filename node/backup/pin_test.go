package backup

import (
	"compress/gzip"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/internal/bubble"
)

// The cleanup of the group would hang if a read of its state were left open.
func TestAPinKeepsItsStateOnlyWhileItIsRenewed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		g, p := fsmtest.New(t, fsm.Index), &pins{}
		go p.run(t.Context()) //nolint:errcheck // it always returns nil
		synctest.Wait()
		must(g.Propose(t.Context(), &fsm.OpenGate{Name: "before", Seq: 1}))
		for _, session := range []string{"renewed", "renewed", "abandoned"} {
			state, err := g.Copy()
			must(err)
			must(p.add(session, "index-0", state))
		}
		must(g.Propose(t.Context(), &fsm.OpenGate{Name: "after", Seq: 1}))
		for range 3 {
			time.Sleep(pinLifetime / 2)
			must(p.renew("renewed"))
		}
		for _, in := range []pinRequest{{"abandoned", "index-0", 1}, {"renewed", "index-0", 2}} {
			if _, err := p.get(in); !errors.Is(err, errUnpinned) {
				t.Errorf("%+v: %v", in, err)
			}
		}
		pinned, err := p.get(pinRequest{"renewed", "index-0", 1})
		must(err)
		must(pinned.dump(t.TempDir()))
		dump, err := pinned.open()
		must(err)
		plain, err := gzip.NewReader(dump)
		must(err)
		if index, err := fsm.ReadCopy(fsmtest.New(t, fsm.Index).Machine, plain); err != nil || index != 1 {
			t.Errorf("the dump is of entry %d (%v)", index, err)
		}
	})
}
