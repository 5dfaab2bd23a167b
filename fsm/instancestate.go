package fsm

import "slices"

// StopInstance changes a pending or running instance to stopping. A second one with Force set powers the guest off
// without asking it.
type StopInstance struct {
	ID         InstanceID `cbor:"1,keyasint"`
	Account    AccountID  `cbor:"2,keyasint"`
	Force      bool       `cbor:"3,keyasint,omitempty"`
	Reason     Reason     `cbor:"4,keyasint"`
	Transition string     `cbor:"5,keyasint"`
	Now        int64      `cbor:"6,keyasint"` // Unix ms
}

// Check refuses an instance that the account does not have (ErrNotFound), and one that is being terminated
// (ErrInvalid).
func (c *StopInstance) Check(v *View) error {
	i, err := instanceAt(v, c.ID, c.Account, 0)
	if err == nil && (i.State == InstanceShuttingDown || i.State == InstanceTerminated) {
		return i.refuse(ErrInvalid)
	}
	return err
}

func (c *StopInstance) Record(w *Writer) {
	i, _ := Instances.Get(&w.View, c.ID)
	switch i.State {
	case InstancePending, InstanceRunning:
		i.enter(InstanceStopping, c.Reason, c.Transition, c.Now)
		i.Force = c.Force
	case InstanceStopping:
		i.Force = i.Force || c.Force
	default:
		return
	}
	Instances.Put(w, c.ID, i)
}

// StartInstance starts a stopped instance on a node. The node becomes the owner of the instance's volumes under new
// generations.
type StartInstance struct {
	ID       InstanceID     `cbor:"1,keyasint"`
	Account  AccountID      `cbor:"2,keyasint"`
	Rev      uint64         `cbor:"3,keyasint"`
	Node     NodeID         `cbor:"4,keyasint"`
	Capacity []NodeCapacity `cbor:"5,keyasint"`
	Now      int64          `cbor:"6,keyasint"` // Unix ms
	Lent     []Address      `cbor:"7,keyasint,omitempty"`

	CapacityReservation CapacityReservationID `cbor:"8,keyasint,omitempty"` // whose room it gets
}

// Check refuses an instance that the account does not have (ErrNotFound), that was changed since (ErrConflict) or that
// is not stopped (ErrInvalid with its state), a public address that is taken (ErrConflict), and a full node (ErrLimit).
func (c *StartInstance) Check(v *View) error {
	i, err := instanceAt(v, c.ID, c.Account, c.Rev)
	if err != nil {
		return err
	}
	if i.State != InstanceStopped {
		return i.refuse(ErrInvalid)
	}
	if !Members.Has(v, c.Node) {
		return RefuseID(ErrConflict, c.Node)
	}
	if err := checkLent(v, c.Lent); err != nil {
		return err
	}
	i.Node, i.CapacityReservation = c.Node, c.CapacityReservation
	if err := checkQuota(v, i.Account, QuotaVCPUs, int64(i.VCPUs)); err != nil {
		return err
	}
	return checkCapacity(v, c.Capacity, i)
}

func (c *StartInstance) Record(w *Writer) {
	i, _ := Instances.Get(&w.View, c.ID)
	i.Node, i.Launched, i.CapacityReservation = c.Node, c.Now, c.CapacityReservation
	takeHeld(w, i)
	use(w, i, 1)
	Recoveries.Delete(w, c.ID)
	lend(w, c.Lent)
	startAgain(w, i, c.Now)
}

// startAgain begins another start of an instance on its node, under new generations of its volumes.
func startAgain(w *Writer, i Instance, now int64) {
	i.Force, i.Devices = false, nil
	i.Boot++
	i.enter(InstancePending, Reason{}, "", now)
	Instances.Put(w, i.ID, i)
	for _, x := range VolumesOf(&w.View, i.ID) {
		x.begin(&w.View, i.Node)
		Volumes.Put(w, x.ID, x)
	}
}

// RebootInstance adds one to the reboots that the node has to carry out.
type RebootInstance struct {
	ID      InstanceID `cbor:"1,keyasint"`
	Account AccountID  `cbor:"2,keyasint"`
}

// Check refuses an instance that the account does not have (ErrNotFound), and one that does not run (ErrInvalid with
// its state).
func (c *RebootInstance) Check(v *View) error {
	i, err := instanceAt(v, c.ID, c.Account, 0)
	if err == nil && i.State != InstanceRunning && i.State != InstancePending {
		return i.refuse(ErrInvalid)
	}
	return err
}

