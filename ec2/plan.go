package ec2

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/base"
	"hive/ec2/blockdevice"
	"hive/ec2/launchtemplate"
	"hive/ec2/network"
	"hive/ec2/scheduler"
	"hive/fsm"
)

// site is where a launch may go: a subnet for each zone, and the security groups.
type site struct {
	nic *fsm.Interface // the existing interface that the launch takes; nil without one

	vpc     fsm.VPCID
	subnets map[string]fsm.Subnet
	groups  []fsm.SecurityGroupID
}

// zones are the zones that the site has subnets in.
func (x site) zones() []string {
	out := make([]string, 0, len(x.subnets))
	for zone := range x.subnets {
		out = append(out, zone)
	}
	slices.Sort(out)
	return out
}

// plan decides all of a launch: nodes, addresses and ids.
func (s *Service) plan(v *fsm.View, l *launch) (*fsm.LaunchInstances, error) {
	image, err := imageToRun(v, l)
	if err != nil {
		return nil, err
	}
	key, err := keyToGive(v, l)
	if err != nil {
		return nil, err
	}
	profile, err := profileSpecified(v, base.Account(l.caller), l.profile)
	if err != nil {
		return nil, err
	}
	if l.zone != "" || l.zoneID != "" {
		if l.zone, err = s.zoneAsked(v, l.zone, l.zoneID); err != nil {
			return nil, err
		}
	}
	where, err := siteOf(v, l)
	if err != nil {
		return nil, err
	}
	if where, err = confine(v, l, where); err != nil {
		return nil, err
	}
	volumes, err := volumesOf(v, l, image)
	if err != nil {
		return nil, err
	}
	settings, _ := fsm.EC2SettingsOf.Get(v, base.Account(l.caller))
	metadata, err := metadataOptions(image, settings, l.metadata)
	if err != nil {
		return nil, err
	}
	if err := l.capacity.exists(v, base.Account(l.caller)); err != nil {
		return nil, err
	}
	with, err := l.group.resolve(v, base.Account(l.caller), "")
	if err != nil {
		return nil, err
	}
	want := scheduler.RequestFor(v, l.machine(image))
	want.Group = with
	chosen, err := s.nodesFor(v, l, where, want)
	if err != nil {
		return nil, err
	}
	addresses, err := s.addresses(v, l, where, chosen)
	if err != nil {
		return nil, err
	}
	if len(addresses) < l.min {
		return nil, base.Bad("InsufficientFreeAddressesInSubnet", "There are not enough free addresses in subnet '%s' to satisfy the requested number of instances.",
			where.subnets[chosen[len(addresses)].Zone].ID)
	}
	return s.assemble(v, l, assembly{
		image: image, key: key, profile: profile.ID, site: where, group: with.ID, volumes: volumes, nodes: chosen[:len(addresses)], addresses: addresses, metadata: metadata, replicaHosts: scheduler.ReplicaHosts(s.cfg.Nodes()),
		standard: s.standardAtLaunch(settings, l),
	})
}

// machine returns as much of an instance of a launch as decides which nodes can run it.
func (l *launch) machine(image fsm.Image) fsm.Instance {
	return fsm.Instance{
		Type: l.typ.Name, VCPUs: l.typ.VCPUs, Memory: l.typ.Memory, Arch: l.typ.Arch, GPUs: l.typ.GPUs,
		TPM: image.TPM, SecureBoot: image.Variables != nil, Nested: l.nested,
	}
}

// nodesFor chooses the nodes of a launch.
func (s *Service) nodesFor(v *fsm.View, l *launch, where site, want scheduler.Request) ([]scheduler.Placement, error) {
	with := want.Group
	zones, err := confineCluster(v, with.PlacementGroup, "", where.zones())
	if err != nil {
		return nil, err
	}
	used := func(id fsm.NodeID) fsm.NodeUse { return fsm.UseOf(v, id) }
	want.Zones, want.Reservations = zones, scheduler.ReservationsFor(v, fsm.Instance{
		Account: base.Account(l.caller), Type: l.typ.Name, VCPUs: l.typ.VCPUs, Memory: l.typ.Memory, CapacityPreference: l.capacity.preference, CapacityTarget: l.capacity.target,
	})
	nodes := s.cluster().MembersFor(v, l.existing())
	chosen := scheduler.PlaceInOneZone(nodes, used, want, l.max)
	if len(chosen) < l.min && with.Strategy != fsm.PlaceCluster { // no zone is large enough: rather in several than not at all
		chosen = scheduler.Place(nodes, used, want, l.max)
	}
	if len(chosen) < l.min && where.nic != nil && fsm.InAnyZone(v, where.nic.ID) {
		chosen = scheduler.Place(servingAll(nodes, zones), used, want, l.max)
	}
	if len(chosen) < l.min && want.Reservations.Only {
		return nil, errReservationFull()
	}
	if len(chosen) < l.min {
		return nil, s.placementError(v, l, want)
	}
	return chosen, nil
}

