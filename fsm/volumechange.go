package fsm

import (
	"cmp"
	"slices"
)

// VolumeModification is the last change of a volume's size or performance. The target is in the volume's record itself.
type VolumeModification struct {
	Size       int64  `cbor:"1,keyasint"` // GiB, before the change
	Type       string `cbor:"2,keyasint"`
	IOPS       int32  `cbor:"3,keyasint,omitempty"`
	Throughput int32  `cbor:"4,keyasint,omitempty"`
	Started    int64  `cbor:"5,keyasint"`           // Unix ms
	Ended      int64  `cbor:"6,keyasint,omitempty"` // Unix ms; 0 until the guest sees the new size
	Generation uint64 `cbor:"7,keyasint,omitempty"` // of the volume at the change; an owner of a later one begins with the new size
	Multi      bool   `cbor:"8,keyasint,omitempty"` // before the change
}

// ReportedSize returns the size in GiB that EC2 reports. Terraform would try to shrink a volume that reports more than
// it asked for.
func (x Volume) ReportedSize() int64 { return cmp.Or(x.Requested, x.Size) }

// Modifying reports whether a guest that has the volume does not yet see its new size.
func (x Volume) Modifying(v *View) bool {
	if x.Multi {
		return slices.ContainsFunc(x.Attachments(), func(a Attachment) bool { return a.Grows && a.runs(v) })
	}
	return x.Grows() && VolumeInService(v, x)
}

// Grows reports whether nobody has recorded yet that the guest of Attachment sees the size of the volume.
func (x Volume) Grows() bool {
	if x.Multi {
		return x.Attachment != nil && x.Attachment.Grows
	}
	m := x.Modification
	return m != nil && m.Ended == 0 && m.Generation == x.Generation
}

var volumeChangeKinds = []KindEntry{
	{511, Control, func() Command { return new(ModifyVolume) }},
	{512, Control, func() Command { return new(SetVolumeResized) }},
}

// ModifyVolume changes the size and the performance of a volume. The size cannot shrink. It is a command and no Decision because the
// quota on storage must hold for concurrent requests.
type ModifyVolume struct {
	ID         VolumeID  `cbor:"1,keyasint"`
	Account    AccountID `cbor:"2,keyasint"`
	Size       int64     `cbor:"3,keyasint"` // GiB
	Type       string    `cbor:"4,keyasint"`
	IOPS       int32     `cbor:"5,keyasint,omitempty"`
	Throughput int32     `cbor:"6,keyasint,omitempty"`
	Now        int64     `cbor:"7,keyasint"`           // Unix ms
	Multi      *bool     `cbor:"8,keyasint,omitempty"` // enables or disables multi-attach; nil: it stays
	Requested  int64     `cbor:"9,keyasint,omitempty"` // see Volume.Requested
}

// Check refuses a volume that the account does not have (ErrNotFound), a smaller size (ErrInvalid), a volume that is being modified
// or whose multi-attach is to change while it is attached (ErrInUse), and more storage than the account's quota (ErrLimit).
func (c *ModifyVolume) Check(v *View) error {
	x, ok := Volumes.Get(v, c.ID)
	switch {
	case !ok || x.Account != c.Account || x.Builder != "":
		return RefuseID(ErrNotFound, c.ID)
	case c.Size < x.Size || c.Type == "":
		return RefuseID(ErrInvalid, c.ID)
	case x.Modifying(v), c.Multi != nil && x.Attachment != nil:
		return RefuseID(ErrInUse, c.ID)
	}
	return checkQuota(v, x.Account, QuotaVolumeGiB, c.Size-x.Size)
}

func (c *ModifyVolume) Record(w *Writer) {
	x, _ := Volumes.Get(&w.View, c.ID)
	m := &VolumeModification{
		Size: x.ReportedSize(), Type: x.Type, IOPS: x.IOPS, Throughput: x.Throughput, Started: c.Now,
		Generation: x.Generation, Multi: x.Multi,
	}
	if c.Size == x.Size || !VolumeInService(&w.View, x) {
		m.Ended = c.Now
	} else if x.Multi {
		x.Attachment.Grows = x.Attachment.runs(&w.View)
		for i, a := range x.Others {
			x.Others[i].Grows = a.runs(&w.View)
		}
	}
	if c.Multi != nil {
		x.Multi = *c.Multi
	}
	x.Size, x.Type, x.IOPS, x.Throughput, x.Modification = c.Size, c.Type, c.IOPS, c.Throughput, m
	x.Requested = c.Requested
	Volumes.Put(w, c.ID, x)
}

// SetVolumeResized records that the guest sees the new size of a volume.
type SetVolumeResized struct {
	ID         VolumeID `cbor:"1,keyasint"`
	Generation uint64   `cbor:"2,keyasint"` // see Volume.GuestGeneration
	Size       int64    `cbor:"3,keyasint"` // GiB
	Now        int64    `cbor:"4,keyasint"` // Unix ms
}

// Check refuses a generation or a size that is no longer the present one (ErrConflict).
func (c *SetVolumeResized) Check(v *View) error {
	if x, ok := AttachedUnder(v, c.ID, c.Generation); !ok || x.Size != c.Size || !x.Grows() || !x.Modifying(v) {
		return RefuseID(ErrConflict, c.ID)
	}
	return nil
}

func (c *SetVolumeResized) Record(w *Writer) {
	x, _ := AttachedUnder(&w.View, c.ID, c.Generation)
	x.Attachment.Grows = false
	if !x.Multi || !x.Modifying(&w.View) {
		x.Modification.Ended = c.Now
	}
	Volumes.Put(w, c.ID, x)
}
