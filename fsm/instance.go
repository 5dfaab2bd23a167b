package fsm

import (
	"bytes"
	"cmp"
	"strings"
)

// InstanceID is "i-" and 17 hex digits, unique in the cluster and never used again.
type InstanceID string

// States of an instance, as EC2 names them.
const (
	InstancePending      = "pending"
	InstanceRunning      = "running"
	InstanceStopping     = "stopping"
	InstanceStopped      = "stopped"
	InstanceShuttingDown = "shutting-down"
	InstanceTerminated   = "terminated"
)

// Reason explains the state of an instance: a StateReason of EC2.
type Reason struct {
	Code    string `cbor:"1,keyasint,omitempty"` // "Client.UserInitiatedShutdown"
	Message string `cbor:"2,keyasint,omitempty"`
}

// MetadataOptions configures the metadata service of an instance.
type MetadataOptions struct {
	TokensRequired bool  `cbor:"1,keyasint,omitempty"` // only IMDSv2 requests are served
	HopLimit       int32 `cbor:"2,keyasint,omitempty"` // hop limit of the response to a PUT for a token; 1 to 64
	Disabled       bool  `cbor:"3,keyasint,omitempty"`
	Tags           bool  `cbor:"4,keyasint,omitempty"` // the metadata contains the instance's tags
	Six            bool  `cbor:"5,keyasint,omitempty"` // the service also answers by IPv6
}

// GuestEvent is a problem that the hypervisor reported, for example an I/O error or a guest's panic.
type GuestEvent struct {
	Code    string `cbor:"1,keyasint"` // QMP's name: BLOCK_IO_ERROR, GUEST_PANICKED
	Message string `cbor:"2,keyasint,omitempty"`
	Time    int64  `cbor:"3,keyasint"` // Unix ms
	Boot    uint64 `cbor:"4,keyasint"` // the instance's Boot when it happened
}

