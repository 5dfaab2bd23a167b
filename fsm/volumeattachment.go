package fsm

// AttachVolume attaches a volume to an instance. If the instance runs, its node becomes the owner under a new
// generation, and the attachment is in state attaching until the guest has the device. A stopped instance has the
// volume at once. A multi-attach volume that other guests use keeps its owner.
type AttachVolume struct {
	ID                  VolumeID   `cbor:"1,keyasint"`
	Account             AccountID  `cbor:"2,keyasint"`
	Instance            InstanceID `cbor:"3,keyasint"`
	Device              string     `cbor:"4,keyasint"`
	Now                 int64      `cbor:"5,keyasint"` // Unix ms
	DeleteOnTermination bool       `cbor:"6,keyasint,omitempty"`
}

// Check refuses a volume or instance that the account does not have (ErrNotFound), a volume that is attached (ErrInUse
// with its id), a device in use (ErrExists with its name), an instance in another zone (ErrInvalid), and one that is
// neither running nor stopped (ErrConflict). A multi-attach volume counts as attached if this instance has it, or as many
// as possible. It cannot be a root device (ErrInvalid).
func (c *AttachVolume) Check(v *View) error {
	x, ok := Volumes.Get(v, c.ID)
	i, there := Instances.Get(v, c.Instance)
	_, has := x.For(c.Instance)
	switch {
	case !ok || x.Account != c.Account || x.Builder != "":
		return RefuseID(ErrNotFound, c.ID)
	case !there || i.Account != c.Account:
		return RefuseID(ErrNotFound, c.Instance)
	case x.Attachment != nil && (!x.Multi || has || len(x.Others)+1 >= MaxAttachments):
		return RefuseID(ErrInUse, c.ID)
	case devices.Has(v, Key(string(c.Instance), c.Device)):
		return Refuse(ErrExists, "device", c.Device)
	case x.Zone != i.Zone, x.Multi && c.Device == i.RootDevice:
		return RefuseID(ErrInvalid, c.ID)
	case i.State != InstanceRunning && i.State != InstanceStopped:
		return RefuseID(ErrConflict, c.Instance)
	case i.Runs() && !i.Hardware.HotPlugs(c.Device):
		return RefuseID(ErrConflict, c.Instance)
	}
	return nil
}

func (c *AttachVolume) Record(w *Writer) {
	x, _ := Volumes.Get(&w.View, c.ID)
	i, _ := Instances.Get(&w.View, c.Instance)
	if x.Attachment != nil {
		x.Others = append(x.Others, *x.Attachment)
	}
	x.Attachment = &Attachment{
		Instance: c.Instance, Device: c.Device, State: Attached, Time: c.Now, DeleteOnTermination: c.DeleteOnTermination,
	}
	if i.Runs() {
		x.begin(&w.View, i.Node)
	}
	if x.InCDROM() && !i.Hardware.CDROM {
		i.Hardware.CDROM = true
		Instances.Put(w, i.ID, i)
	}
	Volumes.Put(w, c.ID, x)
	devices.Put(w, Key(string(c.Instance), c.Device), c.ID)
}

// own makes node the owner under a new generation.
func (x *Volume) own(node NodeID) {
	x.Generation++
	x.Owner, x.Dirty = node, true
}

// DetachVolume detaches a volume from an instance. If the instance runs, the detachment ends when its node has removed
// the device.
type DetachVolume struct {
	ID      VolumeID  `cbor:"1,keyasint"`
	Account AccountID `cbor:"2,keyasint"`
	Force   bool      `cbor:"3,keyasint,omitempty"`
	Rev     uint64    `cbor:"4,keyasint"` // the revision that the decision was based on
	// Instance chooses among the attachments of a multi-attach volume. It is empty for other volumes.
	Instance InstanceID `cbor:"5,keyasint,omitempty"`
}

