package node

import (
	"context"
	"net/http"

	"hive/fsm"
	"hive/node/internal/httpjson"
)

// lacksBaseline returns why the guests of a node cannot have a CPU baseline, or "" if they can.
func (n *Node) lacksBaseline(ctx context.Context, node fsm.NodeID, baseline string) (reason string, err error) {
	err = httpjson.Get(ctx, n.port.Client(), "https://"+string(node)+"/cpu-baseline/"+baseline, &reason)
	return reason, err
}

func (n *Node) serveBaseline(w http.ResponseWriter, r *http.Request) {
	reason := ""
	if agent := n.guests.agent.Load(); agent != nil {
		if err := agent.CheckBaseline(r.Context(), r.PathValue("name")); err != nil {
			reason = err.Error()
		}
	}
	httpjson.Write(w, n.log, reason)
}
