package fsm

import (
	"slices"
)

// Ids of volumes and snapshots are a prefix and 17 hex digits, unique in the cluster and never reused.
type (
	VolumeID   string // "vol-…"
	SnapshotID string // "snap-…"
)

// VolumeMap locates the content of a volume as of a position in its log. The zero map is a volume full of zeros.
type VolumeMap struct {
	Root *BlobRef `cbor:"1,keyasint,omitempty"` // the map's root; nil until something is written
	Seq  uint64   `cbor:"2,keyasint,omitempty"` // the last record of the volume's log that the map contains; 0 in a snapshot
}

// States of an attachment.
const (
	Attaching = "attaching"
	Attached  = "attached"
	Detaching = "detaching"
)

// Attachment attaches a volume to an instance.
type Attachment struct {
	Instance            InstanceID `cbor:"1,keyasint"`
	Device              string     `cbor:"2,keyasint"` // "/dev/sdf"
	State               string     `cbor:"3,keyasint"` // Attaching, Attached, Detaching
	Time                int64      `cbor:"4,keyasint"` // Unix ms
	DeleteOnTermination bool       `cbor:"5,keyasint,omitempty"`
	Force               bool       `cbor:"6,keyasint,omitempty"` // detach without waiting for the guest

	// These are for multi-attach volumes.
	Generation uint64 `cbor:"7,keyasint,omitempty"` // new with each start of the instance; the volume's owner fences earlier ones
	Grows      bool   `cbor:"8,keyasint,omitempty"` // the guest does not see the volume's new size yet
}

// Volume is a block device. Its content is Map. While Dirty is set, records after Map.Seq in the logs on Replicas come
// on top.
type Volume struct {
	Meta
	ID         VolumeID    `cbor:"1,keyasint"`
	Account    AccountID   `cbor:"2,keyasint"`
	Zone       string      `cbor:"3,keyasint"`
	Size       int64       `cbor:"4,keyasint"` // GiB
	Type       string      `cbor:"5,keyasint"` // "gp3"
	IOPS       int32       `cbor:"6,keyasint,omitempty"`
	Throughput int32       `cbor:"7,keyasint,omitempty"` // MiB/s
	Snapshot   SnapshotID  `cbor:"8,keyasint,omitempty"` // the snapshot that it was created from
	Created    int64       `cbor:"9,keyasint"`           // Unix ms
	Lineage    string      `cbor:"10,keyasint"`          // common to all volumes and snapshots that share chunks: the id of the first volume, inherited by snapshots and clones
	Map        VolumeMap   `cbor:"11,keyasint"`
	Replicas   []NodeID    `cbor:"12,keyasint"`           // nodes that keep copies of its log, 1 to 5
	Generation uint64      `cbor:"13,keyasint,omitempty"` // grows with each owner; writes of an older generation are fenced
	Owner      NodeID      `cbor:"14,keyasint,omitempty"` // the node that may open the volume under Generation
	Dirty      bool        `cbor:"15,keyasint,omitempty"` // the log may have records after Map.Seq
	Attachment *Attachment `cbor:"16,keyasint,omitempty"`
	Builder    SnapshotID  `cbor:"17,keyasint,omitempty"` // set for a hidden volume, through which this pending snapshot is written

	Modification *VolumeModification `cbor:"18,keyasint,omitempty"` // the last one
	AutoEnableIO bool                `cbor:"19,keyasint,omitempty"` // told again, without effect: Hive never disables a volume's I/O
	Key          []byte              `cbor:"20,keyasint,omitempty"` // the sealed key of its data, see package keystore; empty: not encrypted
	Move         *LogMove            `cbor:"21,keyasint,omitempty"` // a planned change of Replicas
	Moves        uint64              `cbor:"22,keyasint,omitempty"` // grows with each plan and each change, so that late commands are refused
	Fast         bool                `cbor:"23,keyasint,omitempty"` // its snapshot had fast restores in its zone

	KeyName string `cbor:"24,keyasint,omitempty"` // its KMS key as requested, or the ARN; "" before level 3
	// Requested is the size in GiB that the owner asked for, if the image's disk made the volume larger.
	Requested int64 `cbor:"25,keyasint,omitempty"`

	Multi  bool         `cbor:"40,keyasint,omitempty"` // several instances may have it; see multiattach.go
	Others []Attachment `cbor:"41,keyasint,omitempty"` // the attachments besides Attachment, in no order
	Shares uint64       `cbor:"42,keyasint,omitempty"` // counts the generations of its attachments

	RecycledBy AccountID `cbor:"30,keyasint,omitempty"` // set instead of Account while it is in that account's recycle bin
}