// Instance is a virtual server. Its node derives from State what it has to do.
type Instance struct {
	Meta
	ID          InstanceID      `cbor:"1,keyasint"`
	Account     AccountID       `cbor:"2,keyasint"`
	Reservation string          `cbor:"3,keyasint"` // "r-…"
	LaunchIndex int             `cbor:"4,keyasint,omitempty"`
	Image       ImageID         `cbor:"5,keyasint"`
	Type        string          `cbor:"6,keyasint"` // "t3.micro"
	VCPUs       int             `cbor:"7,keyasint"`
	Memory      int64           `cbor:"8,keyasint"`            // MiB
	Arch        string          `cbor:"9,keyasint"`            // x86_64, arm64
	BootMode    string          `cbor:"10,keyasint,omitempty"` // copied from the image
	RootDevice  string          `cbor:"11,keyasint"`           // "/dev/sda1"
	Zone        string          `cbor:"12,keyasint"`
	Node        NodeID          `cbor:"13,keyasint"` // the node that runs it, or that ran it last
	VPC         VPCID           `cbor:"14,keyasint"`
	Subnet      SubnetID        `cbor:"15,keyasint"`
	Interface   InterfaceID     `cbor:"16,keyasint"`
	Address     string          `cbor:"17,keyasint"` // private IPv4
	KeyName     string          `cbor:"18,keyasint,omitempty"`
	PublicKey   string          `cbor:"19,keyasint,omitempty"` // OpenSSH line of that key, copied at the launch
	UserData    []byte          `cbor:"20,keyasint,omitempty"` // at most 16 KiB
	Metadata    MetadataOptions `cbor:"21,keyasint"`
	OnShutdown  string          `cbor:"22,keyasint,omitempty"` // action when the guest powers itself off: "stop", "terminate"
	Launched    int64           `cbor:"23,keyasint"`           // Unix ms: of the last start
	Created     int64           `cbor:"24,keyasint"`           // Unix ms
	Protected   bool            `cbor:"25,keyasint,omitempty"` // DisableApiTermination
	Token       string          `cbor:"26,keyasint,omitempty"` // client token of the launch

	State      string       `cbor:"30,keyasint"`
	Boot       uint64       `cbor:"31,keyasint"`           // counts the starts; observations name the start that they are about
	Reboots    uint64       `cbor:"32,keyasint,omitempty"` // counts the requested reboots
	Force      bool         `cbor:"33,keyasint,omitempty"` // power off without asking the guest
	Reason     Reason       `cbor:"34,keyasint"`
	Changed    int64        `cbor:"35,keyasint"`           // Unix ms: of the last change of State
	Transition string       `cbor:"36,keyasint,omitempty"` // EC2's StateTransitionReason
	Events     []GuestEvent `cbor:"37,keyasint,omitempty"` // the latest events, oldest first
	Accel      string       `cbor:"38,keyasint,omitempty"` // the accelerator that it runs with: kvm, tcg
	Profile    EntityID     `cbor:"39,keyasint,omitempty"` // instance profile, AIPA…
	ProfileTie string       `cbor:"40,keyasint,omitempty"` // id of the profile's association, "iip-assoc-…"; "" without a profile
	ProfileAt  int64        `cbor:"41,keyasint,omitempty"` // Unix ms: start of the association
	Unstopped  bool         `cbor:"42,keyasint,omitempty"` // DisableApiStop: the API neither stops nor terminates it
	// NameA and NameAAAA say whether the VPC's name server has these records for the name with the instance's id. NameA is nil for
	// instances of the first release, which all had that record: see ResolvesByID.
	NameA    *bool `cbor:"43,keyasint,omitempty"`
	NameAAAA *bool `cbor:"44,keyasint,omitempty"`
	// NamedByID says that the host is named by the instance's id. Otherwise it is named by its address.
	NamedByID bool `cbor:"45,keyasint,omitempty"`
	Detailed  bool `cbor:"46,keyasint,omitempty"` // its metrics have a point for each minute, not for five
	StaysDown bool `cbor:"47,keyasint,omitempty"` // it is not started on another node when its own is lost

	PlacementGroup PlacementGroupID `cbor:"48,keyasint,omitempty"`
	Partition      int              `cbor:"49,keyasint,omitempty"` // in a placement group with partitions: from 1

	// CapacityReservation has the room in which the instance runs. It is empty while the instance does not run.
	CapacityReservation CapacityReservationID `cbor:"50,keyasint,omitempty"`
	CapacityPreference  string                `cbor:"51,keyasint,omitempty"` // which reservations it may use, as EC2 names it; "": open ones
	CapacityTarget      CapacityReservationID `cbor:"52,keyasint,omitempty"` // the only one that it uses

	Standard bool `cbor:"53,keyasint,omitempty"` // it tells of standard CPU credits, not of unlimited ones

	TPM bool `cbor:"54,keyasint,omitempty"` // it has one; see TPMs
	// SecureBoot says that its image had UEFI variables. So it has the firmware that enforces Secure Boot once keys are enrolled.
	SecureBoot bool     `cbor:"55,keyasint,omitempty"`
	GPUs       int      `cbor:"56,keyasint,omitempty"` // how many its type has
	Devices    []string `cbor:"57,keyasint,omitempty"` // PCI addresses of the GPUs that this start has on its node; see ClaimGPUs

	CPU CPUOptions `cbor:"58,keyasint,omitzero"` // zero: all processors of its type

	Hardware Hardware `cbor:"59,keyasint,omitzero"`

	SpotRequest SpotRequestID `cbor:"60,keyasint,omitempty"` // set for a Spot Instance
	Hibernation bool          `cbor:"61,keyasint,omitempty"` // HibernationOptions.Configured, which is only reported back
	// Nested says whether the guest can run a hypervisor. It is nil for instances launched before level 4, which can
	// if their host allows it.
	Nested *bool `cbor:"62,keyasint,omitempty"`
}

// CPUOptions are the processors of an instance that has fewer than its type.
type CPUOptions struct {
	Cores   int `cbor:"1,keyasint"`
	Threads int `cbor:"2,keyasint"` // of each core
}

// GuestVCPUs returns how many processors the guest sees. VCPUs count for capacity and quotas.
func (i *Instance) GuestVCPUs() int { return cmp.Or(i.CPU.Cores*i.CPU.Threads, i.VCPUs) }

