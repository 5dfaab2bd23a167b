package main

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// gate is a writer that blocks until open is closed.
type gate struct {
	open chan struct{}
	bytes.Buffer
}

func (g *gate) Write(p []byte) (int, error) {
	<-g.open
	return g.Buffer.Write(p)
}

func TestALogThatHangsStopsNobody(t *testing.T) {
	g := &gate{open: make(chan struct{})}
	l := &queuedLog{to: g}
	line := strings.Repeat("x", 1000)
	const lines = 3 * logQueue / 1000
	for i := range lines { // returns although nothing is written yet
		if _, err := fmt.Fprintf(l, "%d %s\n", i, line); err != nil {
			t.Fatal(err)
		}
	}
	l.mu.Lock()
	written := l.written
	l.mu.Unlock()
	close(g.open)
	<-written
	kept := strings.Count(g.String(), line)
	if kept < logQueue/1100 || kept > 2*logQueue/1000 {
		t.Errorf("%d lines of %d were kept", kept, lines)
	}
	if want := fmt.Sprintf("%d log lines dropped", lines-kept); !strings.Contains(g.String(), want) {
		t.Errorf("the log does not say %q", want)
	}
	if !strings.HasPrefix(g.String(), "0 x") {
		t.Errorf("begins with %q", g.String()[:10])
	}
	fmt.Fprintln(l, "after it")
	if !strings.HasSuffix(g.String(), "after it\n") {
		t.Error("a line was not written before Write returned")
	}
}
