package fsm

// Fit says whether a node could run an instance.
type Fit struct {
	Node NodeID `json:"node_id"`
	No   string `json:"no,omitempty"` // why not, as in "NODE does not answer"; "" if it could
}

// Fits explains where an instance runs, and where it could.
type Fits struct {
	ID        InstanceID `json:"instance_id"`
	State     string     `json:"state"`
	Node      NodeID     `json:"node_id"`
	StaysDown bool       `json:"stays_down"` // it does not start on another node when its own is lost
	Absent    bool       `json:"absent"`     // its node is lost
	Nodes     []Fit      `json:"nodes"`
	GPUs      []string   `json:"gpus,omitempty"` // PCI addresses of those that it has on its node
}