// Nests reports whether the instance requires nested virtualization.
func (i *Instance) Nests() bool { return i.Nested != nil && *i.Nested }

// ResolvesByID reports whether the name with the instance's id has an A record.
func (x *Instance) ResolvesByID() bool { return x.NameA == nil || *x.NameA }

// HostLabel returns the name of the host without its domain: ip-172-31-0-5 or i-0123456789abcdef0.
func (x *Instance) HostLabel() string {
	if x.NamedByID {
		return string(x.ID)
	}
	return AddressLabel(x.Address)
}

// AddressLabel returns the name that an IPv4 address has in its VPC, without the domain.
func AddressLabel(address string) string { return "ip-" + strings.ReplaceAll(address, ".", "-") }

// maxGuestEvents limits how many events an instance's record keeps.
const maxGuestEvents = 16

// refuse returns a refusal that contains the instance's state.
func (i Instance) refuse(cause error) error {
	return &Error{Cause: cause, Kind: "instance", ID: string(i.ID), Name: i.State}
}

// Runs reports whether the instance's node has a process for it or is about to start one.
func (i Instance) Runs() bool {
	switch i.State {
	case InstancePending, InstanceRunning, InstanceStopping, InstanceShuttingDown:
		return true
	}
	return false
}

// NodeUse is the capacity of a node that is promised to instances.
type NodeUse struct {
	VCPUs  int   `cbor:"1,keyasint"`
	Memory int64 `cbor:"2,keyasint"` // MiB
}

// NodeCapacity is the capacity that a node can promise, as the proposer knew it.
type NodeCapacity struct {
	Node   NodeID `cbor:"1,keyasint"`
	VCPUs  int    `cbor:"2,keyasint"`
	Memory int64  `cbor:"3,keyasint"`           // MiB
	GPUs   int    `cbor:"4,keyasint,omitempty"` // for the type of the instances in question
}

// Tables of the control group about instances.
var (
	Instances = NewTable(Schema[InstanceID, Instance]{
		Name: "instance", Watch: watchInstance, Owner: func(x *Instance) AccountID { return x.Account },
		Is: Resource{
			Type: "instance", Prefix: "i", Service: "ec2", Trail: "AWS::EC2::Instance", Needs: []string{"network-interface", "volume", "placement-group"},
		},
		Indexes: []TableIndex[Instance]{
			{ByNode, func(x *Instance) []string { return Under(x.Node) }},
			{ByState, func(x *Instance) []string { return Under(x.State) }},
			{ByAssociation, func(x *Instance) []string { return Under(x.ProfileTie) }},
			{ByPlacementGroup, func(x *Instance) []string { return Under(x.PlacementGroup) }},
		},
	})
	nodeUse = NewTable(Schema[NodeID, NodeUse]{Name: "node-use"})
)

// UseOf returns the capacity of a node that is promised to instances.
func UseOf(v *View, node NodeID) NodeUse {
	u, _ := nodeUse.Get(v, node)
	return u
}

var instanceKinds = []KindEntry{
	{450, Control, func() Command { return new(LaunchInstances) }},
	{451, Control, func() Command { return new(StopInstance) }},
	{452, Control, func() Command { return new(StartInstance) }},
	{453, Control, func() Command { return new(RebootInstance) }},
	{454, Control, func() Command { return new(TerminateInstance) }},
	{455, Control, func() Command { return new(ObserveInstance) }},
	{456, Control, func() Command { return new(RecordGuestEvent) }},
	{457, Control, func() Command { return new(ForgetInstances) }},
	{458, Control, func() Command { return new(ModifyInstance) }},
	{459, Control, func() Command { return new(SetInstanceProfile) }},
	{460, Control, func() Command { return new(RecoverInstance) }},
	{461, Control, func() Command { return new(LaunchEBSOptimized) }},
	{462, Control, func() Command { return new(RescueInstance) }},
	{463, Control, func() Command { return new(MoveInstance) }},
}

func use(w *Writer, i Instance, sign int) {
	u := UseOf(&w.View, i.Node)
	u.VCPUs += sign * i.VCPUs
	u.Memory += int64(sign) * i.Memory
	nodeUse.Put(w, i.Node, u)
}

