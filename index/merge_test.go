package index_test

import (
	"sync"
	"testing"

	"hive/fsm"
	"hive/index"
)

func TestAWriteAtAnyStepOfAMergeIsKept(t *testing.T) {
	for steps := range 4 {
		x, ctx := newIndex(t), t.Context()
		put(t, x, "a")
		id := x.Split(plain("m"))
		seen, err := x.Vacancy(ctx, id)
		must(t, err)
		must(t, x.BeginMerge(ctx, id, seen))
		var writer sync.WaitGroup
		for i := range 4 {
			if i == steps {
				if writer.Go(func() { put(t, x, "z") }); steps != 1 { // then it waits for the heir
					writer.Wait()
				}
			}
			_, err := x.MergeStep(ctx)
			must(t, err)
		}
		writer.Wait()
		groups, err := x.Groups(fsm.Span{})
		if merged := len(groups) == 1; err != nil || merged != (steps > 0) || len(index.Changing([]fsm.IndexGroup{groups[0].IndexGroup})) > 0 {
			t.Fatalf("after %d steps: %+v, %v", steps, groups, err)
		}
		if next := x.Split(plain("n")); next == id {
			t.Errorf("%s is reused", id)
		}
		must(t, x.Elsewhere().Do(ctx, plain("z"), func(g index.Group) error {
			return g.Read(ctx, func(v *fsm.View) error {
				if !fsm.Objects.Has(v, plain("z")) {
					t.Errorf("the write after %d steps is lost", steps)
				}
				return nil
			})
		}))
	}
}
