package imds

import (
	"cmp"
	"net/netip"
	"slices"

	"hive/fsm"
)

// Instance has all records from which an instance's metadata are made.
type Instance struct {
	fsm.Instance
	Region string
	NICs   []NIC    // the primary one first
	Disks  []string // device names of the attached volumes except the root, in order
	Tags   []fsm.Tag
	Pushed fsm.InstanceKeys
	// InstanceProfile and Role are zero if the instance has no instance profile, or if the profile is gone or has no
	// role.
	InstanceProfile fsm.InstanceProfile
	Role            fsm.Role
}

// NIC is a network interface with the records that belong to it.
type NIC struct {
	Interface      fsm.Interface
	VPC            fsm.VPC
	Subnet         fsm.Subnet
	SecurityGroups []fsm.SecurityGroup // in the interface's order
	Public         []fsm.Address       // its public addresses, in order
}

// Source finds the instance that has an address of a VPC.
type Source interface {
	Instance(id fsm.VPCID, address netip.Addr) (i Instance, ok bool, err error)
}

// Records implements Source with the records of the control Raft group.
type Records struct {
	Control interface {
		View(fn func(*fsm.View) error) error
	}
}

// Instance returns the instance whose interface has the address.
func (r Records) Instance(id fsm.VPCID, address netip.Addr) (i Instance, ok bool, err error) {
	err = r.Control.View(func(v *fsm.View) error {
		i, ok = find(v, id, address)
		return nil
	})
	return i, ok, err
}

func find(v *fsm.View, id fsm.VPCID, address netip.Addr) (i Instance, ok bool) {
	nic := interfaceAt(v, id, address)
	if i.Instance, ok = fsm.Instances.Get(v, nic.Instance); !ok || nic.Instance == "" {
		return Instance{}, false
	}
	for _, n := range fsm.InterfacesOf(v, i.ID) {
		i.NICs = append(i.NICs, readNIC(v, n))
	}
	for _, x := range fsm.VolumesOf(v, i.ID) {
		if x.Attachment.Device != i.RootDevice {
			i.Disks = append(i.Disks, x.Attachment.Device)
		}
	}
	slices.SortFunc(i.Disks, func(a, b string) int { return cmp.Compare(a, b) })
	i.Tags = fsm.TagsOf(v, string(i.ID))
	i.Pushed, _ = fsm.PushedKeys.Get(v, i.ID)
	findRole(v, &i)
	cluster, _ := fsm.TheCluster(v)
	i.Region = cluster.Region
	return i, true
}

// interfaceAt returns the interface that has an address of a VPC, or the zero value.
func interfaceAt(v *fsm.View, id fsm.VPCID, address netip.Addr) fsm.Interface {
	for _, s := range fsm.Subnets.By(v, fsm.ByVPC, string(id)) {
		if !s.Contains(address) {
			continue
		}
		if nic, taken := fsm.AddressTaken(v, s.ID, address.String()); taken {
			n, _ := fsm.Interfaces.Get(v, nic)
			return n
		}
	}
	return fsm.Interface{}
}

func readNIC(v *fsm.View, n fsm.Interface) NIC {
	out := NIC{Interface: n}
	out.VPC, _ = fsm.VPCs.Get(v, n.VPC)
	out.Subnet, _ = fsm.Subnets.Get(v, n.Subnet)
	for _, g := range n.Groups {
		if group, ok := fsm.SecurityGroups.Get(v, g); ok {
			out.SecurityGroups = append(out.SecurityGroups, group)
		}
	}
	for _, x := range fsm.Addresses.By(v, fsm.ByInterface, string(n.ID)) {
		out.Public = append(out.Public, x)
	}
	return out
}
