package fsm

// AddColdPartitions gives the cluster a second set of partitions, behind the first and as many. They have more nodes each, for the blobs
// that are rarely read: more data shards take less room for their parity.
type AddColdPartitions struct {
	Epoch uint64   `cbor:"1,keyasint"` // the epoch that the plan was based on
	K     uint8    `cbor:"2,keyasint"`
	M     uint8    `cbor:"3,keyasint"`
	Nodes []NodeID `cbor:"4,keyasint"`
	Rows  []uint16 `cbor:"5,keyasint"` // K+M indexes into Nodes for each partition
}

// Check refuses a plan that is based on another epoch (ErrConflict), a second set of cold partitions (ErrExists), no more data shards or
// fewer parity shards than other blobs have, and malformed lists of nodes.
func (c *AddColdPartitions) Check(v *View) error {
	table, err := tableAt(v, c.Epoch)
	if err != nil {
		return err
	}
	if table.Cold != nil {
		return Errorf(ErrExists, "cold partitions")
	}
	width := int(c.K) + int(c.M)
	if c.K <= table.K || c.M < table.M || len(c.Rows) != width*int(table.Count) {
		return Errorf(ErrInvalid, "%d+%d shards beside %d+%d", c.K, c.M, table.K, table.M)
	}
	table.Cold = &Encoding{c.K, c.M}
	for i := range table.Count {
		nodes, ok := rowOf(c.Nodes, c.Rows, width, int(i))
		if !ok {
			return Errorf(ErrInvalid, "partition %d", table.Count+i)
		}
		if err := table.checkRow(table.Count+i, nodes); err != nil {
			return err
		}
	}
	return nil
}

func (c *AddColdPartitions) Record(w *Writer) {
	table, _ := PartitioningOf(&w.View)
	table.Cold, table.Epoch = &Encoding{c.K, c.M}, table.Epoch+1
	partitioningTable.Put(w, partitioningKey, table)
	for i := range table.Count {
		nodes, _ := rowOf(c.Nodes, c.Rows, int(c.K)+int(c.M), int(i)) // Check has seen it
		partitionTable.Put(w, keyOfPartition(table.Count+i), Partition{Nodes: nodes, Epoch: table.Epoch})
	}
}

// All returns the number of partitions, with the cold ones.
func (t Partitioning) All() int {
	if t.Cold != nil {
		return 2 * int(t.Count)
	}
	return int(t.Count)
}

// IsCold reports whether a partition is one of the cold ones.
func (t Partitioning) IsCold(partition int) bool { return partition >= int(t.Count) }

// Width returns the number of nodes in a partition. The last one has the most.
func (t Partitioning) Width(partition int) int {
	if t.IsCold(partition) {
		return int(t.Cold.K) + int(t.Cold.M)
	}
	return int(t.K) + int(t.M)
}

// NodesNeeded returns how many nodes it takes to fill the places of every partition.
func (t Partitioning) NodesNeeded() int { return t.Width(t.All() - 1) }

// Encodings returns those that the blobs of a partition can have.
func (t Partitioning) Encodings(partition int) []Encoding {
	if t.IsCold(partition) {
		return []Encoding{*t.Cold}
	}
	return append([]Encoding{{t.K, t.M}}, t.Former...)
}
