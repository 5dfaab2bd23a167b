package fsm

import "time"

// Object lock keeps versions of objects from being removed. A version is locked until a date (its retention), by a legal
// hold, or by both. Every command that removes a version or shortens its lock checks that here, so neither a race nor a
// node with an outdated view can remove a locked version.
//
// # Time
//
// The time that decides whether a retention has ended is in the command. Its proposer takes the median of the nodes'
// clocks, so that a single clock that is ahead frees nothing early. A proposer that did not do so is bounded by the
// group's leader, whose time is in the log entry: the earlier of the two times counts. For the same reason, the default
// retention of a bucket begins at the later of the two, so that a clock that is behind does not shorten it.

// LockMode says who can end a retention early.
type LockMode uint8

// The values of LockMode. In governance mode, callers with a special permission can end a retention. In compliance mode,
// nobody can.
const (
	NoRetention LockMode = iota
	Governance
	Compliance
)

// LegalHold is a lock without an end.
type LegalHold uint8

// The values of LegalHold. AWS distinguishes a hold that was released from one that was never set.
const (
	HoldUnset LegalHold = iota
	HoldOn
	HoldOff
)

// Retention locks a version until a date.
type Retention struct {
	Mode  LockMode `cbor:"1,keyasint,omitempty"`
	Until int64    `cbor:"2,keyasint,omitempty"` // Unix time in ms
}

// ObjectLock is the lock of a version.
type ObjectLock struct {
	Retention
	Hold LegalHold `cbor:"3,keyasint,omitempty"`
}

// BucketLock is the object lock of a bucket, with the retention that new versions get by default. The default lasts for
// days or for years. Mode is NoRetention if there is no default.
type BucketLock struct {
	On    bool     `cbor:"1,keyasint,omitempty"` // it is never turned off again
	Mode  LockMode `cbor:"2,keyasint,omitempty"`
	Days  int      `cbor:"3,keyasint,omitempty"`
	Years int      `cbor:"4,keyasint,omitempty"`
}

// retained returns the object with the bucket's default retention, unless it has one of its own or is imported.
func (b BucketLock) retained(v *View, o Object) Object {
	if b.Mode != NoRetention && o.Lock.Mode == NoRetention && o.Imported == nil {
		from := time.UnixMilli(max(o.Modified, v.time)).UTC()
		o.Lock.Retention = Retention{b.Mode, from.AddDate(b.Years, 0, b.Days).UnixMilli()}
	}
	return o
}

// lasts reports whether the retention has not ended. now is Unix time in ms by the proposer's clock.
func (r Retention) lasts(v *View, now int64) bool {
	if v.time != 0 {
		now = min(now, v.time)
	}
	return r.Mode != NoRetention && now < r.Until
}

// Keeps reports whether the version must not be removed. bypass overrides the governance mode.
func (l ObjectLock) Keeps(v *View, now int64, bypass bool) bool {
	return l.Hold == HoldOn || l.lasts(v, now) && !(bypass && l.Mode == Governance)
}

// allows reports whether a retention may be replaced by another. It may always get longer. While it lasts, only bypass
// can do anything else, and only in governance mode.
func (r Retention) allows(v *View, next Retention, now int64, bypass bool) bool {
	return !r.lasts(v, now) || next.Mode == r.Mode && next.Until >= r.Until || bypass && r.Mode == Governance
}

var lockKinds = []KindEntry{{1031, Index, func() Command { return new(SetObjectLock) }}}

// SetObjectLock changes the retention or the legal hold of a version. It is refused with ErrConflict when the bucket has
// no open gate with this Born or no object lock, with ErrNotFound when there is no such version, and with ErrDenied when
// the present retention forbids the new one.
type SetObjectLock struct {
	Bucket    BucketName `cbor:"1,keyasint"`
	Born      uint64     `cbor:"2,keyasint"`
	Key       string     `cbor:"3,keyasint"`
	Version   string     `cbor:"4,keyasint,omitempty"` // as ObjectHead.Shown returns it; "" for the newest
	Now       int64      `cbor:"5,keyasint"`           // Unix time in ms
	Hold      LegalHold  `cbor:"6,keyasint,omitempty"` // HoldUnset: the retention changes, not the hold
	Retention Retention  `cbor:"7,keyasint,omitzero"`
	Bypass    bool       `cbor:"8,keyasint,omitempty"`
	Spreading
}

func (c *SetObjectLock) Check(v *View) error {
	if err := versionThere(v, c.Bucket, c.Born, c.Key, c.Version); err != nil {
		return err
	}
	if gate, _ := Gates.Get(v, c.Bucket); !gate.Lock.On {
		return RefuseID(ErrConflict, c.Bucket)
	}
	id := NewObjectID(c.Bucket, c.Key)
	o, _, _ := FindVersion(v, id, c.Version)
	if c.Hold == HoldUnset && !o.Lock.allows(v, c.Retention, c.Now, c.Bypass) {
		return RefuseID(ErrDenied, id)
	}
	return nil
}

func (c *SetObjectLock) Record(w *Writer) {
	id := NewObjectID(c.Bucket, c.Key)
	o, _ := changeVersion(w, id, c.Version, func(o *Object) { // Check has seen it
		if c.Hold != HoldUnset {
			o.Lock.Hold = c.Hold
		} else {
			o.Lock.Retention = c.Retention
		}
		o.edited()
		o.spread(DueLock, c.Spreading)
	})
	queueReplicas(w, id, &o)
}
