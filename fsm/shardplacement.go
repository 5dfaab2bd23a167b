package fsm

// Placing says what operators want of the places for objects. The cluster has at most one record of it.
type Placing struct {
	Meta
	// Spread is set until the places are spread evenly over the nodes.
	Spread bool `cbor:"1,keyasint,omitempty"`
	// Paused keeps partitions from being moved. A move that has begun is still completed.
	Paused bool `cbor:"2,keyasint,omitempty"`
	// Drained are nodes that give all their places to others and get no new ones.
	Drained []NodeID `cbor:"3,keyasint,omitempty"`
	// Sizes say what nodes can hold, if that differs. They follow the disks in large steps only, so that no places move for small changes.
	Sizes []NodeSize `cbor:"4,keyasint,omitempty"`
	// Replaced are nodes whose places have gone to others, because they did not answer for long. They stay in the list until they have got
	// places again.
	Replaced []NodeID `cbor:"5,keyasint,omitempty"`
}

// NodeSize is how much a node can hold.
type NodeSize struct {
	Node  NodeID `cbor:"1,keyasint"`
	Bytes int64  `cbor:"2,keyasint"`
}

const placingKey = "objects"

// Placings has the record.
var Placings = NewTable(Schema[string, Placing]{Name: "placing"})

// PlacingOf returns the wishes of the operators.
func PlacingOf(v *View) Placing {
	p, _ := Placings.Get(v, placingKey)
	return p
}

// ChangePlacing changes the wishes of the operators. It removes the record when there are none left.
func ChangePlacing(d *Draft, change func(*Placing)) {
	p, has := Placings.Read(d, placingKey)
	change(&p)
	switch {
	case p.Spread || p.Paused || len(p.Drained)+len(p.Sizes)+len(p.Replaced) > 0:
		Placings.Save(d, placingKey, p)
	case has:
		Placings.Remove(d, placingKey)
	}
}
