package fsm

// Recovery belongs to an instance that its node, not its owner, has started last.
type Recovery struct {
	Crashes int `cbor:"1,keyasint,omitempty"` // successive crashes of its process within a short time
}

// Recoveries are in the control group.
var Recoveries = NewTable(Schema[InstanceID, Recovery]{Name: "instance-recovery"})

// RecoverInstance starts an instance again on its node after its process was lost, for example because the host lost
// power or QEMU crashed. It is not for instances that their owner or their guest has ended. The instance keeps
// everything, as after a reboot.
type RecoverInstance struct {
	ID      InstanceID `cbor:"1,keyasint"`
	Boot    uint64     `cbor:"2,keyasint"`           // Boot of the lost process
	Crashes int        `cbor:"3,keyasint,omitempty"` // successive crashes within a short time, including this one; 0: the process did not crash
	Now     int64      `cbor:"4,keyasint"`           // Unix ms
}

// Check refuses the recovery from an earlier start (ErrConflict), and an instance that is not supposed to run
// (ErrInvalid with its state).
func (c *RecoverInstance) Check(v *View) error {
	i, ok := Instances.Get(v, c.ID)
	if !ok || i.Boot != c.Boot {
		return RefuseID(ErrConflict, c.ID)
	}
	if i.State != InstancePending && i.State != InstanceRunning {
		return i.refuse(ErrInvalid)
	}
	return nil
}

// Record also completes pending attachments and detachments, because the guest that they waited for is gone.
func (c *RecoverInstance) Record(w *Writer) {
	i, _ := Instances.Get(&w.View, c.ID)
	i.Accel = ""
	Recoveries.Put(w, c.ID, Recovery{Crashes: c.Crashes})
	settleVolumes(w, i)
	settleInterfaces(w, i.ID)
	startAgain(w, i, c.Now)
}
