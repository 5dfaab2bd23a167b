package ebs

import (
	"context"
	"testing"

	"hive/fsm"
)

// grow records a larger size, as ModifyVolume does.
func (r *rig) grow(id fsm.VolumeID, gib int64) {
	r.t.Helper()
	r.propose(&fsm.ModifyVolume{ID: id, Account: account, Size: gib, Type: "gp3", Now: 1})
}

func TestVolumeGrowsWhileItIsServed(t *testing.T) {
	r := newRig(t, 3, nil)
	ctx := context.Background()
	id := r.volume(1, "")
	e, g := r.attach(id, "n-a")
	c := connect(t, e)
	c.write(1<<30-4096, pattern(1, 4096))
	if _, err := c.do(0, nbdWrite, 1<<30, 4096, pattern(2, 4096)); err == nil {
		t.Fatal("a write behind the end was answered")
	}
	r.grow(id, 3)
	grown, err := r.node("n-a").Attach(ctx, id, g)
	if err != nil || grown.Size != 3<<30 || grown.Socket != e.Socket {
		t.Fatalf("%+v, %v", grown, err)
	}
	if _, err := c.do(0, nbdRead, 0, 4096, nil); err == nil { // the server was receiving already
		_, err = c.do(0, nbdRead, 0, 4096, nil)
		if err == nil {
			t.Error("a client that knows the old size is still connected")
		}
	}
	c = connect(t, grown)
	c.write(3<<30-4096, pattern(3, 4096))
	c.flush()
	if _, err := r.node("n-a").Attach(ctx, id, g); err != nil {
		t.Fatal(err)
	}
	wantBytes(t, "after another Attach, which disconnects nobody", c.read(3<<30-4096, 4096), pattern(3, 4096))
	r.setDead("n-a", true)
	r.halt("n-a")
	e, _ = r.attach(id, "n-b")
	c = connect(t, e)
	wantBytes(t, "the old part on the next node", c.read(1<<30-4096, 4096), pattern(1, 4096))
	wantBytes(t, "the new part on the next node", c.read(3<<30-4096, 4096), pattern(3, 4096))
	wantBytes(t, "what nobody has written", c.read(2<<30, 4096), make([]byte, 4096))
}

// A snapshot that was begun before its volume grew has nothing behind its end, whenever its owner comes to freeze it.
// Otherwise a larger clone would show the volume's later bytes there.
func TestSnapshotHasNothingOfWhatItsVolumeGrewBy(t *testing.T) {
	r := newRig(t, 1, nil)
	ctx := context.Background()
	id := r.volume(1, "")
	e, g := r.attach(id, "n-a")
	c := connect(t, e)
	c.write(0, pattern(1, 4096))
	c.flush()
	r.halt("n-a")
	snap := r.snapshot(id) // nobody can freeze it now
	r.grow(id, 2)
	r.start("n-a")
	e, err := r.node("n-a").Attach(ctx, id, g)
	if err != nil {
		t.Fatal(err)
	}
	connect(t, e).write(1<<30, pattern(2, 4096))
	if err := r.node("n-a").Freeze(ctx, snap); err != nil {
		t.Fatal(err)
	}
	r.completed(snap)
	clone := r.volume(2, snap)
	e, _ = r.attach(clone, "n-a")
	c = connect(t, e)
	wantBytes(t, "the snapshot's content", c.read(0, 4096), pattern(1, 4096))
	wantBytes(t, "the clone behind it", c.read(1<<30, 4096), make([]byte, 4096))
}
