package replicate_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"hive/fsm"
	"hive/index"
)

// beginSplit begins to move the keys from "m" on to a group that the second node leads.
func (r *rig) beginSplit() fsm.GroupID {
	id := r.groups.BeginSplit(fsm.NewObjectID("from", "m"))
	r.t.Cleanup(r.workers[1].Router.Attach(r.groups.State(id)))
	return id
}

func TestVersionsAreCopiedOnceAndInOrderAcrossASplit(t *testing.T) {
	for _, step := range []index.Step{index.Released, index.Adopted, index.Dropped, index.Finished} {
		simulate(t, fmt.Sprint(step), func(t *testing.T, r *rig) {
			r.replicate(rule(1, "far", nil))
			slow := make(chan struct{})
			r.set(func() { r.held = slow })
			r.put("z", "1", "")
			synctest.Wait() // the source is sending it
			r.set(func() { r.held = nil })
			r.put("z", "2", "")
			r.put("z", "3", "")
			r.put("a", "1", "")
			id := r.beginSplit()
			r.groups.StepUntil(id, step)
			synctest.Wait()
			close(slow)
			synctest.Wait()
			if troubles := append(r.workers[0].Troubles(), r.workers[1].Troubles()...); len(troubles) > 0 {
				t.Errorf("a split counts as trouble: %v", troubles)
			}
			r.groups.StepUntil(id, index.Finished)
			r.want("far", "a 1", "z 1", "z 2", "z 3")
		})
	}
}

func TestAResyncFindsKeysThatAreInTransit(t *testing.T) {
	simulate(t, "resync", func(t *testing.T, r *rig) {
		var want []string
		for _, key := range []string{"a", "u", "v", "w", "x", "y", "z"} {
			r.put(key, "1", "")
			want = append(want, key+" 1")
		}
		r.replicate(rule(1, "far", nil))
		id := r.beginSplit()
		r.groups.StepUntil(id, index.Released)
		begun := make(chan error, 1)
		go func() { begun <- r.Resync(t.Context(), "from", false) }()
		synctest.Wait()
		r.groups.StepUntil(id, index.Dropped)
		if err := <-begun; err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		r.groups.StepUntil(id, index.Finished)
		r.want("far", want...)
	})
}
