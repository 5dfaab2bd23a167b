package peerrpc

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fxamacker/cbor/v2"

	"hive/internal/bubble"
	"hive/internal/peerrpc/peerrpctest"
)

// echo is a server that returns each request, after the duration that it names, if any.
type echo struct {
	*peerrpctest.Host
	client  *Client
	runs    atomic.Int64
	removed atomic.Bool
}

func withEcho(t *testing.T, test func(*testing.T, *echo)) {
	bubble.Test(t, func(t *testing.T) {
		e := &echo{}
		e.Host = peerrpctest.Start(t, Server{Admit: func(net.Conn) bool { return !e.removed.Load() }, Handle: e.handle}.Serve)
		e.client = NewClient(e.Connect)
		defer e.client.Close()
		e.succeeds(t, "connect")
		e.runs.Store(0)
		test(t, e)
	})
}

func (e *echo) handle(_ context.Context, request []byte) ([]byte, error) {
	e.runs.Add(1)
	switch string(request) {
	case "huge":
		return make([]byte, MaxMessage+1), nil
	case "fail":
		return nil, errors.New("handler failed")
	}
	if d, err := time.ParseDuration(string(request[:min(len(request), 8)])); err == nil {
		time.Sleep(d)
	}
	return request, nil
}

func (e *echo) succeeds(t *testing.T, request string) {
	t.Helper()
	if got, err := e.client.Call(t.Context(), []byte(request)); err != nil || string(got) != request {
		t.Errorf("call %.20q: %.20q, %v", request, got, err)
	}
}

func (e *echo) fails(t *testing.T, request string, notRun bool) {
	t.Helper()
	if _, err := e.client.Call(t.Context(), []byte(request)); err == nil || errors.Is(err, ErrNotRun) != notRun {
		t.Errorf("call %.20q: %v, want an error with ErrNotRun = %t", request, err, notRun)
	}
}

func TestCallsShareAConnectionAndOvertakeEachOther(t *testing.T) {
	withEcho(t, func(t *testing.T, e *echo) {
		began := time.Now()
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() { e.succeeds(t, strconv.Itoa(100-i)+"ms") })
		}
		all.Wait()
		if took := time.Since(began); took != 100*time.Millisecond || e.Dials.Load() != 1 {
			t.Errorf("took %v and %d connections", took, e.Dials.Load())
		}
	})
}

func TestASlowCallIsNotALostPeer(t *testing.T) {
	withEcho(t, func(t *testing.T, e *echo) {
		if _, err := e.client.Try(t.Context(), []byte("1m")); err != nil {
			t.Error(err)
		}
	})
}

func TestAnIdleConnectionIsSilentAndThenClosed(t *testing.T) {
	withEcho(t, func(t *testing.T, e *echo) {
		before := e.Writes.Load()
		time.Sleep(3 * idleTimeout)
		if e.Writes.Load() != before || !e.client.Responsive(t.Context()) {
			t.Error("an idle peer was pinged or counts as failed")
		}
		if e.succeeds(t, "again"); e.Dials.Load() != 2 {
			t.Errorf("%d connections, want 2", e.Dials.Load())
		}
	})
}

func TestAPausedPeerNeverRunsACallThatWasGivenUp(t *testing.T) {
	withEcho(t, func(t *testing.T, e *echo) {
		e.Pause(true)
		e.fails(t, "sent", false)
		e.fails(t, "withheld", true)
		if time.Sleep(time.Minute); e.client.Responsive(t.Context()) {
			t.Error("a paused peer is responsive")
		}
		e.Pause(false)
		synctest.Wait()
		if responsive := e.client.Responsive(t.Context()); !responsive || e.runs.Load() != 0 {
			t.Errorf("after resuming: responsive = %t, %d calls ran", responsive, e.runs.Load())
		}
	})
}

func TestAStoppingServerFinishesItsCallsAndRefusesNewOnes(t *testing.T) {
	withEcho(t, func(t *testing.T, e *echo) {
		var all sync.WaitGroup
		defer all.Wait()
		all.Go(func() { e.succeeds(t, "1s") })
		synctest.Wait()
		all.Go(e.Stop)
		synctest.Wait()
		e.fails(t, "new", true)
	})
}

func TestAConnectedPeerLosesAccess(t *testing.T) {
	withEcho(t, func(t *testing.T, e *echo) {
		e.removed.Store(true)
		if e.fails(t, "call", true); e.runs.Load() != 0 {
			t.Error("the call ran")
		}
	})
}

func TestOversizedAndFailedCallsLeaveTheConnectionUsable(t *testing.T) {
	withEcho(t, func(t *testing.T, e *echo) {
		e.fails(t, string(make([]byte, MaxMessage+1)), true)
		e.fails(t, "huge", false)
		e.fails(t, "fail", false)
		if e.succeeds(t, string(make([]byte, MaxMessage))); e.Dials.Load() != 1 {
			t.Errorf("%d connections", e.Dials.Load())
		}
	})
}

func TestTheServerStopsReadingAnOversizedFrame(t *testing.T) {
	withEcho(t, func(t *testing.T, e *echo) {
		conn, err := e.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		err = cbor.NewEncoder(conn).Encode(frame{Method: methodCall, Payload: Payload{Body: make([]byte, maxFrame+2<<20)}})
		if err == nil || e.runs.Load() != 0 {
			t.Errorf("write: %v, %d calls ran", err, e.runs.Load())
		}
	})
}
