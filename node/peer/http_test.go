package peer_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"testing"

	"hive/node/peer"
)

// calling returns the ports of two nodes, of which the second answers with handler.
func calling(t *testing.T, handler http.HandlerFunc) *peer.Port {
	t.Helper()
	n := newNetwork(t)
	a, _ := n.start(t, "n-a", n.ca, everyone)
	n.serve(t, "n-b", n.ca, everyone, handler)
	return a
}

func TestBodiesOfAllLengthsTravelBothWays(t *testing.T) {
	a := calling(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Method", r.Method+" "+r.URL.Query().Get("q"))
		if r.URL.Path == "/known" {
			w.Header().Set("Content-Length", strconv.FormatInt(r.ContentLength, 10))
		}
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		w.WriteHeader(http.StatusAccepted)
		if _, err := w.Write(body); err != nil {
			t.Error(err)
		}
	})
	for _, size := range []int{0, 1, 900, 1100, 4 << 10, 33 << 10, 66 << 10, 67 << 10, 1 << 20, 3<<20 + 1} {
		body := bytes.Repeat([]byte{byte(size), 1, 2, 3, 4, 5, 6}, size/7+1)[:size]
		for _, path := range []string{"/known", "/unknown"} {
			resp, err := a.Client().Post("https://n-b"+path+"?q=a%20b", "", bytes.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(resp.Body)
			resp.Body.Close()
			if err != nil || resp.StatusCode != http.StatusAccepted || resp.Header.Get("X-Method") != "POST a b" || sha256.Sum256(got) != sha256.Sum256(body) {
				t.Errorf("%s of %d bytes: status %d, %d bytes back, header %q, %v", path, size, resp.StatusCode, len(got), resp.Header.Get("X-Method"), err)
			}
		}
	}
}

func TestAHandlerNeedNotReadTheBody(t *testing.T) {
	a := calling(t, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "full", http.StatusInsufficientStorage) })
	for range 3 {
		resp, err := a.Client().Post("https://n-b/x", "", bytes.NewReader(make([]byte, 2<<20)))
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		if resp.Body.Close(); err != nil || resp.StatusCode != http.StatusInsufficientStorage || string(text) != "full\n" {
			t.Errorf("%d %q %v", resp.StatusCode, text, err)
		}
	}
}

func TestACallerThatHasGoneEndsTheHandler(t *testing.T) {
	begun, ended := make(chan struct{}), make(chan error, 1)
	a := calling(t, func(_ http.ResponseWriter, r *http.Request) {
		close(begun)
		<-r.Context().Done()
		ended <- r.Context().Err()
	})
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-begun; cancel() }()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://n-b/x", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.Client().Do(req); !errors.Is(err, context.Canceled) {
		t.Errorf("the caller got %v", err)
	}
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("the handler got %v", err)
	}
}

func TestConnectionsAreReused(t *testing.T) {
	addrs := sync.Map{}
	a := calling(t, func(w http.ResponseWriter, r *http.Request) {
		addrs.Store(r.RemoteAddr, true)
		fmt.Fprint(w, r.URL.Path)
	})
	for _, path := range []string{"/a", "/b", "/c"} {
		if _, body, err := get(t, a, "https://n-b"+path); err != nil || body != path {
			t.Errorf("%s: %q %v", path, body, err)
		}
	}
	count := 0
	addrs.Range(func(any, any) bool { count++; return true })
	if count != 1 {
		t.Errorf("three calls, one after the other, took %d connections", count)
	}
}

func TestAResponseThatBreaksOffIsAnError(t *testing.T) {
	a := calling(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/known" {
			w.Header().Set("Content-Length", "100")
		}
		w.Write([]byte("begin"))              //nolint:errcheck // the client notices
		http.NewResponseController(w).Flush() //nolint:errcheck // as above
		if r.URL.Path == "/panics" {
			panic("a mistake")
		}
		panic(http.ErrAbortHandler)
	})
	for _, path := range []string{"/known", "/unknown", "/panics"} {
		if _, body, err := get(t, a, "https://n-b"+path); !errors.Is(err, io.ErrUnexpectedEOF) || body != "begin" {
			t.Errorf("%s: %q %v", path, body, err)
		}
	}
}

func TestWhatIsFlushedArrivesBeforeTheEnd(t *testing.T) {
	more := make(chan struct{})
	a := calling(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "one")
		if err := http.NewResponseController(w).Flush(); err != nil {
			t.Error(err)
		}
		<-more
		fmt.Fprint(w, "two")
	})
	resp, err := a.Client().Get("https://n-b/x")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	first := make([]byte, 3)
	if _, err := io.ReadFull(resp.Body, first); err != nil || string(first) != "one" {
		t.Errorf("%q %v", first, err)
	}
	close(more)
	if rest, err := io.ReadAll(resp.Body); err != nil || string(rest) != "two" {
		t.Errorf("%q %v", rest, err)
	}
}

func TestANodeThatWasStartedAgainIsAsked(t *testing.T) {
	n := newNetwork(t)
	a, _ := n.start(t, "n-a", n.ca, everyone)
	echo := func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(w, r.Body); err != nil {
			t.Error(err)
		}
	}
	for i := range 3 {
		stop := n.serve(t, "n-b", n.ca, everyone, echo)
		text := strconv.Itoa(i)
		for ok := false; !ok; { // a connection of before the stop may fail once
			resp, err := a.Client().Post("https://n-b/x", "", bytes.NewReader([]byte(text)))
			if err != nil {
				t.Log(err)
				continue
			}
			got, err := io.ReadAll(resp.Body)
			resp.Body.Close()
			if ok = true; err != nil || string(got) != text {
				t.Errorf("%q %v", got, err)
			}
		}
		stop()
	}
}
