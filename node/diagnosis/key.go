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
		d.add("key-rotation-waiting",
			fmt.Sprintf("Key rotation (%s) is waiting for %s.", words.Listed(d.Rotating), words.Listed(down)),
			"Both the old and the new key remain valid.",
			"Start the node."+d.whenLed(" If it is permanently lost, run `hive node remove NODE --force`. "+
				"See `hive key list` for details."))
	}
}
