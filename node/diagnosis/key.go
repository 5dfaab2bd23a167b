package diagnosis

import (
	"fmt"

	"hive/fsm"
	"hive/internal/words"
)

// keys finds out whether a rotation of keys waits for nodes that do not run.
func (d *diagnosis) keys() {
	var down []fsm.NodeID
	for _, m := range d.Members {
		if m.Health == "dead" || m.Health == "unknown" {
			down = append(down, m.Node)
		}
	}
	if len(d.Rotating) > 0 && len(down) > 0 {
		d.add(fmt.Sprintf("The rotation of keys (%s) waits for %s.", words.Listed(d.Rotating), words.Listed(down)), "The old and the new key both work meanwhile.",
			"Start it."+d.whenLed(" If it is gone for good: `hive node remove NODE --force`. `hive key list` shows more."))
	}
}
