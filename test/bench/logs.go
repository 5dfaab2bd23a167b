package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"
)

const logClients = 16

// logLines returns the messages of a web server, of about 200 bytes each.
func logLines(n int) (lines []string, size int) {
	for range n {
		line := fmt.Sprintf(`level=info request=%016x%016x client=10.%d.%d.%d method=GET path=/orders/%d status=200 bytes=%d ms=%d `+
			`agent=Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0`,
			rand.Uint64(), rand.Uint64(), rand.N(256), rand.N(256), rand.N(256), rand.N(1_000_000), rand.N(100_000), rand.N(500))
		lines, size = append(lines, line), size+len(line)
	}
	return lines, size
}

// logBench writes batches to one group. Each batch has the next second, so the rate of events in a range is known.
type logBench struct {
	*bench
	subject *subject
	clients []*client
	start   int64 // Unix ms
	batches atomic.Int64
}

func (l *logBench) call(client int, op, members string) ([]byte, error) {
	body := []byte(`{"logGroupName":"bench"` + members + `}`)
	return l.clients[client].do(ask{method: "POST", path: "/", service: "logs", target: "Logs_20140328." + op, body: body})
}

// logs measures CloudWatch Logs on three nodes.
func (b *bench) logs(ctx context.Context) error {
	fmt.Fprint(b.out, "\n### Logs\n\n", "| work | requests/s | MB/s | p50 ms | p99 ms | CPU ms |\n", "| --- | --- | --- | --- | --- | --- |\n")
	s, err := b.startHive(ctx, b.bin, filepath.Join(b.dir, "logs"), 3)
	if err != nil {
		return err
	}
	l := &logBench{bench: b, subject: s, start: time.Now().AddDate(0, 0, -13).UnixMilli()}
	for i := range logClients {
		l.clients = append(l.clients, s.client(i))
	}
	_, err = l.call(0, "CreateLogGroup", "")
	for i := 0; i < logClients && err == nil; i++ {
		_, err = l.call(i, "CreateLogStream", fmt.Sprintf(`,"logStreamName":"%d"`, i))
	}
	for _, step := range []func() error{
		func() error { return l.put(ctx, 10, 1000) }, func() error { return l.query(ctx) },
		func() error { return l.put(ctx, 1000, 0) }, func() error { return l.query(ctx) },
	} {
		if err == nil {
			err = step()
		}
	}
	return errors.Join(err, closeClients(l.clients), s.stop())
}

func (l *logBench) row(ctx context.Context, w work, size int) error {
	w.time, w.clients = 8*l.cell, make([]*client, w.conc)
	r, err := measure(ctx, l.subject.servers, w)
	if err == nil {
		rate := float64(r.ops) / r.wall.Seconds()
		fmt.Fprintf(l.out, "| %s | %s | %s | %s | %s | %s |\n", w.op, digits(rate), digits(rate*float64(size)/1e6),
			digits(ms(r.p50)), digits(ms(r.p99)), digits(ms(r.cpu)))
	}
	return err
}

func (l *logBench) put(ctx context.Context, events, batches int) error {
	lines, size := logLines(events)
	return l.row(ctx, work{op: fmt.Sprintf("put %d events", events), conc: logClients, max: batches, requests: func(_ *client, worker, _ int) error {
		at := strconv.FormatInt(l.start+1000*l.batches.Add(1), 10)
		body := fmt.Appendf(nil, `,"logStreamName":"%d","logEvents":[`, worker)
		for _, line := range lines {
			body = append(body, `{"timestamp":`+at+`,"message":"`+line+`"},`...)
		}
		answer, err := l.call(worker, "PutLogEvents", string(body[:len(body)-1])+"]")
		if err == nil && bytes.Contains(answer, []byte("rejected")) {
			err = fmt.Errorf("PutLogEvents: %s", answer)
		}
		return err
	}}, size)
}

// query reads the same minute, whatever the group has besides it.
func (l *logBench) query(ctx context.Context) error {
	name, members := fmt.Sprintf("filter 60 of %d batches", l.batches.Load()), fmt.Sprintf(`,"startTime":%d,"endTime":%d`, l.start+1000, l.start+60_000)
	_, size := logLines(600)
	return l.row(ctx, work{op: name, conc: 1, max: 200, requests: func(*client, int, int) error {
		answer, err := l.call(0, "FilterLogEvents", members)
		if n := bytes.Count(answer, []byte(`"eventId"`)); err == nil && n != 600 {
			err = fmt.Errorf("FilterLogEvents has returned %d events", n)
		}
		return err
	}}, size)
}
