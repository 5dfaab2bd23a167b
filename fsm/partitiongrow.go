package fsm

import "slices"

// Encoding is a number of data and parity shards.
type Encoding struct {
	K uint8 `cbor:"1,keyasint"`
	M uint8 `cbor:"2,keyasint,omitempty"`
}

// GrowPartitions has new blobs encoded into more shards, on more nodes. Each partition keeps its nodes in their places and gets others
// behind them. Blobs that exist keep their data shards, and get further parity shards on the new nodes.
type GrowPartitions struct {
	Epoch uint64   `cbor:"1,keyasint"` // the epoch that the plan was based on
	K     uint8    `cbor:"2,keyasint"`
	M     uint8    `cbor:"3,keyasint,omitempty"`
	Nodes []NodeID `cbor:"4,keyasint"`
	Rows  []uint16 `cbor:"5,keyasint"` // K+M indexes into Nodes for each partition
}

// Check refuses a plan that is based on another epoch or meets a partition that is being moved (ErrConflict), fewer data or parity shards
// than before, and malformed lists of nodes.
func (c *GrowPartitions) Check(v *View) error {
	table, err := tableAt(v, c.Epoch)
	if err != nil {
		return err
	}
	width := int(c.K) + int(c.M)
	if c.K < table.K || c.M < table.M || width == int(table.K)+int(table.M) || len(c.Rows) != width*int(table.Count) {
		return Errorf(ErrInvalid, "%d+%d shards instead of %d+%d", c.K, c.M, table.K, table.M)
	}
	table.K, table.M = c.K, c.M
	for i := range table.Count {
		nodes, ok := c.row(int(i))
		if !ok {
			return Errorf(ErrInvalid, "partition %d", i)
		}
		if err := table.checkRow(i, nodes); err != nil {
			return err
		}
		p, _ := PartitionOf(v, i)
		if len(p.Old) > 0 {
			return Errorf(ErrConflict, "partition %d", i)
		}
		if !slices.Equal(nodes[:len(p.Nodes)], p.Nodes) {
			return Errorf(ErrInvalid, "partition %d", i)
		}
	}
	return nil
}

func (c *GrowPartitions) row(i int) ([]NodeID, bool) {
	return rowOf(c.Nodes, c.Rows, int(c.K)+int(c.M), i)
}

// rowOf returns the nodes of a partition, from a list with width indexes into all for each.
func rowOf(all []NodeID, rows []uint16, width, i int) (nodes []NodeID, ok bool) {
	for _, n := range rows[i*width : (i+1)*width] {
		if int(n) >= len(all) {
			return nil, false
		}
		nodes = append(nodes, all[n])
	}
	return nodes, true
}

// Parity returns how many parity shards a blob has that was written with k and m. Blobs with one or two data shards get further ones when
// the cluster grows. For more data shards, the matrices of the encodings do not continue each other.
func (t Partitioning) Parity(k, m uint8) uint8 {
	if k == 0 || k > 2 {
		return m
	}
	return max(m, t.M)
}

// Record lists the nodes as new that lack a shard of any blob now.
func (c *GrowPartitions) Record(w *Writer) {
	table, _ := PartitioningOf(&w.View)
	table.Former = append(table.Former, Encoding{table.K, table.M})
	complete := int(table.K) + int(table.M)
	for _, e := range table.Former {
		complete = min(complete, int(e.K)+int(table.Parity(e.K, e.M)))
	}
	table.K, table.M, table.Epoch = c.K, c.M, table.Epoch+1
	partitioningTable.Put(w, partitioningKey, table)
	for i := range table.Count {
		p, _ := PartitionOf(&w.View, i)
		p.Old, p.Epoch = p.Nodes[:complete], table.Epoch
		p.Nodes, _ = c.row(int(i)) // Check has seen it
		partitionTable.Put(w, keyOfPartition(i), p)
	}
}