// Check refuses a volume that the account does not have (ErrNotFound), that is not attached (ErrInvalid), or that was
// changed since (ErrConflict).
func (c *DetachVolume) Check(v *View) error {
	x, ok := Volumes.Get(v, c.ID)
	_, has := x.For(c.Instance)
	switch {
	case !ok || x.Account != c.Account:
		return RefuseID(ErrNotFound, c.ID)
	case x.Attachment == nil, x.Multi && !has:
		return RefuseID(ErrInvalid, c.ID)
	case x.Rev != c.Rev:
		return RefuseID(ErrConflict, c.ID)
	}
	return nil
}

func (c *DetachVolume) Record(w *Writer) {
	x, _ := Volumes.Get(&w.View, c.ID)
	x, _ = x.For(c.Instance)
	if !x.Attachment.runs(&w.View) {
		unattach(w, x)
		return
	}
	a := *x.Attachment
	a.State, a.Force = Detaching, c.Force
	x.Attachment = &a
	Volumes.Put(w, c.ID, x)
}

func unattach(w *Writer, x Volume) {
	devices.Delete(w, Key(string(x.Attachment.Instance), x.Attachment.Device))
	x.Attachment = nil
	if len(x.Others) > 0 {
		x.Attachment, x.Others = &x.Others[0], x.Others[1:]
	}
	Volumes.Put(w, x.ID, x)
}

// AttachedUnder returns a volume as the guest sees it that has it under a generation, and whether one does.
func AttachedUnder(v *View, id VolumeID, generation uint64) (Volume, bool) {
	x, _ := Volumes.Get(v, id)
	return x.Under(generation)
}

// SetVolumeAttached records that the guest has the volume's device.
type SetVolumeAttached struct {
	ID         VolumeID `cbor:"1,keyasint"`
	Generation uint64   `cbor:"2,keyasint"` // see Volume.GuestGeneration
}

// Check refuses a generation or state of the attachment that is no longer the present one (ErrConflict).
func (c *SetVolumeAttached) Check(v *View) error {
	if x, ok := AttachedUnder(v, c.ID, c.Generation); !ok || x.Attachment.State != Attaching {
		return RefuseID(ErrConflict, c.ID)
	}
	return nil
}

func (c *SetVolumeAttached) Record(w *Writer) {
	x, _ := AttachedUnder(&w.View, c.ID, c.Generation)
	a := *x.Attachment
	a.State = Attached
	x.Attachment = &a
	Volumes.Put(w, c.ID, x)
}

// SetVolumeDetached records that the instance no longer has the volume: the guest has released it or never received it.
// The volume stays Dirty until its owner or another node has checkpointed it.
type SetVolumeDetached struct {
	ID         VolumeID `cbor:"1,keyasint"`
	Generation uint64   `cbor:"2,keyasint"` // see Volume.GuestGeneration
}

// Check refuses a generation or state of the attachment that is no longer the present one (ErrConflict).
func (c *SetVolumeDetached) Check(v *View) error {
	if x, ok := AttachedUnder(v, c.ID, c.Generation); !ok || x.Attachment.State == Attached {
		return RefuseID(ErrConflict, c.ID)
	}
	return nil
}

func (c *SetVolumeDetached) Record(w *Writer) {
	x, _ := AttachedUnder(&w.View, c.ID, c.Generation)
	unattach(w, x)
}

// TakeVolume makes a node the owner of a volume that no running instance has. The node then merges the volume's log
// into its map, or continues a snapshot whose builder was on a lost node.
type TakeVolume struct {
	ID         VolumeID `cbor:"1,keyasint"`
	Generation uint64   `cbor:"2,keyasint"` // the present generation
	Node       NodeID   `cbor:"3,keyasint"`
}

// Check refuses a generation that is not the present one (ErrConflict), and a volume that a running instance has
// (ErrInUse).
func (c *TakeVolume) Check(v *View) error {
	x, ok := Volumes.Get(v, c.ID)
	switch {
	case !ok || x.Generation != c.Generation:
		return RefuseID(ErrConflict, c.ID)
	case x.Builder == "" && VolumeInService(v, x):
		return RefuseID(ErrInUse, c.ID)
	}
	return nil
}

func (c *TakeVolume) Record(w *Writer) {
	x, _ := Volumes.Get(&w.View, c.ID)
	x.own(c.Node)
	Volumes.Put(w, c.ID, x)
}