// Record also clears the guest's events, because a reboot ends the problems that they report.
func (c *RebootInstance) Record(w *Writer) {
	i, _ := Instances.Get(&w.View, c.ID)
	i.Reboots++
	i.Events = nil
	Instances.Put(w, c.ID, i)
}

// TerminateInstance begins the termination of an instance in any state.
type TerminateInstance struct {
	ID         InstanceID `cbor:"1,keyasint"`
	Account    AccountID  `cbor:"2,keyasint"`
	Reason     Reason     `cbor:"3,keyasint"`
	Transition string     `cbor:"4,keyasint"`
	Now        int64      `cbor:"5,keyasint"` // Unix ms
}

// Check refuses an instance that the account does not have (ErrNotFound), and one that is protected against termination
// (ErrDenied).
func (c *TerminateInstance) Check(v *View) error {
	i, err := instanceAt(v, c.ID, c.Account, 0)
	if err == nil && i.Protected && i.State != InstanceShuttingDown && i.State != InstanceTerminated {
		return RefuseID(ErrDenied, c.ID)
	}
	return err
}

// Record terminates an instance at once if it does not run: there is no process to wait for.
func (c *TerminateInstance) Record(w *Writer) {
	i, _ := Instances.Get(&w.View, c.ID)
	switch i.State {
	case InstanceTerminated, InstanceShuttingDown:
		return
	case InstanceStopped:
		i.enter(InstanceTerminated, c.Reason, c.Transition, c.Now)
		end(w, i)
	default:
		i.enter(InstanceShuttingDown, c.Reason, c.Transition, c.Now)
	}
	Instances.Put(w, c.ID, i)
}

// end releases everything that a terminated instance had.
func end(w *Writer, i Instance) {
	for _, x := range VolumesOf(&w.View, i.ID) {
		if x.Attachment.DeleteOnTermination && len(x.Others) == 0 { // of several instances, the last one decides
			discardVolume(w, x, i.Changed)
		} else {
			unattach(w, x)
		}
	}
	releaseInterfaces(w, i.ID)
	PushedKeys.Delete(w, i.ID)
	Recoveries.Delete(w, i.ID)
	TPMs.Delete(w, i.ID)
}

// ObserveInstance reports the state of an instance as its node saw it. For a node that is lost and fenced, the cluster
// reports the state that follows from the loss.
type ObserveInstance struct {
	ID     InstanceID `cbor:"1,keyasint"`
	Boot   uint64     `cbor:"2,keyasint"`           // Boot of the observed process
	State  string     `cbor:"3,keyasint"`           // running, stopped, terminated
	Reason *Reason    `cbor:"4,keyasint,omitempty"` // nil: the reason does not change
	Accel  string     `cbor:"5,keyasint,omitempty"` // with running: kvm, tcg
	Now    int64      `cbor:"6,keyasint"`           // Unix ms
}

// Check refuses an observation of an earlier start (ErrConflict), and a state that cannot follow the present one
// (ErrInvalid).
func (c *ObserveInstance) Check(v *View) error {
	i, ok := Instances.Get(v, c.ID)
	if !ok || i.Boot != c.Boot {
		return RefuseID(ErrConflict, c.ID)
	}
	follows := map[string][]string{
		InstancePending:      {InstanceRunning, InstanceStopped, InstanceTerminated},
		InstanceRunning:      {InstanceStopped, InstanceTerminated},
		InstanceStopping:     {InstanceStopped},
		InstanceShuttingDown: {InstanceTerminated},
	}
	if !slices.Contains(follows[i.State], c.State) {
		return i.refuse(ErrInvalid)
	}
	return nil
}

func (c *ObserveInstance) Record(w *Writer) {
	i, _ := Instances.Get(&w.View, c.ID)
	reason := i.Reason
	if c.Reason != nil {
		reason = *c.Reason
	}
	i.enter(c.State, reason, i.Transition, c.Now)
	if c.State == InstanceRunning {
		i.Accel = c.Accel
	} else {
		use(w, i, -1)
		returnHeld(w, &i)
		i.Accel, i.Devices = "", nil
		settleVolumes(w, i)
		takeBackLent(w, i.ID)
		settleInterfaces(w, i.ID)
	}
	if c.State == InstanceTerminated {
		end(w, i)
	}
	Instances.Put(w, c.ID, i)
}

// settleVolumes completes the pending attachments and detachments of an instance's volumes when its process has ended.
func settleVolumes(w *Writer, i Instance) {
	for _, x := range VolumesOf(&w.View, i.ID) {
		switch x.Attachment.State {
		case Detaching:
			unattach(w, x)
		case Attaching:
			a := *x.Attachment
			a.State = Attached
			x.Attachment = &a
			Volumes.Put(w, x.ID, x)
		}
	}
}
