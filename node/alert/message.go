package alert

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/diagnosis"
)

// message has the changes that a destination is owed. A test message has none.
type message struct {
	status  admin.Status
	entries []entry
}

func (e entry) state() string {
	if e.firing() {
		return "firing"
	}
	return "resolved"
}

func (e entry) headline() string {
	return strings.ToUpper(e.state()) + ": " + strings.Join(strings.Fields(e.What), " ")
}

func (x message) cluster() string { return cmp.Or(x.status.Endpoint.Name, string(x.status.ClusterID)) }

func (x message) subject() string {
	prefix := "[Hive " + x.cluster() + "] "
	if len(x.entries) == 0 {
		return prefix + "Test message"
	}
	lead := x.entries[max(0, slices.IndexFunc(x.entries, entry.firing))]
	if more := len(x.entries) - 1; more > 0 {
		return fmt.Sprintf("%s%.150s (and %d more)", prefix, lead.headline(), more)
	}
	return fmt.Sprintf("%s%.150s", prefix, lead.headline())
}

func (x message) text() string {
	var b strings.Builder
	if len(x.entries) == 0 {
		b.WriteString("This is a test message. Problems of the cluster will be reported here.\n\n")
	}
	for _, e := range x.entries {
		fmt.Fprintf(&b, "%s\nStarted: %s\n", e.headline(), e.Started.Format(time.RFC3339))
		if e.firing() {
			fmt.Fprintf(&b, "%s\n\n", strings.TrimSpace(e.Costs+"\n"+e.Do))
		} else {
			fmt.Fprintf(&b, "Ended: %s\n\n", e.Ended.Format(time.RFC3339))
		}
	}
	fmt.Fprintf(&b, "Reported by %s of cluster %s. See `hive status`.\n", x.status.Node, x.cluster())
	return b.String()
}

// payload is the body of a webhook's request.
type payload struct {
	Text    string         `json:"text"` // as Slack's and Mattermost's webhooks expect it
	Cluster fsm.ClusterID  `json:"cluster_id"`
	Node    fsm.NodeID     `json:"node_id"`
	Alerts  []payloadAlert `json:"alerts"`
}

type payloadAlert struct {
	diagnosis.Problem
	State   string    `json:"state"`
	Started time.Time `json:"started"`
	Ended   time.Time `json:"ended,omitzero"`
}

func (x message) payload() payload {
	// Problems quote tenants' names, which must not become links or mentions.
	escape := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")
	out := payload{escape.Replace(x.text()), x.status.ClusterID, x.status.Node, []payloadAlert{}}
	for _, e := range x.entries {
		out.Alerts = append(out.Alerts, payloadAlert{e.Problem, e.state(), e.Started, e.Ended})
	}
	return out
}