// checkCapacity refuses instances for which a node has no capacity left (ErrLimit), and those that their placement group or capacity
// reservation keeps from the node (ErrConflict).
func checkCapacity(v *View, capacity []NodeCapacity, instances ...Instance) error {
	need := map[NodeID]NodeUse{}
	for _, i := range instances {
		n := need[i.Node]
		if !takesHeld(v, i) {
			n = NodeUse{n.VCPUs + i.VCPUs, n.Memory + i.Memory}
		}
		need[i.Node] = n
	}
	for _, c := range capacity {
		u, n := UseOf(v, c.Node), need[c.Node]
		if u.VCPUs+n.VCPUs > c.VCPUs || u.Memory+n.Memory > c.Memory {
			return RefuseID(ErrLimit, c.Node)
		}
		delete(need, c.Node)
	}
	if len(need) > 0 {
		return Errorf(ErrInvalid, "capacity")
	}
	if err := checkGPUs(v, capacity, instances); err != nil {
		return err
	}
	if err := checkHeld(v, instances); err != nil {
		return err
	}
	return checkApart(v, instances)
}

// LaunchInstances creates instances in state pending, with their volumes and interfaces. It creates all of them or
// none.
type LaunchInstances struct {
	Instances  []Instance     `cbor:"1,keyasint"`
	Volumes    []Volume       `cbor:"2,keyasint"` // with Attachment.Instance and Attachment.Device set; the owner is the instance's node
	Interfaces []Interface    `cbor:"3,keyasint"`
	Capacity   []NodeCapacity `cbor:"4,keyasint"` // of every chosen node
	Tags       []ResourceTags `cbor:"5,keyasint,omitempty"`
	Once       *ClientToken   `cbor:"6,keyasint,omitempty"`
	// Existing are interfaces that were there before, as they are once they are attached to the instances. Rev is the revision that the
	// decision was based on.
	Existing []Interface `cbor:"7,keyasint,omitempty"`
	Lent     []Address   `cbor:"8,keyasint,omitempty"` // public addresses of the interfaces

	// SpotRequests and Fleet are the requests that the launch fulfills, as they are afterwards. Rev is as in Existing.
	SpotRequests []SpotRequest `cbor:"9,keyasint,omitempty"`
	Fleet        *Fleet        `cbor:"10,keyasint,omitempty"`
	// Restored is set if the only instance comes from a backup. Its image need not exist.
	Restored *FirmwareState `cbor:"11,keyasint,omitempty"`
}

// Check refuses a full node (ErrLimit with the node's id), an address, id or client token that is taken (ErrConflict),
// and an unknown image, snapshot or subnet (ErrNotFound).
func (c *LaunchInstances) Check(v *View) error {
	if err := cmp.Or(c.Once.check(v), checkSpotRequests(v, c.SpotRequests), checkFleet(v, c.Fleet)); err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, n := range c.Interfaces {
		if err := checkInterface(v, n); err != nil {
			return err
		}
		if seen[string(n.ID)] {
			return RefuseID(ErrInvalid, n.ID)
		}
		seen[string(n.ID)] = true
		for _, a := range append(n.Held(), n.HeldSix()...) {
			if seen[Key(string(n.Subnet), a)] {
				return Refuse(ErrInvalid, "address", a)
			}
			seen[Key(string(n.Subnet), a)] = true
		}
	}
	for _, n := range c.Existing {
		if have, ok := Interfaces.Get(v, n.ID); !ok || have.Rev != n.Rev || have.Instance != "" || seen[string(n.ID)] {
			return RefuseID(ErrConflict, n.ID)
		}
		seen[string(n.ID)] = true
	}
	for _, i := range c.Instances {
		if Instances.Has(v, i.ID) || seen[string(i.ID)] {
			return RefuseID(ErrConflict, i.ID)
		}
		seen[string(i.ID)] = true
		if c.Restored == nil && !Images.Has(v, i.Image) {
			return RefuseID(ErrNotFound, i.Image)
		}
		if !Members.Has(v, i.Node) {
			return RefuseID(ErrConflict, i.Node)
		}
	}
	if err := checkLent(v, c.Lent); err != nil {
		return err
	}
	if err := checkLaunchQuotas(v, c.Instances, len(c.Interfaces)); err != nil {
		return err
	}
	if err := checkVolumeQuotas(v, c.Volumes...); err != nil {
		return err
	}
	for _, x := range c.Volumes {
		if err := checkNewVolume(v, x); err != nil {
			return err
		}
		if x.Attachment == nil || !seen[string(x.Attachment.Instance)] || seen[string(x.ID)] ||
			seen[Key(string(x.Attachment.Instance), x.Attachment.Device)] {
			return RefuseID(ErrInvalid, x.ID)
		}
		seen[string(x.ID)], seen[Key(string(x.Attachment.Instance), x.Attachment.Device)] = true, true
	}
	return checkCapacity(v, c.Capacity, c.Instances...)
}

