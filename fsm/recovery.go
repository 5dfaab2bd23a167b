package fsm

import "slices"

// Recover removes members that are lost for good after the survivors have begun again without a quorum: see package raftnode,
// Refound. Nodes of an earlier era are not let in any more.
type Recover struct {
	Era      int64    `cbor:"1,keyasint"`
	Lost     []NodeID `cbor:"2,keyasint"`
	Settings Settings `cbor:"3,keyasint"` // they do not list the lost nodes
	// Heads has the groups that had lost their quorum. Below level 3 it is empty, and all groups have begun again.
	Heads []GroupHead `cbor:"4,keyasint,omitempty"`
}

// Check refuses settings that do not follow the present ones (ErrConflict), and an era that has begun already (ErrExists).
func (c *Recover) Check(v *View) error {
	if cluster, _ := TheCluster(v); c.Era <= cluster.Era {
		return Errorf(ErrExists, "era %d", cluster.Era)
	}
	return c.Settings.next(v)
}

func (c *Recover) Record(w *Writer) {
	for _, node := range c.Lost {
		dropMember(w, node)
	}
	c.Settings.install(w)
	cluster, _ := TheCluster(&w.View)
	cluster.Era = c.Era
	clusters.Put(w, theCluster, cluster)
	for _, head := range c.Heads {
		continueOn(w, head.Group, head.Node)
	}
	if len(c.Heads) > 0 {
		IndexRepairs.Put(w, theCluster, IndexRepair{Step: RepairSpans, Heads: c.Heads})
	}
	for _, id := range KeysOf(&w.View, Volumes) {
		x, _ := Volumes.Get(&w.View, id)
		if c.salvage(&w.View, &x) {
			Volumes.Put(w, id, x)
		}
	}
}

// salvage has a volume that has lost the majority of its log go on with what is left. It reports whether x has changed. A volume whose owner
// lives and keeps no copy stays as it is, because its guest would see the disk go back in time.
func (c *Recover) salvage(v *View, x *Volume) bool {
	lost := func(node NodeID) bool { return slices.Contains(c.Lost, node) }
	left := slices.DeleteFunc(slices.Clone(x.Replicas), lost)
	owned := x.Owner != "" && !lost(x.Owner) && !slices.Contains(left, x.Owner)
	if len(left) > len(x.Replicas)/2 || owned {
		return false
	}
	if len(left) == 0 { // the content at the last checkpoint, with a new log
		for id, m := range Members.Scan(v, "") {
			if len(left) == 0 || slices.Contains(m.Caps, "ebs") {
				left = []NodeID{id}
			}
		}
		x.Map.Seq, x.Owner, x.Dirty = 0, "", false
	}
	x.Replicas, x.Move = left, nil
	x.Moves++
	return true
}

// waitsForNone reports whether a command is read by whoever there is when it is proposed, whatever the cluster's level says.
func waitsForNone(kind Kind) bool {
	return slices.Contains([]Kind{KindOf(&RaiseLevel{}), KindOf(&Recover{})}, kind)
}