// placementError is why a launch does not fit: no node ever runs its kind of guest, or those that do are full.
func (s *Service) placementError(v *fsm.View, l *launch, want scheduler.Request) error {
	if !slices.ContainsFunc(s.runnable(), func(t instanceType) bool { return t.Arch == l.typ.Arch }) {
		return base.Bad("Unsupported", "The requested configuration is currently not supported. Please check the documentation for supported configurations. The instance type %s requires the %s architecture, which no node supports.",
			l.typ.Name, l.typ.Arch)
	}
	if err := s.errLacking(v, want); err != nil {
		return err
	}
	i := fsm.Instance{Type: l.typ.Name, PlacementGroup: want.Group.ID, Partition: int(valueOf(l.group.partition))}
	if err := s.errNeverFits(v, i, l.min, want.Zones...); err != nil {
		return err
	}
	if want.Group.ID != "" {
		return errGroupCapacity(want.Group, l.typ.Name)
	}
	return errCapacityOf(v, l.existing(), l.typ.Name, l.zone)
}

// imageToRun is the image of a launch, whose type it fixes.
func imageToRun(v *fsm.View, l *launch) (fsm.Image, error) {
	if l.saved != nil {
		return l.saved.image(), l.checkCPU()
	}
	image, err := base.VisibleImage(v, base.Account(l.caller), fsm.ImageID(l.image))
	if err != nil {
		return image, err
	}
	if state := stateOfImage(v, image); state != types.ImageStateAvailable {
		return image, base.Bad("InvalidAMIID.Unavailable", "The image ID '%s' is not available: it is %s.", l.image, state)
	}
	if l.typ.Name == "" {
		l.typ, _ = typeNamed(launchtemplate.DefaultType(image.Arch))
	}
	if err := l.checkCPU(); err != nil {
		return image, err
	}
	if l.typ.Arch != image.Arch {
		return image, base.Invalid("The architecture '%s' of the specified instance type does not match the architecture '%s' of the specified AMI. Specify an instance type and an AMI that have matching architectures, and try again. "+
			"You can use 'describe-instance-types' or 'describe-images' to discover the architecture of the instance type or AMI.",
			l.typ.Arch, image.Arch)
	}
	return image, nil
}

func keyToGive(v *fsm.View, l *launch) (fsm.KeyPair, error) {
	if l.key == "" {
		return fsm.KeyPair{}, nil
	}
	key, ok := fsm.KeyPairNamed(v, base.Account(l.caller), l.key)
	if !ok {
		return key, noKeyPair(l.key)
	}
	return key, nil
}

// siteOf is where a launch may go.
func siteOf(v *fsm.View, l *launch) (site, error) {
	if l.nic != "" {
		return siteOfInterface(v, l)
	}
	x, err := subnetsFor(v, l)
	if err != nil {
		return site{}, err
	}
	x.groups, err = groupsFor(v, l, x)
	return x, err
}

// siteOfInterface returns the site of a launch that takes an existing interface.
func siteOfInterface(v *fsm.View, l *launch) (site, error) {
	n, ok := fsm.Interfaces.Get(v, fsm.InterfaceID(l.nic))
	switch visible, free := mayLaunchWith(base.Account(l.caller), &n); {
	case !ok || !visible:
		return site{}, base.NotFound(l.nic)
	case !free:
		return site{}, network.ErrInterfaceInUse(n.ID)
	}
	subnet, _ := fsm.Subnets.Get(v, n.Subnet)
	if l.zone != "" && l.zone != subnet.Zone {
		return site{}, base.Invalid("Value (%s) for parameter availabilityZone is invalid. Subnet '%s' is in the availability zone %s", l.zone, subnet.ID, subnet.Zone)
	}
	return site{vpc: n.VPC, subnets: map[string]fsm.Subnet{subnet.Zone: subnet}, nic: &n}, nil
}