func (c *LaunchInstances) Record(w *Writer) {
	node := map[InstanceID]NodeID{}
	for _, i := range c.Instances {
		i.State, i.Boot = InstancePending, 1
		node[i.ID] = i.Node
		takeHeld(w, i)
		Instances.Put(w, i.ID, i)
		use(w, i, 1)
		giveFirstVariables(w, i)
		c.Restored.put(w, i.ID)
	}
	for _, n := range c.Interfaces {
		Interfaces.Put(w, n.ID, n)
	}
	for _, n := range c.Existing {
		Interfaces.Put(w, n.ID, n)
	}
	lend(w, c.Lent)
	for _, x := range c.Volumes {
		x.own(node[x.Attachment.Instance])
		putNewVolume(w, x)
	}
	for _, x := range c.SpotRequests {
		SpotRequests.Put(w, x.ID, x)
	}
	if c.Fleet != nil {
		Fleets.Put(w, c.Fleet.ID, *c.Fleet)
	}
	for _, t := range c.Tags {
		putTags(w, t.Account, t.Resource, t.Tags)
	}
	c.Once.put(w)
}

// instanceAt returns an instance if the account has it (else ErrNotFound) and its Rev is rev (else ErrConflict). Any
// Rev will do when rev is 0.
func instanceAt(v *View, id InstanceID, account AccountID, rev uint64) (Instance, error) {
	i, ok := Instances.Get(v, id)
	switch {
	case !ok || i.Account != account:
		return i, RefuseID(ErrNotFound, id)
	case rev != 0 && i.Rev != rev:
		return i, RefuseID(ErrConflict, id)
	}
	return i, nil
}

func (i *Instance) enter(state string, reason Reason, transition string, now int64) {
	i.State, i.Reason, i.Transition, i.Changed = state, reason, transition, now
}

// RecordGuestEvent adds an event that the hypervisor reported to the instance's record.
type RecordGuestEvent struct {
	ID    InstanceID `cbor:"1,keyasint"`
	Event GuestEvent `cbor:"2,keyasint"`
}

// Check refuses an event of an earlier start (ErrConflict).
func (c *RecordGuestEvent) Check(v *View) error {
	if i, ok := Instances.Get(v, c.ID); !ok || i.Boot != c.Event.Boot {
		return RefuseID(ErrConflict, c.ID)
	}
	return nil
}

// Record drops the oldest events beyond maxGuestEvents.
func (c *RecordGuestEvent) Record(w *Writer) {
	i, _ := Instances.Get(&w.View, c.ID)
	i.Events = append(i.Events, c.Event)
	if n := len(i.Events); n > maxGuestEvents {
		i.Events = i.Events[n-maxGuestEvents:]
	}
	Instances.Put(w, c.ID, i)
}

// ForgetInstances removes the records of instances that were terminated before a time.
type ForgetInstances struct {
	IDs    []InstanceID `cbor:"1,keyasint"`
	Before int64        `cbor:"2,keyasint"` // Unix ms
}

func (c *ForgetInstances) Check(*View) error { return nil }

