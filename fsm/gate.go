package fsm

// Gate allows an index group to keep objects of a bucket. The control group's Bucket decides whether the bucket exists.
// The gates follow it, so that a PUT needs one commit in one Raft group only:
//
//	create:  Bucket recorded        -> gate opened in each group (or by the first request that finds none)
//	delete:  Bucket marked Deleting -> gate sealed in each group, where the bucket must be empty
//	         -> Bucket removed      -> gates removed
//	cancel:  Bucket reopened        -> gates opened, by the next request that writes
//	change of versioning or object lock: Bucket changed -> gate opened again in each group -> Bucket tells its clients
//
// Every command to a gate carries the Rev of the Bucket that it is based on. A gate refuses a command with an older Rev
// than it has seen, so a delayed command never undoes a later decision. Removed gates leave only the highest Rev among
// them behind (gateFloor). If a bucket is older than that floor and its gate is missing, ReopenBucket gives it a new
// Rev first. Any node can repeat any step.
type Gate struct {
	Meta
	Owner  AccountID `cbor:"1,keyasint"`
	Born   uint64    `cbor:"2,keyasint"`           // Born of the Bucket
	Seq    uint64    `cbor:"3,keyasint"`           // Rev of the Bucket when it was last opened or sealed
	Sealed bool      `cbor:"4,keyasint,omitempty"` // refuses new objects and uploads

	Versioning Versioning `cbor:"5,keyasint,omitempty"`
	Lock       BucketLock `cbor:"13,keyasint,omitzero"`
}

// Gates are keyed by the bucket's name.
var Gates = NewTable(Schema[BucketName, Gate]{Name: "gate"})

// gateFloors holds a single record, under gateFloorKey.
var gateFloors = NewTable(Schema[string, gateFloor]{Name: "gatefloor"})

const gateFloorKey = "floor"

type gateFloor struct {
	Seq uint64 `cbor:"1,keyasint"`
}

var gateKinds = []KindEntry{
	{1000, Index, func() Command { return new(OpenGate) }},
	{1001, Index, func() Command { return new(SealGate) }},
	{1002, Index, func() Command { return new(RemoveGate) }},
}

// OpenGate allows an index group to keep objects of a bucket. It is refused with ErrConflict when the group has seen a
// later decision, or when Seq is not above its floor.
type OpenGate struct {
	Name  BucketName `cbor:"1,keyasint"`
	Owner AccountID  `cbor:"2,keyasint"`
	Born  uint64     `cbor:"3,keyasint"`
	Seq   uint64     `cbor:"4,keyasint"`

	Versioning Versioning `cbor:"5,keyasint,omitempty"`
	Lock       BucketLock `cbor:"13,keyasint,omitzero"`
}

func (c *OpenGate) Check(v *View) error { return gateAccepts(v, c.Name, c.Seq) }

func (c *OpenGate) Record(w *Writer) {
	Gates.Put(w, c.Name, Gate{Owner: c.Owner, Born: c.Born, Seq: c.Seq, Versioning: c.Versioning, Lock: c.Lock})
}

// SealGate makes an index group refuse new objects and uploads of a bucket. It is refused with ErrInUse when the group
// has any, with ErrMoved while some are in transit, and with ErrConflict as OpenGate is.
type SealGate struct {
	Name  BucketName `cbor:"1,keyasint"`
	Owner AccountID  `cbor:"2,keyasint"`
	Born  uint64     `cbor:"3,keyasint"`
	Seq   uint64     `cbor:"4,keyasint"`
}

func (c *SealGate) Check(v *View) error {
	if err := gateAccepts(v, c.Name, c.Seq); err != nil {
		return err
	}
	used := func(v *View) bool { return HasObjects(v, c.Name) || len(UploadsOf(v, c.Name)) > 0 }
	if used(v) {
		return RefuseID(ErrInUse, c.Name)
	}
	if used(v.Unbounded()) {
		return errKeyMoved()
	}
	return nil
}

// Record creates the gate if there is none.
func (c *SealGate) Record(w *Writer) {
	Gates.Put(w, c.Name, Gate{Owner: c.Owner, Born: c.Born, Seq: c.Seq, Sealed: true})
}

// RemoveGate removes the sealed gate of a bucket that the control group has removed. It is refused with ErrConflict
// when the gate belongs to a later decision.
type RemoveGate struct {
	Name BucketName `cbor:"1,keyasint"`
	Seq  uint64     `cbor:"2,keyasint"`
}

func (c *RemoveGate) Check(v *View) error {
	if g, ok := Gates.Get(v, c.Name); ok && (g.Seq > c.Seq || !g.Sealed) {
		return RefuseID(ErrConflict, c.Name)
	}
	return nil
}

// Record raises the floor to the removed gate's Seq.
func (c *RemoveGate) Record(w *Writer) {
	forgetBucket(w, c.Name)
	if floor, _ := gateFloors.Get(&w.View, gateFloorKey); c.Seq > floor.Seq {
		gateFloors.Put(w, gateFloorKey, gateFloor{Seq: c.Seq})
	}
}

// forgetBucket removes what a group knows about a bucket that has no objects there.
func forgetBucket(w *Writer, name BucketName) {
	Gates.Delete(w, name)
	meters.Delete(w, name)
	Resyncs.Delete(w, name)
}

func gateAccepts(v *View, name BucketName, seq uint64) error {
	g, ok := Gates.Get(v, name)
	if !ok {
		floor, _ := gateFloors.Get(v, gateFloorKey)
		g.Seq = floor.Seq + 1
	}
	if seq < g.Seq {
		return RefuseID(ErrConflict, name)
	}
	return nil
}

// gateOpen refuses a write when the group has no open gate for the bucket, or when the gate belongs to another bucket
// of the same name (ErrConflict).
func gateOpen(v *View, name BucketName, born uint64) (Gate, error) {
	g, ok := Gates.Get(v, name)
	if !ok || g.Sealed || g.Born != born {
		return g, RefuseID(ErrConflict, name)
	}
	return g, nil
}

// HasObjects reports whether the index group has an object of a bucket, or an older version or delete marker of one.
func HasObjects(v *View, name BucketName) bool {
	for range ObjectHeads.Scan(v, ObjectID(name)+"\x00") {
		return true
	}
	for range VersionHeads.Scan(v, VersionKey(name)+"\x00") {
		return true
	}
	return false
}

// UploadsOf returns the index group's uploads to a bucket, in order of their keys.
func UploadsOf(v *View, name BucketName) (keys []UploadKey) {
	for k := range Uploads.Scan(v, UploadKey(name)+"\x00") {
		keys = append(keys, k)
	}
	return keys
}
