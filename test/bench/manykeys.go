package main

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"hive/test/rig"
)

// many measures a cluster of one node whose bucket has very many keys.
type many struct {
	*bench
	keys   int
	node   *rig.Node
	access credentials
	one    *client
}

// result is a row of the table: a step, its duration, and what else is to be said.
type result struct {
	step string
	took time.Duration
	ops  int  // requests, if there were several
	born bool // the node has started in this step
	note string
}

// bucketOf measures a bucket of n keys. The prepared state is copied, so that every run begins with the same.
func (b *bench) bucketOf(ctx context.Context, n int) error {
	made, err := b.manyKeys(ctx, b.dir, n)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(b.dir, "w")
	if err != nil {
		return err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if err := os.CopyFS(filepath.Join(dir, "node1"), os.DirFS(made.Nodes[0].Dir)); err != nil {
		return err
	}
	c := rig.Made(rig.Options{Bin: made.Nodes[0].Bin, Dir: dir, Nodes: 1, IPs: []string{made.Nodes[0].IP}}, made.AccessKey, made.Secret)
	m := &many{bench: b, keys: n, node: c.Nodes[0], access: credentials{rig.Region, c.AccessKey, c.Secret}}
	m.one = m.clients(1)[0]
	title, err := heading()
	if err != nil {
		return err
	}
	fmt.Fprintf(b.out, "%s\n\n| a bucket of %d keys | duration | server CPU | |\n| --- | ---: | ---: | --- |\n", title, n)
	err = m.measure(ctx)
	if err != nil {
		err = errors.Join(err, errors.New(c.Logs(10)))
	}
	return errors.Join(err, m.one.close(), c.Kill(), os.RemoveAll(dir))
}

func (m *many) measure(ctx context.Context) error {
	for _, group := range []struct {
		name  string
		steps []func(context.Context) (result, error)
	}{
		{"", []func(context.Context) (result, error){m.start("start after a clean end", func() error { return nil }), m.memory}},
		{"requests", []func(context.Context) (result, error){
			m.repeat("HEAD", m.request(ask{method: "HEAD", path: m.path(m.keys / 2)})),
			m.repeat("PUT of an empty object", m.request(ask{method: "PUT", path: "/" + manyBucket + "/new"})),
			m.repeat("list 1,000 from the beginning", m.list("", "", 1000)),
			m.repeat("list 1,000 from the middle", m.list("", manyKey(m.keys/2), 1000)),
			m.repeat("list 1,000 common prefixes", m.list("%2F", "", 1000)),
			m.deleteThousand,
		}},
		{"snapshot", []func(context.Context) (result, error){m.snapshot}},
		{"restart", []func(context.Context) (result, error){m.start("start after SIGKILL", func() error { return m.node.Kill() }), m.memory}},
		{"lifecycle", []func(context.Context) (result, error){
			m.pass("lifecycle pass that expires 100,000", "002"), m.pass("lifecycle pass that finds nothing", ""),
		}},
		{"", []func(context.Context) (result, error){m.stop}},
	} {
		if group.name != "" && m.steps != nil && !slices.Contains(m.steps, group.name) {
			continue
		}
		for _, step := range group.steps {
			before, err := m.used(0)
			if err != nil {
				return err
			}
			r, err := step(ctx)
			if err != nil {
				return err
			}
			if r.born {
				before = 0
			}
			used, err := m.used(before)
			if err != nil {
				return err
			}
			if r.took == 0 {
				used = 0
			}
			fmt.Fprintf(m.out, "| %s | %s | %s | %s |\n", r.step, short(r.took), short(used/time.Duration(max(r.ops, 1))), r.note)
		}
	}
	return nil
}

// used returns the processor time that the node has used since it was before.
func (m *many) used(before time.Duration) (time.Duration, error) {
	if !m.node.Runs() {
		return 0, nil
	}
	now, err := m.node.Proc().CPU()
	return now - before, err
}

// spread returns the median and the longest duration.
func spread(times []time.Duration) (median, longest time.Duration) {
	slices.Sort(times)
	if len(times) == 0 {
		return 0, 0
	}
	return times[(len(times)-1)/2], times[len(times)-1]
}

// short formats a duration with three digits.
func short(d time.Duration) string {
	switch {
	case d == 0:
		return ""
	case d < time.Second:
		return digits(ms(d)) + " ms"
	}
	return digits(d.Seconds()) + " s"
}

func (m *many) clients(n int) []*client { return clients(n, m.node.IP+":9999", m.access) }

func (m *many) path(i int) string { return "/" + manyBucket + "/" + manyKey(i) }

func (m *many) request(a ask) func() error {
	return func() error { _, err := m.one.do(a); return err }
}

// start returns a step that ends the node, starts it again and waits for the first answer.
func (m *many) start(name string, end func() error) func(context.Context) (result, error) {
	return func(ctx context.Context) (result, error) {
		if err := errors.Join(end(), m.one.close()); err != nil {
			return result{}, err
		}
		begin := time.Now()
		if err := m.node.Start(); err != nil {
			return result{}, err
		}
		err := rig.AwaitPromptly(ctx, "the first answer", func(context.Context) error {
			if !m.node.Runs() {
				return rig.ErrEnded
			}
			return m.request(ask{method: "HEAD", path: m.path(1)})()
		})
		return result{step: name + ", until the first answer", took: time.Since(begin), born: true}, err
	}
}

func (m *many) stop(ctx context.Context) (result, error) {
	begin := time.Now()
	err := m.node.Stop(ctx)
	return result{step: "clean end", took: time.Since(begin)}, err
}

func (m *many) memory(context.Context) (result, error) {
	rss, err := m.node.Memory("VmRSS")
	if err != nil {
		return result{}, err
	}
	own, err := m.node.Memory("RssAnon")
	if err != nil {
		return result{}, err
	}
	state, err := os.Stat(filepath.Join(m.group(), "state.db"))
	if err != nil {
		return result{}, err
	}
	return result{step: "memory", note: fmt.Sprintf("%d MiB, and %d MiB of the state's file, which has %d MiB", own>>20, (rss-own)>>20, state.Size()>>20)}, nil
}

func (m *many) group() string { return filepath.Join(m.node.Dir, "raft", "index-0") }

// repeat returns a step with the median duration of a request.
func (m *many) repeat(name string, do func() error) func(context.Context) (result, error) {
	return func(ctx context.Context) (result, error) {
		r := row{}
		w := work{op: name, conc: 1, time: m.cell, clients: []*client{m.one}, requests: func(*client, int, int) error { return do() }}
		times, failures := w.send(ctx, &r)
		if len(times) == 0 || len(failures) > 0 {
			return result{}, errors.Join(failures...)
		}
		median, worst := spread(times)
		return result{step: name, took: median, ops: len(times), note: fmt.Sprintf("median of %d, longest %s", len(times), short(worst))}, nil
	}
}

// list returns a request for a page of n entries.
func (m *many) list(delimiter, after string, n int) func() error {
	query := fmt.Sprintf("list-type=2&max-keys=%d", n)
	if delimiter != "" {
		query = "delimiter=" + delimiter + "&" + query
	}
	if after != "" {
		query += "&start-after=" + strings.ReplaceAll(after, "/", "%2F")
	}
	return func() error {
		page, err := m.one.do(ask{method: "GET", path: "/" + manyBucket, query: query})
		if count := element(page, "KeyCount"); err == nil && count != fmt.Sprint(n) {
			err = fmt.Errorf("a page of %s entries, want %d", count, n)
		}
		return err
	}
}

func (m *many) deleteThousand(context.Context) (result, error) {
	type object struct{ Key string }
	body := struct {
		XMLName xml.Name `xml:"Delete"`
		Quiet   bool
		Object  []object
	}{Quiet: true}
	for i := range 1000 {
		body.Object = append(body.Object, object{manyKey(m.keys/3 + i)})
	}
	raw, err := xml.Marshal(body)
	if err != nil {
		return result{}, err
	}
	begin := time.Now()
	answer, err := m.one.do(ask{method: "POST", path: "/" + manyBucket, query: "delete=", body: raw, checked: true})
	if err == nil && strings.Contains(string(answer), "<Error>") {
		err = fmt.Errorf("DeleteObjects: %s", answer)
	}
	return result{step: "delete 1,000 with one request", took: time.Since(begin)}, err
}

// lastKey sorts after all others, so a lifecycle pass removes it last.
const lastKey = "~last"

// pass returns a step that sets a rule for the keys with a prefix ("" selects no key), and waits until a pass has come to the end.
func (m *many) pass(name, prefix string) func(context.Context) (result, error) {
	return func(ctx context.Context) (result, error) {
		days := 1
		if prefix == "" {
			days = 3650
		}
		rule := func(prefix string, days int) string {
			return fmt.Sprintf("<Rule><ID>%s-%d</ID><Status>Enabled</Status><Filter><Prefix>%s</Prefix></Filter><Expiration><Days>%d</Days></Expiration></Rule>", prefix, days, prefix, days)
		}
		// The last key expires by its age, which only a date in the past gives to a new object.
		last := "<Rule><ID>last</ID><Status>Enabled</Status><Filter><Prefix>~</Prefix></Filter><Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration></Rule>"
		_, err := m.one.do(ask{method: "PUT", path: "/" + manyBucket + "/" + lastKey})
		if err != nil {
			return result{}, err
		}
		begin := time.Now()
		body := "<LifecycleConfiguration>" + rule(prefix, days) + last + "</LifecycleConfiguration>"
		if _, err := m.one.do(ask{method: "PUT", path: "/" + manyBucket, query: "lifecycle=", body: []byte(body), checked: true}); err != nil {
			return result{}, err
		}
		// A leader looks for changed rules every 30 minutes, and at once when the length of a day changes.
		length := fmt.Sprintf("s3.day=%dh", 22+days%2)
		if out, err := exec.CommandContext(ctx, m.node.Bin, "cluster", "settings", length, "--hive-dir", m.node.Dir).CombinedOutput(); err != nil {
			return result{}, fmt.Errorf("%s: %w: %s", length, err, out)
		}
		err = rig.AwaitPromptly(ctx, "the end of the pass", func(context.Context) error {
			_, err := m.one.do(ask{method: "HEAD", path: "/" + manyBucket + "/" + lastKey, expect: http.StatusNotFound})
			return err
		})
		return result{step: name, took: time.Since(begin)}, err
	}
}

// snapshot sends PUTs until the node has written a snapshot, and compares those during the snapshot with the others.
func (m *many) snapshot(ctx context.Context) (result, error) {
	clients := m.clients(16)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var began, ended time.Time
	go func() {
		defer cancel()
		for ctx.Err() == nil && ended.IsZero() {
			writing := m.writing()
			if writing && began.IsZero() {
				began = time.Now()
			} else if !writing && !began.IsZero() {
				ended = time.Now()
			}
			time.Sleep(20 * time.Millisecond)
		}
	}()
	type sample struct{ at, took time.Duration }
	all, start := make([][]sample, len(clients)), time.Now()
	w := work{op: "PUT", conc: len(clients), time: 10 * time.Minute, clients: clients, requests: func(c *client, worker, i int) error {
		begin := time.Now()
		_, err := c.do(ask{method: "PUT", path: fmt.Sprintf("/%s/snap/%06d", manyBucket, i)})
		all[worker] = append(all[worker], sample{begin.Sub(start), time.Since(begin)})
		return err
	}}
	_, failures := w.send(ctx, &row{})
	if ended.IsZero() || len(failures) > 1 { // the last one says that ctx has ended
		return result{}, errors.Join(append(failures, errors.New("no snapshot was written"))...)
	}
	var during, other []time.Duration
	for _, samples := range all {
		for _, s := range samples {
			if at := start.Add(s.at); at.After(began) && at.Before(ended) {
				during = append(during, s.took)
			} else {
				other = append(other, s.took)
			}
		}
	}
	p50, worst := spread(during)
	q50, usual := spread(other)
	note := fmt.Sprintf("%d PUTs by 16 clients meanwhile: median %s, longest %s; before: %s, %s", len(during), short(p50), short(worst), short(q50), short(usual))
	return result{step: "snapshot", took: ended.Sub(began), note: note}, closeClients(clients)
}

// writing reports that the node is writing a snapshot.
func (m *many) writing() bool {
	found, err := fs.Glob(os.DirFS(m.group()), "snapshots/*.tmp")
	return err == nil && len(found) > 0
}
