package fsm

import (
	"encoding/binary"
	"slices"
)

// Partitioning says into how many shards blobs are encoded and over how many partitions they are spread. The cluster
// has one record of it, from its formation on.
type Partitioning struct {
	Meta
	Count uint16 `cbor:"1,keyasint"` // a power of two, at most 32,768
	K     uint8  `cbor:"2,keyasint"` // data shards of new blobs
	M     uint8  `cbor:"3,keyasint,omitempty"`
	// Epoch grows with every change of a partition. A copy of the table with another epoch is stale.
	Epoch uint64 `cbor:"4,keyasint"`
	// Former are the encodings of earlier times, which blobs may still have.
	Former []Encoding `cbor:"5,keyasint,omitempty"`
	// Cold is the encoding in the partitions from Count on, or nil if there are none: see AddColdPartitions.
	Cold *Encoding `cbor:"6,keyasint,omitempty"`
}

// Partition lists the nodes that hold the blobs of a partition.
type Partition struct {
	Meta
	// Nodes receive new shards, by shard number. There are as many as Partitioning.Width says, all different.
	Nodes []NodeID `cbor:"1,keyasint"`
	// Old are nodes that may still hold shards which Nodes lack. Reads and deletions ask them too. Old is empty unless
	// the partition is being moved. Until then, a node that is in Nodes but not in Old still lacks its shards.
	Old   []NodeID `cbor:"2,keyasint,omitempty"`
	Epoch uint64   `cbor:"3,keyasint"` // epoch of the table when this partition last changed
}

type partitionKey string

const partitioningKey = "table"

var (
	partitioningTable = NewTable(Schema[string, Partitioning]{Name: "partitioning"})
	partitionTable    = NewTable(Schema[partitionKey, Partition]{Name: "partition"})
)

func keyOfPartition(n uint16) partitionKey {
	return partitionKey(binary.BigEndian.AppendUint16(nil, n))
}

// PartitioningOf returns the cluster's partitioning, and whether there is one yet.
func PartitioningOf(v *View) (Partitioning, bool) { return partitioningTable.Get(v, partitioningKey) }

func PartitionOf(v *View, n uint16) (Partition, bool) {
	return partitionTable.Get(v, keyOfPartition(n))
}

// InstallPartitions records the first table of partitions when the cluster is formed.
type InstallPartitions struct {
	K     uint8    `cbor:"1,keyasint"`
	M     uint8    `cbor:"2,keyasint,omitempty"`
	Nodes []NodeID `cbor:"3,keyasint"`
	// Rows has K+M indexes into Nodes for each partition.
	Rows []uint16 `cbor:"4,keyasint"`
}

// Check refuses a second table and a malformed one.
func (c *InstallPartitions) Check(v *View) error {
	if _, ok := PartitioningOf(v); ok {
		return Errorf(ErrExists, "partition table")
	}
	width := int(c.K) + int(c.M)
	if c.K == 0 || len(c.Rows) == 0 || len(c.Rows)%width != 0 || !validCount(len(c.Rows)/width) {
		return Errorf(ErrInvalid, "partition table of %d places for %d+%d shards", len(c.Rows), c.K, c.M)
	}
	for i := 0; i < len(c.Rows); i += width {
		row := c.Rows[i : i+width]
		for j, n := range row {
			if int(n) >= len(c.Nodes) || slices.Contains(row[:j], n) {
				return Errorf(ErrInvalid, "partition %d", i/width)
			}
		}
	}
	return nil
}

func validCount(n int) bool { return n > 0 && n <= 1<<15 && n&(n-1) == 0 }

func (c *InstallPartitions) Record(w *Writer) {
	width := int(c.K) + int(c.M)
	count := len(c.Rows) / width
	partitioningTable.Put(w, partitioningKey, Partitioning{Count: uint16(count), K: c.K, M: c.M, Epoch: 1})
	for i := range count {
		nodes := make([]NodeID, width)
		for j, n := range c.Rows[i*width : (i+1)*width] {
			nodes[j] = c.Nodes[n]
		}
		partitionTable.Put(w, keyOfPartition(uint16(i)), Partition{Nodes: nodes, Epoch: 1})
	}
}

// MovePartitions assigns partitions to other nodes. New blobs go to them at once. Reads also ask the old nodes until
// SettlePartitions.
type MovePartitions struct {
	Epoch uint64          `cbor:"1,keyasint"` // the epoch that the plan was based on
	Moves []PartitionMove `cbor:"2,keyasint"`
}

// PartitionMove is the new list of nodes of one partition, by shard number.
type PartitionMove struct {
	Partition uint16   `cbor:"1,keyasint,omitempty"`
	Nodes     []NodeID `cbor:"2,keyasint"`
}

// Check refuses a plan that is based on another epoch (ErrConflict), and malformed lists of nodes.
func (c *MovePartitions) Check(v *View) error {
	table, err := tableAt(v, c.Epoch)
	if err != nil {
		return err
	}
	for _, m := range c.Moves {
		if err := table.checkRow(m.Partition, m.Nodes); err != nil {
			return err
		}
	}
	return nil
}

