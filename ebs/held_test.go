package ebs

import (
	"bytes"
	"hive/fsm"
	"sync"
	"testing"
	"time"
)

// lease is a node's right to answer reads, which a test takes away and gives back.
type lease struct {
	mu    sync.Mutex
	ended chan struct{} // nil while the node has it
}

func (l *lease) heldFor(fsm.VolumeID) <-chan struct{} { return l.held() }

func (l *lease) held() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ended
}

func (l *lease) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ended = make(chan struct{})
}

func (l *lease) renew() {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.ended)
	l.ended = nil
}

func TestANodeThatIsCutOffAnswersNoReads(t *testing.T) {
	l := &lease{}
	r := newRig(t, 1, func(c *Config) { c.Held = l.heldFor })
	e, _ := r.attach(r.volume(1, ""), "n-a")
	c := connect(t, e)
	c.write(0, pattern(1, 4096)) // it is in the cache
	if !bytes.Equal(c.read(0, 4096), pattern(1, 4096)) {
		t.Fatal("another content")
	}
	l.end()
	c.flush() // its log says by itself whether another node owns the volume
	answer := make(chan []byte, 1)
	go func() {
		b, err := c.do(0, nbdRead, 0, 4096, nil)
		if err != nil {
			t.Error(err)
		}
		answer <- b
	}()
	select {
	case <-answer:
		t.Fatal("it was answered while another node may write to the volume")
	case <-time.After(100 * time.Millisecond): // an answer from the cache takes microseconds
	}
	l.renew()
	if !bytes.Equal(<-answer, pattern(1, 4096)) {
		t.Error("another content")
	}
}