// Record skips instances that are not terminated or were terminated later.
func (c *ForgetInstances) Record(w *Writer) {
	for _, id := range c.IDs {
		if i, ok := Instances.Get(&w.View, id); ok && i.State == InstanceTerminated && i.Changed < c.Before {
			Instances.Delete(w, id)
			EBSOptimized.Delete(w, id)
			VariablesOf.Delete(w, id)
			resourceTags.Delete(w, string(id))
		}
	}
}

// ModifyInstance changes attributes of an instance. Some take effect at once, others at the next start.
type ModifyInstance struct {
	ID         InstanceID      `cbor:"1,keyasint"`
	Account    AccountID       `cbor:"2,keyasint"`
	Rev        uint64          `cbor:"3,keyasint"` // the revision that the decision was based on
	Type       string          `cbor:"4,keyasint"`
	VCPUs      int             `cbor:"5,keyasint"`
	Memory     int64           `cbor:"6,keyasint"` // MiB
	UserData   []byte          `cbor:"7,keyasint,omitempty"`
	OnShutdown string          `cbor:"8,keyasint,omitempty"`
	Protected  bool            `cbor:"9,keyasint,omitempty"`
	Metadata   MetadataOptions `cbor:"10,keyasint"`
	GPUs       int             `cbor:"11,keyasint,omitempty"` // of Type, if that changes
}

// Check refuses an instance that the account does not have (ErrNotFound), that was changed since (ErrConflict), or that
// has ended (ErrInvalid with its state). The type and the user data of an instance change only while it is stopped
// (else ErrInvalid with its state).
func (c *ModifyInstance) Check(v *View) error {
	i, err := instanceAt(v, c.ID, c.Account, c.Rev)
	if err != nil {
		return err
	}
	resting := c.Type == i.Type && c.VCPUs == i.VCPUs && c.Memory == i.Memory && bytes.Equal(c.UserData, i.UserData)
	if i.State == InstanceShuttingDown || i.State == InstanceTerminated || !resting && i.State != InstanceStopped {
		return i.refuse(ErrInvalid)
	}
	return nil
}

func (c *ModifyInstance) Record(w *Writer) {
	i, _ := Instances.Get(&w.View, c.ID)
	if c.Type != i.Type {
		i.GPUs, i.CPU = c.GPUs, CPUOptions{}
	}
	i.Type, i.VCPUs, i.Memory, i.UserData = c.Type, c.VCPUs, c.Memory, c.UserData
	i.OnShutdown, i.Protected, i.Metadata = c.OnShutdown, c.Protected, c.Metadata
	Instances.Put(w, c.ID, i)
}

// SetInstanceProfile replaces or removes the instance profile of an instance.
type SetInstanceProfile struct {
	ID      InstanceID `cbor:"1,keyasint"`
	Account AccountID  `cbor:"2,keyasint"`
	Rev     uint64     `cbor:"3,keyasint"`           // the revision that the decision was based on
	Profile EntityID   `cbor:"4,keyasint,omitempty"` // "" for none
	Tie     string     `cbor:"5,keyasint,omitempty"` // id of the association; "" for none
	Now     int64      `cbor:"6,keyasint"`           // Unix ms
}

// Check refuses an instance that the account does not have or an unknown profile (ErrNotFound), and an instance that
// was changed since (ErrConflict) or has ended (ErrInvalid with its state).
func (c *SetInstanceProfile) Check(v *View) error {
	i, err := instanceAt(v, c.ID, c.Account, c.Rev)
	switch {
	case err != nil:
		return err
	case i.State == InstanceShuttingDown || i.State == InstanceTerminated:
		return i.refuse(ErrInvalid)
	case (c.Profile == "") != (c.Tie == ""):
		return RefuseID(ErrInvalid, c.Profile)
	}
	if _, ok := InstanceProfileByID(v, c.Account, c.Profile); !ok && c.Profile != "" {
		return Refuse(ErrNotFound, "instance-profile", string(c.Profile))
	}
	return nil
}

func (c *SetInstanceProfile) Record(w *Writer) {
	i, _ := Instances.Get(&w.View, c.ID)
	i.Profile, i.ProfileTie, i.ProfileAt = c.Profile, c.Tie, c.Now
	Instances.Put(w, c.ID, i)
}
