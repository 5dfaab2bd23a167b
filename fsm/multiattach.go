package fsm

import (
	"cmp"
	"slices"
)

// A multi-attach volume has one owner, like every volume, and the guests on other nodes reach it through that node. The owner changes while
// guests go on. So each attachment has a generation of its own, which changes only with a start of its instance.

// MaxAttachments is how many instances can have a multi-attach volume.
const MaxAttachments = 16

// sharedGenerations is where the generations of attachments begin. No volume has so many owners.
const sharedGenerations = 1 << 32

// IsShared reports whether a generation is that of an attachment of a multi-attach volume, and not a volume's own.
func IsShared(generation uint64) bool { return generation > sharedGenerations }

// GuestGeneration returns the generation under which the instance of Attachment has the volume.
func (x Volume) GuestGeneration() uint64 {
	if x.Multi && x.Attachment != nil {
		return x.Attachment.Generation
	}
	return x.Generation
}

// Attachments returns all attachments, the oldest first.
func (x Volume) Attachments() []Attachment {
	if x.Attachment == nil {
		return nil
	}
	all := append([]Attachment{*x.Attachment}, x.Others...)
	slices.SortFunc(all, func(a, b Attachment) int {
		return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Instance, b.Instance))
	})
	return all
}

// For returns the volume with an instance's attachment as its Attachment, and whether there is one. The result is the same record with
// its attachments in another order, so it may be changed and stored.
func (x Volume) For(instance InstanceID) (Volume, bool) {
	return x.with(func(a Attachment) bool { return a.Instance == instance })
}

// Under is like For. It finds the attachment by its GuestGeneration.
func (x Volume) Under(generation uint64) (Volume, bool) {
	if !x.Multi {
		return x, x.Attachment != nil && x.Generation == generation
	}
	return x.with(func(a Attachment) bool { return a.Generation == generation })
}

func (x Volume) with(wanted func(Attachment) bool) (Volume, bool) {
	if x.Attachment == nil || wanted(*x.Attachment) {
		return x, x.Attachment != nil
	}
	at := slices.IndexFunc(x.Others, wanted)
	if at < 0 {
		return x, false
	}
	found := x.Others[at]
	x.Others = slices.Clone(x.Others)
	x.Others[at], x.Attachment = *x.Attachment, &found
	return x, true
}

// begin gives the volume to the guest of Attachment, which is on node. The node becomes the owner, unless other guests use the volume.
func (x *Volume) begin(v *View, node NodeID) {
	a := *x.Attachment
	a.State, a.Grows = Attaching, false
	if x.Multi {
		a.Generation = x.nextShared()
	}
	x.Attachment = &a
	if x.Owner == "" || !slices.ContainsFunc(x.Others, func(other Attachment) bool { return other.runs(v) }) {
		x.own(node)
	}
}

func (x *Volume) nextShared() uint64 {
	x.Shares++
	return sharedGenerations + x.Shares
}

// runs reports whether the attachment's instance has a process, or is about to get one.
func (a Attachment) runs(v *View) bool {
	i, ok := Instances.Get(v, a.Instance)
	return ok && i.Runs()
}

// GuestNodes returns the nodes of the running instances that have a volume, without absent ones. Nodes with a copy of its log come first,
// because they open it sooner.
func GuestNodes(v *View, x Volume) []NodeID {
	var near, far []NodeID
	for _, a := range x.Attachments() {
		i, ok := Instances.Get(v, a.Instance)
		switch {
		case !ok || !i.Runs() || !IsPresent(v, i.Node):
		case slices.Contains(x.Replicas, i.Node):
			near = append(near, i.Node)
		default:
			far = append(far, i.Node)
		}
	}
	return append(near, far...)
}

// IsPresent reports whether a node is a member that does not count as absent.
func IsPresent(v *View, node NodeID) bool { return Members.Has(v, node) && !IsAbsent(v, node) }

// HandVolume returns the decision that makes a node the owner of a multi-attach volume while guests use it. The proposer knows that the
// present owner answers no more reads: it is that node and has closed the volume, or the node's lease has ended. The decision is refused
// if the volume or the owner's lease has changed since.
func HandVolume(v *View, x Volume, to NodeID) Command {
	d := NewDraft(v)
	HostLeases.Read(d, x.Owner)
	x.own(to)
	Volumes.Save(d, x.ID, x)
	return d.Command()
}