func subnetsFor(v *fsm.View, l *launch) (site, error) {
	if l.subnet != "" {
		subnet, ok := fsm.Subnets.Get(v, fsm.SubnetID(l.subnet))
		switch {
		case !ok || subnet.Account != base.Account(l.caller):
			return site{}, base.NotFound(l.subnet)
		case l.zone != "" && l.zone != subnet.Zone:
			return site{}, base.Invalid("Value (%s) for parameter availabilityZone is invalid. Subnet '%s' is in the availability zone %s", l.zone, l.subnet, subnet.Zone)
		}
		return site{vpc: subnet.VPC, subnets: map[string]fsm.Subnet{subnet.Zone: subnet}}, nil
	}
	vpc, ok := fsm.DefaultVPC(v, base.Account(l.caller))
	if !ok {
		return site{}, base.Bad("VPCIdNotSpecified", "No default VPC for this user. GroupName is only supported for EC2-Classic and default VPC.")
	}
	x := site{vpc: vpc.ID, subnets: network.DefaultSubnets(v, vpc.ID)}
	if l.zone != "" {
		x.subnets = only(x.subnets, l.zone)
	}
	if len(x.subnets) == 0 {
		return site{}, base.Bad("MissingInput", "No subnets found for the default VPC '%s'. Please specify a subnet.", vpc.ID)
	}
	return x, nil
}

func only(subnets map[string]fsm.Subnet, zone string) map[string]fsm.Subnet {
	if subnet, ok := subnets[zone]; ok {
		return map[string]fsm.Subnet{zone: subnet}
	}
	return nil
}

