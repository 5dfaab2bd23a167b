package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"hive/fsm"
	"hive/net/vpc"
	"hive/node/internal/httpjson"
)

const traceHostPath = "/network/trace"

// trace says why a packet passes the networks of the cluster, or where it stops, by the records alone.
func (n *Node) trace(v *fsm.View, q fsm.TraceQuestion) (fsm.Trace, error) {
	return vpc.Trace(v, q, n.ground())
}

func (n *Node) ground() vpc.Ground {
	t := n.tuning.Load()
	return vpc.Ground{Underlay: n.underlay(), Reachable: t.Reachable, Floating: t.EndpointAddress}
}

// traceWithHosts is like trace, and also asks the hosts on the path. A first pass collects the questions, so that no
// view of the state stays open during the calls.
func (n *Node) traceWithHosts(ctx context.Context, q fsm.TraceQuestion) (out fsm.Trace, err error) {
	ground, answers := n.ground(), map[vpc.HostQuestion]vpc.HostAnswer{}
	ground.Host = func(q vpc.HostQuestion) vpc.HostAnswer {
		if _, asked := answers[q]; !asked {
			answers[q] = uncheckedHost(q.Node, "the path has changed during the trace")
		}
		return answers[q]
	}
	pass := func(v *fsm.View) (err error) {
		out, err = vpc.Trace(v, q, ground)
		return err
	}
	if err := n.control.View(pass); err != nil || len(answers) == 0 {
		return out, err
	}
	for q := range answers {
		answers[q] = n.askHost(ctx, q)
	}
	err = n.control.View(pass)
	return out, err
}

func uncheckedHost(node fsm.NodeID, why string) vpc.HostAnswer {
	return vpc.HostAnswer{Text: fmt.Sprintf("the host of node %s was not checked: %s", node, why)}
}

func (n *Node) askHost(ctx context.Context, q vpc.HostQuestion) (a vpc.HostAnswer) {
	if q.Node == n.cfg.Node {
		return n.traceHost(q)
	}
	err := httpjson.Post(ctx, n.port.Client(), "https://"+string(q.Node)+traceHostPath, q, &a)
	switch {
	case httpjson.HasStatus(err, http.StatusNotFound):
		return uncheckedHost(q.Node, "it runs an older version")
	case err != nil:
		return uncheckedHost(q.Node, err.Error())
	}
	return a
}

func (n *Node) traceHost(q vpc.HostQuestion) vpc.HostAnswer {
	network := n.guests.network.Load()
	if network == nil {
		return uncheckedHost(q.Node, "its instance networking is not running")
	}
	return network.TraceHost(q)
}

func (n *Node) serveTraceHost(w http.ResponseWriter, r *http.Request) {
	var q vpc.HostQuestion
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 4<<10)).Decode(&q); err != nil {
		httpjson.Error(w, n.log, http.StatusBadRequest, err)
		return
	}
	httpjson.Write(w, n.log, n.traceHost(q))
}
