package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"hive/fsm"
	"hive/internal/metrics"
	"hive/node/admin"
	"hive/node/internal/httpjson"
	"hive/node/support"
)

// instruments implements operator.Instruments. It asks the other nodes over the cluster port, below /observe/.
type instruments struct{ d *daemon }

// observeMax limits the answer of one node, in bytes.
const observeMax = 16 << 20

// Observe returns what a node measures, with the slow requests since a time.
func (i instruments) Observe(ctx context.Context, node fsm.NodeID, back time.Duration) admin.Observed {
	if node == i.d.cfg.Node {
		return i.d.observed(back)
	}
	out := admin.Observed{Node: node}
	if err := i.d.observe(ctx, node, "all?seconds="+strconv.Itoa(int(back.Seconds())), nil, &out); err != nil {
		out.Error = err.Error()
	}
	return out
}

// LogLevel returns a node's log level, after changing it if ch has one.
func (i instruments) LogLevel(ctx context.Context, node fsm.NodeID, ch admin.LogLevelChange) admin.LogLevel {
	if node == i.d.cfg.Node {
		return i.d.logLevel.Change(ch)
	}
	out := admin.LogLevel{Node: node}
	if err := i.d.observe(ctx, node, "log-level", ch, &out); err != nil {
		out.Error = err.Error()
	}
	return out
}

func (n *Node) observed(back time.Duration) admin.Observed {
	now := time.Now()
	out := admin.Observed{Node: n.cfg.Node, Slow: n.metrics.Slow.Since(now.Add(-back))}
	out.Traffic = n.metrics.Traffic.History(now)
	page, err := metrics.Text(n.scrape())
	if err != nil {
		out.Error = err.Error()
	}
	out.Metrics = string(page)
	return out
}

// observe asks another node. in is sent as JSON.
func (n *Node) observe(ctx context.Context, node fsm.NodeID, what string, in, out any) error {
	body, err := n.observeRaw(ctx, node, what, in)
	if err != nil {
		return err
	}
	defer body.Close()
	return json.NewDecoder(io.LimitReader(body, observeMax)).Decode(out)
}

func (n *Node) observeRaw(ctx context.Context, node fsm.NodeID, what string, in any) (io.ReadCloser, error) {
	raw, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+string(node)+"/observe/"+what,
		bytes.NewReader(raw))
	if err != nil {
		return nil, err
	}
	resp, err := n.port.Client().Do(req)
	if err != nil {
		if inner := (*url.Error)(nil); errors.As(err, &inner) {
			err = inner.Err // without the address, which means nothing to people
		}
		return nil, err
	}
	switch resp.StatusCode {
	case http.StatusOK:
		return resp.Body, nil
	case http.StatusNotFound:
		err = fmt.Errorf("%s runs an older version that does not support this request: upgrade it", node)
	default:
		err = fmt.Errorf("%s returned %s", node, resp.Status)
	}
	_ = resp.Body.Close() // nothing in it matters
	return nil, err
}

// serveObserve answers the other nodes.
func (d *daemon) serveObserve(w http.ResponseWriter, r *http.Request) {
	switch r.PathValue("what") {
	case "all":
		seconds, err := strconv.Atoi(r.URL.Query().Get("seconds"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		httpjson.Write(w, d.log, d.observed(time.Duration(seconds)*time.Second))
	case "files":
		httpjson.Write(w, d.log, d.files(r.Context()))
	case "log-level":
		var ch admin.LogLevelChange
		if err := json.NewDecoder(r.Body).Decode(&ch); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		httpjson.Write(w, d.log, d.logLevel.Change(ch))
	default:
		http.NotFound(w, r)
	}
}

// Files returns a node's part of a support bundle.
func (i instruments) Files(ctx context.Context, node fsm.NodeID) admin.NodeFiles {
	if node == i.d.cfg.Node {
		return i.d.files(ctx)
	}
	out := admin.NodeFiles{Node: node}
	if err := i.d.observe(ctx, node, "files", nil, &out); err != nil {
		out.Error = err.Error()
	}
	return out
}

// files collects this node's part of a support bundle.
func (d *daemon) files(ctx context.Context) admin.NodeFiles {
	return support.Collect(d.workers.Context(ctx), d.dir, d.cfg, support.Sources{
		"status.json": func(ctx context.Context) ([]byte, error) {
			s, err := d.operator.Status(ctx, false)
			s.Nodes = []admin.NodeHealth{d.ownHealth()}
			return indented(s, err)
		},
		"settings.json": func(ctx context.Context) ([]byte, error) { return indented(d.operator.Settings(ctx)) },
		"node.json":     func(context.Context) ([]byte, error) { return indented(d.cfg, nil) },
		"metrics.txt":   func(context.Context) ([]byte, error) { return metrics.Text(d.scrape()) },
		"slow.json": func(context.Context) ([]byte, error) {
			return indented(d.metrics.Slow.Since(time.Now().Add(-time.Hour)), nil)
		},
		"log.txt": func(context.Context) ([]byte, error) {
			if d.opts.LogEnd == nil {
				return nil, errors.New("the log is not retained")
			}
			return d.opts.LogEnd()
		},
	})
}

func indented(v any, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return json.MarshalIndent(v, "", "  ")
}