// From makes a new volume one of a snapshot.
func (x *Volume) From(s *Snapshot) {
	x.Snapshot, x.Lineage = s.ID, s.Lineage
	x.Fast = s.FastIn(x.Account, x.Zone) >= 0
}

// State returns the volume's state in EC2's words.
func (x Volume) State() string {
	if x.Attachment != nil {
		return "in-use"
	}
	return "available"
}

// Tables of the control group about volumes.
var (
	Volumes = NewTable(Schema[VolumeID, Volume]{
		Name: "volume", Watch: watchVolume,
		Owner: func(x *Volume) AccountID {
			if x.Builder != "" {
				return "" // hidden: a snapshot is being written through it
			}
			return x.Account
		},
		Is: Resource{Type: "volume", Prefix: "vol", Service: "ec2", Trail: "AWS::EC2::Volume", Quota: QuotaVolumes},
		Indexes: []TableIndex[Volume]{
			{ByNode, func(x *Volume) []string { return Under(append(slices.Clone(x.Replicas), x.Owner)...) }},
			{ByLineage, func(x *Volume) []string { return Under(x.Lineage) }},
		},
	})
	Snapshots = NewTable(Schema[SnapshotID, Snapshot]{
		Name: "ebs-snapshot", Watch: watchSnapshot, Owner: func(x *Snapshot) AccountID { return x.Account },
		Guest: func(v *View, x *Snapshot, who AccountID) bool { return x.UsableBy(v, who) },
		Is: Resource{
			Type: "snapshot", Prefix: "snap", Service: "ec2", Trail: "AWS::EC2::Snapshot", Quota: QuotaSnapshots, Shared: true,
		},
		Indexes: []TableIndex[Snapshot]{
			{ByVolume, func(x *Snapshot) []string { return Under(x.Volume) }},
			{ByLineage, func(x *Snapshot) []string { return Under(x.Lineage) }},
			{ByState, func(x *Snapshot) []string { return Under(x.State) }},
			{ByLauncher, sharers},
		},
	})
	// devices maps each device of an instance to its volume. The key is the instance, a zero byte and the device.
	devices = NewTable(Schema[string, VolumeID]{Name: "device"})
)

// VolumesOf returns the volumes attached to an instance, in order of device. Attachment is the instance's own.
func VolumesOf(v *View, instance InstanceID) []Volume {
	var out []Volume
	for _, id := range devices.Scan(v, Key(string(instance), "")) {
		if x, ok := Volumes.Get(v, id); ok {
			x, _ = x.For(instance)
			out = append(out, x)
		}
	}
	return out
}

// VolumeInService reports whether a volume must be open: because it is attached to a running instance, or because a
// snapshot is being written through it.
func VolumeInService(v *View, x Volume) bool {
	return x.Builder != "" || slices.ContainsFunc(x.Attachments(), func(a Attachment) bool { return a.runs(v) })
}

var volumeKinds = []KindEntry{
	{500, Control, func() Command { return new(CreateVolume) }},
	{501, Control, func() Command { return new(DeleteVolume) }},
	{502, Control, func() Command { return new(AttachVolume) }},
	{503, Control, func() Command { return new(DetachVolume) }},
	{504, Control, func() Command { return new(SetVolumeAttached) }},
	{505, Control, func() Command { return new(SetVolumeDetached) }},
	{506, Control, func() Command { return new(TakeVolume) }},
	{507, Control, func() Command { return new(CheckpointVolume) }},
	{508, Control, func() Command { return new(CreateSnapshot) }},
	{509, Control, func() Command { return new(CompleteSnapshot) }},
	{510, Control, func() Command { return new(DeleteSnapshot) }},
}

func checkNewVolume(v *View, x Volume) error {
	switch {
	case Volumes.Has(v, x.ID):
		return RefuseID(ErrConflict, x.ID)
	case x.Size <= 0 || len(x.Replicas) == 0 || x.Lineage == "":
		return RefuseID(ErrInvalid, x.ID)
	case x.Snapshot == "":
		return nil
	}
	s, ok := Snapshots.Get(v, x.Snapshot)
	switch {
	case !ok || s.RecycledBy != "":
		return RefuseID(ErrNotFound, x.Snapshot)
	case s.State != SnapshotCompleted:
		return RefuseID(ErrConflict, x.Snapshot)
	case x.Size < s.Size || x.Lineage != s.Lineage || !inheritsKey(x.Key, s.Key):
		return RefuseID(ErrInvalid, x.ID)
	}
	return nil
}

