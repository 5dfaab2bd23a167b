package diagnosis

import (
	"fmt"
	"time"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
)

const reportBug = "This is a bug in Hive: report it with the stack trace from the node's log."

// quarantine describes the first quarantined resource of a node, and counts the others.
func (d *diagnosis) quarantine(node fsm.NodeID, t admin.Trouble) {
	// Tenants choose names, so they are quoted: control characters must not reach the operator's terminal.
	what := fmt.Sprintf("%s has quarantined %q%s: %s.", node, t.Resource, d.since(t), t.Cause)
	if t.Total > 1 {
		what += fmt.Sprintf(" It has quarantined %d more: see `hive status -o json`.", t.Total-1)
	}
	d.add(troubleID(node, t),
		what, "Background work for a quarantined resource is suspended. Other resources are not affected.",
		"To release the resource, ask its owner to modify or delete it. "+reportBug)
}

func (d *diagnosis) workerPanic(node fsm.NodeID, t admin.Trouble) {
	what := fmt.Sprintf("The worker %s on %s has panicked %s, last at %s: %s.",
		t.Worker, node, words.Plural(int(t.Count), "time"), t.Since.UTC().Format(time.RFC3339), t.Cause)
	d.add(troubleID(node, t),
		what, "The worker continues, but the work that it was doing has failed or is delayed.", reportBug)
}