// groupsFor are the security groups of a launch: the VPC's default one where it names none.
func groupsFor(v *fsm.View, l *launch, x site) ([]fsm.SecurityGroupID, error) {
	var out []fsm.SecurityGroupID
	for _, id := range l.groups {
		g, ok := fsm.SecurityGroups.Get(v, fsm.SecurityGroupID(id))
		switch {
		case !ok || g.Account != base.Account(l.caller):
			return nil, base.NotFound(id)
		case g.VPC != x.vpc:
			return nil, base.Bad("InvalidParameter", "Security group %s and subnet %s belong to different networks.", id, x.subnets[x.zones()[0]].ID)
		}
		out = append(out, g.ID)
	}
	for _, name := range l.groupNames {
		id, ok := groupNamed(v, x.vpc, name)
		if !ok {
			return nil, base.Bad("InvalidGroup.NotFound", "The security group '%s' does not exist in VPC '%s'", name, x.vpc)
		}
		out = append(out, id)
	}
	if len(out) == 0 {
		if g, ok := network.DefaultGroup(v, x.vpc); ok {
			out = append(out, g.ID)
		}
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

func groupNamed(v *fsm.View, vpc fsm.VPCID, name string) (fsm.SecurityGroupID, bool) {
	for _, g := range fsm.SecurityGroups.By(v, fsm.ByVPC, string(vpc)) {
		if g.Name == name {
			return g.ID, true
		}
	}
	return "", false
}

// addresses are addresses for the chosen nodes' instances, one each; fewer where a subnet is full.
func (s *Service) addresses(v *fsm.View, l *launch, where site, chosen []scheduler.Placement) ([]string, error) {
	if where.nic != nil {
		return []string{where.nic.Address}, nil
	}
	if l.address != "" {
		return fixedAddress(v, l, where.subnets[chosen[0].Zone])
	}
	seed, err := s.Draw(4)
	if err != nil {
		return nil, err
	}
	in, free := map[string]int{}, map[string][]string{} // by zone: how many addresses are needed, and those that are left to give
	for _, node := range chosen {
		in[node.Zone]++
	}
	for zone, n := range in {
		subnet := where.subnets[zone]
		cidr, err := netip.ParsePrefix(subnet.CIDR)
		if err != nil {
			return nil, err
		}
		reserved := network.Reserved(v, subnet.ID)
		free[zone] = network.FreeAddresses(cidr, func(a string) bool {
			_, taken := fsm.AddressTaken(v, subnet.ID, a)
			return taken || reserved(a)
		}, binary.BigEndian.Uint32(seed), n)
	}
	var out []string
	for _, node := range chosen {
		left := free[node.Zone]
		if len(left) == 0 {
			break
		}
		out, free[node.Zone] = append(out, left[0]), left[1:]
	}
	return out, nil
}

// fixedAddress checks the address that a request asks for.
func fixedAddress(v *fsm.View, l *launch, subnet fsm.Subnet) ([]string, error) {
	address, err := network.CheckAddress(subnet, l.address)
	if err != nil {
		return nil, err
	}
	if _, taken := fsm.AddressTaken(v, subnet.ID, address); taken {
		return nil, network.ErrAddressInUse(address)
	}
	return []string{address}, nil
}

// assembly is all that a launch's records are made of.
type assembly struct {
	image        fsm.Image
	key          fsm.KeyPair
	profile      fsm.EntityID
	site         site
	volumes      []blockdevice.Volume // of each instance
	group        fsm.PlacementGroupID
	nodes        []scheduler.Placement // one for each instance
	addresses    []string              // likewise
	replicaHosts []scheduler.ReplicaHost
	reservation  string
	metadata     fsm.MetadataOptions
	standard     bool  // their CPU credits
	nameA        *bool // the default of fsm.Instance.NameA
}

func (s *Service) assemble(v *fsm.View, l *launch, a assembly) (*fsm.LaunchInstances, error) {
	var err error
	if a.reservation, err = s.NewID("r"); err != nil {
		return nil, err
	}
	if s.cfg.InstanceIDNames == nil || !s.cfg.InstanceIDNames(v) {
		a.nameA = new(false)
	}
	hardware, err := launchHardware(v, a.image, a.volumes)
	if err != nil {
		return nil, err
	}
	cmd := &fsm.LaunchInstances{Capacity: scheduler.Capacities(a.nodes)}
	if l.once != nil {
		token := *l.once
		cmd.Once = &token
	}
	for n := range a.nodes {
		if err := s.addInstance(cmd, l, a, n); err != nil {
			return nil, err
		}
		cmd.Instances[n].Reservation, cmd.Instances[n].Hardware = a.reservation, hardware
		cmd.Instances[n].Nested = l.nestingAt(v)
	}
	if err := s.addSpotRequests(cmd, l); err != nil {
		return nil, err
	}
	if err := s.addInterfaces(v, l, cmd); err != nil {
		return nil, err
	}
	for i := range cmd.Volumes { // in the order of a.volumes for each instance
		asked := a.volumes[i%len(a.volumes)]
		if err := s.encrypt(v, l.keys, &cmd.Volumes[i], keyWish{encrypted: asked.Encrypted, key: asked.Key}); err != nil {
			return nil, err
		}
	}
	return cmd, s.LendAtLaunch(v, cmd, l.public)
}

// sharedDigits is how many digits all new ids of a launch have in common.
const sharedDigits = 3

// beside returns a new id with the first digits of another one. The records of a launch then lie side by side in each table and in most
// indexes, and the state machine rewrites a few pages for all of them instead of one for each. Ids of different launches are as unlikely to
// collide as before.
func beside(id, other string) string {
	prefix, digits, _ := strings.Cut(id, "-")
	_, first, _ := strings.Cut(other, "-")
	return prefix + "-" + first[:sharedDigits] + digits[sharedDigits:]
}

// addInstance adds the nth instance with its interface and its volumes.
func (s *Service) addInstance(cmd *fsm.LaunchInstances, l *launch, a assembly, n int) error {
	id, err := s.NewID("i")
	if err != nil {
		return err
	}
	id = beside(id, a.reservation)
	now, node := s.Now(), a.nodes[n]
	nic, err := s.interfaceFor(a, fsm.InstanceID(id), now)
	if err != nil {
		return err
	}
	subnet := a.site.subnets[node.Zone]
	i := fsm.Instance{
		ID: fsm.InstanceID(id), Account: base.Account(l.caller), LaunchIndex: n, Image: a.image.ID, Type: l.typ.Name,
		VCPUs: l.typ.VCPUs, Memory: l.typ.Memory, Arch: a.image.Arch, BootMode: a.image.BootMode,
		RootDevice: blockdevice.RootDevice(a.image, l.devices),
		TPM:        a.image.TPM, SecureBoot: a.image.Variables != nil, GPUs: l.typ.GPUs, CPU: l.processors,
		Hibernation: l.hibernation,
		Zone:        node.Zone, Node: node.ID, VPC: a.site.vpc, Subnet: subnet.ID, Interface: nic.ID, Address: a.addresses[n],
		KeyName: a.key.Name, PublicKey: a.key.PublicKey, UserData: l.userData, Metadata: a.metadata,
		OnShutdown: l.onShutdown, Launched: now, Created: now, Changed: now, Protected: l.protected, Unstopped: l.unstopped, Detailed: l.detailed, StaysDown: l.staysDown, Standard: a.standard,
		NameA: cmp.Or(l.names.EnableResourceNameDnsARecord, subnet.NameA, a.nameA), NameAAAA: cmp.Or(l.names.EnableResourceNameDnsAAAARecord, subnet.NameAAAA),
		NamedByID:      cmp.Or(l.names.HostnameType, network.HostnameType(subnet.NamedByID)) == types.HostnameTypeResourceName,
		PlacementGroup: a.group, Partition: node.Partition, CapacityReservation: node.Reservation, CapacityPreference: l.capacity.preference, CapacityTarget: l.capacity.target,
	}
	if l.once != nil {
		i.Token = l.once.Token
	}
	if a.profile != "" {
		i.Profile, i.ProfileAt = a.profile, now
		if i.ProfileTie, err = s.NewID(tiePrefix); err != nil {
			return err
		}
	}
	cmd.Instances = append(cmd.Instances, i)
	nic.Kept = l.kept
	if a.site.nic != nil {
		cmd.Existing = append(cmd.Existing, nic)
	} else {
		nic.Account, nic.VPC, nic.Subnet, nic.Address, nic.Groups = i.Account, i.VPC, i.Subnet, i.Address, a.site.groups
		cmd.Interfaces = append(cmd.Interfaces, nic)
		tagged(cmd, l, types.ResourceTypeNetworkInterface, string(nic.ID))
	}
	tagged(cmd, l, types.ResourceTypeInstance, id)
	for _, d := range a.volumes {
		x, err := s.newVolumeOf(i, d, a.replicaHosts)
		if err != nil {
			return err
		}
		cmd.Volumes = append(cmd.Volumes, x)
		tagged(cmd, l, types.ResourceTypeVolume, string(x.ID))
	}
	return nil
}

// interfaceFor returns the interface of a new instance: the existing one that the launch takes, or a new one without an address.
func (s *Service) interfaceFor(a assembly, i fsm.InstanceID, now int64) (n fsm.Interface, err error) {
	if a.site.nic != nil {
		n = *a.site.nic
		n.Instance, n.Attached = i, now
		n.Attachment, err = s.NewID("eni-attach")
		return n, err
	}
	id, err := s.NewID("eni")
	if err != nil {
		return n, err
	}
	n = fsm.Interface{ID: fsm.InterfaceID(beside(id, a.reservation)), Instance: i, Created: now}
	n.MAC, err = s.NewMAC()
	return n, err
}

// newVolumeOf returns one of a new instance's volumes.
func (s *Service) newVolumeOf(i fsm.Instance, d blockdevice.Volume, replicaHosts []scheduler.ReplicaHost) (fsm.Volume, error) {
	x, err := s.newVolume(i.Account, i.Zone, nil)
	if err != nil {
		return x, err
	}
	id := beside(string(x.ID), string(i.ID))
	x.ID, x.Lineage, x.Created = fsm.VolumeID(id), id, i.Created
	x.Attachment = &fsm.Attachment{
		Instance: i.ID, Device: d.Device, State: fsm.Attaching, Time: i.Created, DeleteOnTermination: d.DeleteOnTermination,
	}
	d.Fill(&x)
	return x, s.placeVolume(replicaHosts, &x, i.Node)
}

// tagged gives a new resource the tags that the request has for its type.
func tagged(cmd *fsm.LaunchInstances, l *launch, kind types.ResourceType, id string) {
	if tags := l.tags[kind]; len(tags) > 0 {
		cmd.Tags = append(cmd.Tags, fsm.ResourceTags{Account: base.Account(l.caller), Resource: id, Tags: tags})
	}
}