// putNewVolume writes a new volume. A clone starts with its snapshot's map at the time when the entry is applied. An encrypted clone of
// a snapshot that is not encrypted gets an owner at once, which encrypts the shared content.
func putNewVolume(w *Writer, x Volume) {
	x.Map = VolumeMap{}
	if s, ok := Snapshots.Get(&w.View, x.Snapshot); ok {
		x.Map.Root = s.Map.Root
		if len(x.Key) > 0 && len(s.Key) == 0 && x.Map.Root != nil && !x.Dirty {
			x.own(x.Replicas[0])
		}
	}
	Volumes.Put(w, x.ID, x)
	if a := x.Attachment; a != nil {
		devices.Put(w, Key(string(a.Instance), a.Device), x.ID)
	}
}

func dropVolume(w *Writer, x Volume) {
	Volumes.Delete(w, x.ID)
	resourceTags.Delete(w, string(x.ID))
	if a := x.Attachment; a != nil {
		devices.Delete(w, Key(string(a.Instance), a.Device))
	}
}

// CreateVolume creates a volume that is not attached. If it comes from a snapshot, it has the snapshot's Lineage.
type CreateVolume struct {
	Volume Volume       `cbor:"1,keyasint"`
	Tags   []Tag        `cbor:"2,keyasint,omitempty"`
	Once   *ClientToken `cbor:"3,keyasint,omitempty"`
}

// Check refuses a taken id or client token, and a snapshot that is not completed (ErrConflict), an unknown snapshot
// (ErrNotFound), and a size below that of the snapshot (ErrInvalid).
func (c *CreateVolume) Check(v *View) error {
	if err := c.Once.check(v); err != nil {
		return err
	}
	if c.Volume.Attachment != nil || c.Volume.Builder != "" {
		return RefuseID(ErrInvalid, c.Volume.ID)
	}
	if err := checkVolumeQuotas(v, c.Volume); err != nil {
		return err
	}
	return checkNewVolume(v, c.Volume)
}

func (c *CreateVolume) Record(w *Writer) {
	putNewVolume(w, c.Volume)
	putTags(w, c.Volume.Account, string(c.Volume.ID), c.Tags)
	c.Once.put(w)
}

// DeleteVolume removes a volume. Its chunks and logs become garbage, unless a retention rule keeps it.
type DeleteVolume struct {
	ID      VolumeID  `cbor:"1,keyasint"`
	Account AccountID `cbor:"2,keyasint"`
	Recycle int64     `cbor:"3,keyasint,omitempty"` // Unix ms from which retention rules keep it; 0: they do not apply
}

// Check refuses a volume that the account does not have (ErrNotFound) and one that is attached (ErrInUse).
func (c *DeleteVolume) Check(v *View) error {
	x, ok := Volumes.Get(v, c.ID)
	switch {
	case !ok || x.Account != c.Account:
		return RefuseID(ErrNotFound, c.ID)
	case x.Attachment != nil || x.Builder != "":
		return RefuseID(ErrInUse, c.ID)
	}
	for _, s := range Snapshots.By(v, ByVolume, string(c.ID)) {
		if s.State == SnapshotPending {
			return RefuseID(ErrInUse, s.ID)
		}
	}
	return nil
}

func (c *DeleteVolume) Record(w *Writer) {
	x, _ := Volumes.Get(&w.View, c.ID)
	discardVolume(w, x, c.Recycle)
}

// CheckpointVolume replaces a volume's map by one that contains more of its log. With Release, the owner has closed the
// volume and the map contains all of the log.
type CheckpointVolume struct {
	ID         VolumeID  `cbor:"1,keyasint"`
	Generation uint64    `cbor:"2,keyasint"`
	Map        VolumeMap `cbor:"3,keyasint"`
	Release    bool      `cbor:"4,keyasint,omitempty"`
}

// Check refuses a generation that is not the present one (ErrConflict), and a map that is older than the volume's
// (ErrInvalid).
func (c *CheckpointVolume) Check(v *View) error {
	x, ok := Volumes.Get(v, c.ID)
	switch {
	case !ok || x.Generation != c.Generation:
		return RefuseID(ErrConflict, c.ID)
	case c.Map.Seq < x.Map.Seq:
		return RefuseID(ErrInvalid, c.ID)
	}
	return nil
}

func (c *CheckpointVolume) Record(w *Writer) {
	x, _ := Volumes.Get(&w.View, c.ID)
	x.Map = c.Map
	if c.Release {
		x.Owner, x.Dirty = "", false
	}
	Volumes.Put(w, c.ID, x)
}