// tableAt returns the partitioning if it still has the epoch that a plan was based on.
func tableAt(v *View, epoch uint64) (Partitioning, error) {
	table, ok := PartitioningOf(v)
	if !ok {
		return table, Errorf(ErrNotFound, "partition table")
	}
	if table.Epoch != epoch {
		return table, Errorf(ErrConflict, "partition table at epoch %d", table.Epoch)
	}
	return table, nil
}

// checkRow refuses an unknown partition, and a list that does not name another node for each shard.
func (t Partitioning) checkRow(partition uint16, nodes []NodeID) error {
	if int(partition) >= t.All() || len(nodes) != t.Width(int(partition)) {
		return Errorf(ErrInvalid, "partition %d", partition)
	}
	for j, n := range nodes {
		if n == "" || slices.Contains(nodes[:j], n) {
			return Errorf(ErrInvalid, "partition %d", partition)
		}
	}
	return nil
}

// Record keeps the nodes that a partition was already being moved away from among its old ones.
func (c *MovePartitions) Record(w *Writer) {
	table, _ := PartitioningOf(&w.View)
	table.Epoch++
	partitioningTable.Put(w, partitioningKey, table)
	for _, m := range c.Moves {
		p, _ := PartitionOf(&w.View, m.Partition)
		for _, n := range p.Nodes {
			if !slices.Contains(p.Old, n) {
				p.Old = append(p.Old, n)
			}
		}
		p.Nodes, p.Epoch = m.Nodes, table.Epoch
		partitionTable.Put(w, keyOfPartition(m.Partition), p)
	}
}

// FillPartitions replaces nodes that have left the cluster. The new nodes have none of the shards yet. A place without
// a replacement keeps the name of the node that left: if a new node with that name joins, it learns that it must first
// get its shards.
type FillPartitions struct {
	Epoch uint64          `cbor:"1,keyasint"` // the epoch that the plan was based on
	Fills []PartitionFill `cbor:"2,keyasint"`
}

// PartitionFill is the new list of nodes of one partition, and the nodes that have its shards. Have is empty when all
// of them have left.
type PartitionFill struct {
	Partition uint16   `cbor:"1,keyasint,omitempty"`
	Nodes     []NodeID `cbor:"2,keyasint"` // by shard number
	Have      []NodeID `cbor:"3,keyasint"`
}

// Check refuses a plan that is based on another epoch (ErrConflict), and malformed lists of nodes.
func (c *FillPartitions) Check(v *View) error {
	table, err := tableAt(v, c.Epoch)
	if err != nil {
		return err
	}
	for _, f := range c.Fills {
		if err := table.checkRow(f.Partition, f.Nodes); err != nil {
			return err
		}
	}
	return nil
}

func (c *FillPartitions) Record(w *Writer) {
	table, _ := PartitioningOf(&w.View)
	table.Epoch++
	partitioningTable.Put(w, partitioningKey, table)
	for _, f := range c.Fills {
		partitionTable.Put(w, keyOfPartition(f.Partition), Partition{Nodes: f.Nodes, Old: f.Have, Epoch: table.Epoch})
	}
}

// SettlePartitions records that the nodes of partitions have all their shards. Reads need not ask the old nodes any
// more.
type SettlePartitions struct {
	Settled []SettledPartition `cbor:"1,keyasint"`
	// Node is the new node that has its shards now. The partitions are settled when all of them do. Commands of the first release do not
	// name it: then there is only one.
	Node NodeID `cbor:"2,keyasint,omitempty"`
}

// SettledPartition is a partition, and the epoch at which its shards were found complete.
type SettledPartition struct {
	Partition uint16 `cbor:"1,keyasint,omitempty"`
	Epoch     uint64 `cbor:"2,keyasint"`
}

// Check refuses a partition that has been moved again since (ErrConflict).
func (c *SettlePartitions) Check(v *View) error {
	for _, s := range c.Settled {
		p, ok := PartitionOf(v, s.Partition)
		if !ok {
			return Errorf(ErrNotFound, "partition %d", s.Partition)
		}
		if p.Epoch != s.Epoch {
			return Errorf(ErrConflict, "partition %d", s.Partition)
		}
	}
	return nil
}

func (c *SettlePartitions) Record(w *Writer) {
	table, _ := PartitioningOf(&w.View)
	table.Epoch++
	partitioningTable.Put(w, partitioningKey, table)
	for _, s := range c.Settled {
		p, _ := PartitionOf(&w.View, s.Partition)
		if p.Old = append(p.Old, c.Node); c.Node == "" || !slices.ContainsFunc(p.Nodes, func(n NodeID) bool { return !slices.Contains(p.Old, n) }) {
			p.Old, p.Epoch = nil, table.Epoch
		}
		partitionTable.Put(w, keyOfPartition(s.Partition), p)
	}
}

var partitionKinds = []KindEntry{
	{Kind: 100, Class: Control, New: func() Command { return &InstallPartitions{} }},
	{Kind: 101, Class: Control, New: func() Command { return &MovePartitions{} }},
	{Kind: 102, Class: Control, New: func() Command { return &SettlePartitions{} }},
	{Kind: 103, Class: Control, New: func() Command { return &FillPartitions{} }},
	{Kind: 104, Class: Control, New: func() Command { return &GrowPartitions{} }},
	{Kind: 105, Class: Control, New: func() Command { return &AddColdPartitions{} }},
}
