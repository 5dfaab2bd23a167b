package network

import (
	"cmp"
	"encoding/binary"
	"slices"

	"hive/ec2/base"
	"hive/fsm"
)

// lender is the owner that EC2 names for a public address that no account has allocated.
const lender = "amazon"

// PublicAddress is the public address of a private one, as answers describe it. It is the zero value when there is none.
type PublicAddress struct {
	fsm.Address
	DNSName string // "" in a VPC without DNS host names
}

// IPOwner returns the account that has allocated the address, or EC2's own name for one that is lent.
func (x PublicAddress) IPOwner() string {
	if x.Public != "" && x.Lent() {
		return lender
	}
	return string(x.Account)
}

// AddressOf returns the public address of an interface's private address.
func AddressOf(v *fsm.View, nic fsm.InterfaceID, private string) PublicAddress {
	for _, x := range fsm.Addresses.By(v, fsm.ByInterface, string(nic)) {
		if x.Private == private {
			return PublicAddress{x, publicNameOf(v, x)}
		}
	}
	return PublicAddress{}
}

func publicNameOf(v *fsm.View, x fsm.Address) string {
	n, _ := fsm.Interfaces.Get(v, x.Interface)
	vpc, _ := fsm.VPCs.Get(v, n.VPC)
	if !vpc.DNSNames {
		return ""
	}
	cluster, _ := fsm.TheCluster(v)
	return x.Name(cluster.Region)
}

// LendAtLaunch gives new instances public addresses. asked is the request's AssociatePublicIpAddress; without it the subnet decides. An
// instance gets none when no address is free, unless the request insists. As in AWS, it gets one only when it has a single interface.
func (s *Service) LendAtLaunch(v *fsm.View, cmd *fsm.LaunchInstances, asked *bool) error {
	interfaces := map[fsm.InstanceID]int{}
	for _, n := range slices.Concat(cmd.Interfaces, cmd.Existing) {
		interfaces[n.Instance]++
	}
	for i := range cmd.Interfaces {
		n := &cmd.Interfaces[i]
		if asked != nil && *asked && interfaces[n.Instance] > 1 {
			return base.Bad(base.CodeCombination, "The associatePublicIPAddress parameter cannot be specified when launching with multiple network interfaces.")
		}
		if subnet, _ := fsm.Subnets.Get(v, n.Subnet); subnet.SixOnly && asked != nil && *asked {
			return needsIPv4(subnet, "public IPv4 addresses")
		}
		wants := fsm.WantsPublic(v, *n)
		if asked != nil {
			wants = *asked
		}
		if asked != nil || s.Upgraded() { // an earlier version does not know the field
			n.PublicOnStart = &wants
		}
	}
	for _, n := range slices.Concat(cmd.Interfaces, cmd.Existing) {
		if !fsm.WantsPublic(v, n) || interfaces[n.Instance] > 1 || AddressOf(v, n.ID, n.Address).Public != "" {
			continue
		}
		at := slices.IndexFunc(cmd.Instances, func(i fsm.Instance) bool { return i.ID == n.Instance })
		x, ok, err := s.free(v, n, cmd.Instances[at].Node, cmd.Lent)
		switch {
		case err != nil:
			return err
		case ok:
			cmd.Lent = append(cmd.Lent, x)
		case asked != nil:
			return errNoCapacity()
		}
	}
	return nil
}

// LendAtStart returns the public address that an instance gets when it starts on a node, if it gets one.
func (s *Service) LendAtStart(v *fsm.View, id fsm.InstanceID, node fsm.NodeID) ([]fsm.Address, error) {
	nics := fsm.InterfacesOf(v, id)
	if len(nics) != 1 || !fsm.WantsPublic(v, nics[0]) || AddressOf(v, nics[0].ID, nics[0].Address).Public != "" {
		return nil, nil
	}
	x, ok, err := s.free(v, nics[0], node, nil)
	if !ok || err != nil {
		return nil, err
	}
	return []fsm.Address{x}, nil
}

// lendAgain gives a running instance a public address after it has lost its Elastic IP address.
func (s *Service) lendAgain(d *fsm.Draft, lost fsm.Address) error {
	n, _ := fsm.Interfaces.Read(d, lost.Interface)
	if n.Instance == "" || n.Address != lost.Private || !fsm.WantsPublic(d.View(), n) {
		return nil
	}
	_, err := s.lend(d, n)
	return err
}

// lend gives the only interface of a running instance a public address, and reports whether one was free.
func (s *Service) lend(d *fsm.Draft, n fsm.Interface) (bool, error) {
	i, _ := fsm.Instances.Read(d, n.Instance)
	if !i.Runs() || len(fsm.InterfacesOf(d.View(), i.ID)) != 1 {
		return true, nil
	}
	x, ok, err := s.free(d.View(), n, i.Node, nil)
	if ok && err == nil {
		fsm.Addresses.Save(d, x.Public, x)
	}
	return ok, err
}

// setPublicOnStart changes whether an interface gets a public address when its instance starts. A running instance gets or loses it at once.
func (s *Service) setPublicOnStart(d *fsm.Draft, n *fsm.Interface, want bool) error {
	n.PublicOnStart = &want
	var has *fsm.Address
	for _, x := range fsm.Addresses.ReadBy(d, fsm.ByInterface, string(n.ID)) {
		if x.Private == n.Address {
			has = &x
		}
	}
	switch {
	case has != nil && has.Lent() && !want:
		fsm.Addresses.Remove(d, has.Public)
	case has == nil && want && n.Instance != "":
		if ok, err := s.lend(d, *n); err != nil || !ok {
			return cmp.Or(err, errNoCapacity())
		}
	}
	return nil
}

// free returns a loan for an interface on a node, of an address that nobody has and that is not in given.
func (s *Service) free(v *fsm.View, n fsm.Interface, node fsm.NodeID, given []fsm.Address) (fsm.Address, bool, error) {
	subnet, _ := fsm.Subnets.Get(v, n.Subnet)
	seed, err := s.Draw(4)
	if err != nil || subnet.SixOnly {
		return fsm.Address{}, false, err
	}
	public, _, err := freeIn(v, binary.BigEndian.Uint32(seed), func(p fsm.AddressPool) bool {
		return !p.Elastic && (p.Zone == "" || p.Zone == subnet.Zone) && (p.Node == "" || p.Node == node)
	}, func(a string) bool {
		return slices.ContainsFunc(given, func(x fsm.Address) bool { return x.Public == a })
	})
	x := fsm.LendAddress(public, n)
	x.Domain = s.PublicDomain.At(v)
	return x, public != "", err
}

// freeIn returns an address that nobody has of the pools that suit, and its pool's key. It returns "" when there is none. The search in a
// pool begins at a random place, so that requests at the same time seldom choose the same address.
func freeIn(v *fsm.View, seed uint32, suits func(fsm.AddressPool) bool, given func(string) bool) (address, pool string, err error) {
	for _, p := range fsm.AddressPools.Scan(v, "") {
		if _, six := p.Six(); six || !suits(p) {
			continue
		}
		r, err := fsm.ParseAddressRange(p.Range)
		if err != nil {
			return "", "", err
		}
		for a := range r.From(seed) {
			if text := a.String(); !fsm.Addresses.Has(v, text) && !given(text) {
				return text, p.Range, nil
			}
		}
	}
	return "", "", nil
}

func errNoCapacity() error {
	// EC2 has status 500 for this, but here no retry helps until somebody adds or releases addresses.
	return base.Bad("InsufficientAddressCapacity",
		"Not enough available addresses to satisfy your minimum request. An operator can add more with: hive network pool add RANGE")
}
