package actions

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/blockdevice"
	"hive/ec2/launchtemplate"
	"hive/fsm"
)

// runInstances needs the operation's action on all that a launch makes and uses, so that a policy can limit each by itself.
func runInstances(r *Request, in *sdk.RunInstancesInput) {
	tags := in.TagSpecifications
	zone, vpc := r.launchZone(in), r.vpcKeys(r.launchSubnet(in))
	subnets, groups := Given(in.SubnetId), in.SecurityGroupIds
	var snapshots []string
	for _, x := range in.NetworkInterfaces {
		subnets, groups = append(subnets, Given(x.SubnetId)...), append(slices.Clip(groups), x.Groups...)
	}
	for _, m := range in.BlockDeviceMappings {
		snapshots = append(snapshots, Given(ValueOf(m.Ebs).SnapshotId)...)
	}

	var together []Fact
	for _, x := range r.placementGroups(in.Placement) {
		together = append(together, Fact{"ec2:placementgroup", x.ARN})
	}
	r.Need(r.AnyEC2("instance"), zone, together, r.instanceKeys(in), tagsFor("instance", tags))
	r.Need(r.EC2("image", in.ImageId))
	r.needInterfaces(in, zone)
	for _, volume := range r.launchedVolumes(in, zone) {
		r.Need(volume, tagsFor("volume", tags))
	}
	if len(subnets) == 0 {
		r.Need(r.AnyEC2("subnet"), zone, vpc)
	}
	r.NeedEach("subnet", subnets)
	r.NeedEach("security-group", groups)
	for _, name := range in.SecurityGroups {
		r.Need(r.groupNamed(r.vpcOf(in.SubnetId), name))
	}
	if len(groups)+len(in.SecurityGroups) == 0 {
		r.Need(r.AnyEC2("security-group"), vpc)
	}
	r.NeedEach("key-pair", Given(in.KeyName))
	r.NeedEach("snapshot", snapshots)
	for _, x := range r.placementGroups(in.Placement) {
		r.Need(x)
	}
	reservation := ValueOf(ValueOf(in.CapacityReservationSpecification).CapacityReservationTarget)
	r.NeedEach("capacity-reservation", Given(reservation.CapacityReservationId))
	if spot := tagsFor("spot-instances-request", tags); spot != nil { // AWS checks the request only if it has tags
		r.Need(r.AnyEC2("spot-instances-request"), spot)
	}
	r.NeedRole(in.IamInstanceProfile, r.AnyEC2("instance"))
	r.needTagging(tags)
}

// placementGroups returns the placement group of a launch, which it names by its name or by its id.
func (r *Request) placementGroups(p *types.Placement) (out []Target) {
	if name := ValueOf(p).GroupName; aws.ToString(name) != "" {
		out = append(out, r.EC2("placement-group", name))
	}
	if id := ValueOf(p).GroupId; aws.ToString(id) != "" {
		out = append(out, r.needs.kind("ec2", "placement-group").byID(r.env, *id))
	}
	return out
}

// instanceKeys returns the condition keys of the instances of a launch.
func (r *Request) instanceKeys(in *sdk.RunInstancesInput) []Fact {
	image := r.Image(in.ImageId)
	return slices.Concat(
		Key("ec2:instancetype", cmp.Or(string(in.InstanceType), launchtemplate.DefaultType(image.Arch))),
		Key("ec2:instanceprofile", r.profileARN(in.IamInstanceProfile)...),
		Key("ec2:rootdevicetype", "ebs"),
		Key("ec2:tenancy", cmp.Or(string(ValueOf(in.Placement).Tenancy), "default")),
		Key("ec2:ebsoptimized", Given(cmp.Or(in.EbsOptimized, aws.Bool(false)))...),
		Key("ec2:instancemarkettype", marketType(launchtemplate.IsSpot(in))),
		Key("ec2:instanceautorecovery", cmp.Or(string(ValueOf(in.MaintenanceOptions).AutoRecovery), "default")),
		Key("ec2:instancebandwidthweighting", cmp.Or(string(ValueOf(in.NetworkPerformanceOptions).BandwidthWeighting), "default")),
		r.MetadataKeys(image, ValueOf(in.MetadataOptions)),
	)
}

func marketType(spot bool) string {
	if spot {
		return "spot"
	}
	return "on-demand"
}

// MetadataKeys returns the metadata options of new instances: those of the request, of the account or of the image.
func (r *Request) MetadataKeys(image fsm.Image, in types.InstanceMetadataOptionsRequest) []Fact {
	var account fsm.EC2Settings
	if r.View != nil {
		account, _ = fsm.EC2SettingsOf.Get(r.View, r.Account())
	}
	tokens, hops := "optional", int32(1)
	if image.TokensOnly {
		tokens, hops = "required", 2
	}
	hops = cmp.Or(aws.ToInt32(in.HttpPutResponseHopLimit), account.MetadataHops, hops)
	return []Fact{
		{"ec2:metadatahttpendpoint", cmp.Or(string(in.HttpEndpoint), account.MetadataEndpoint, "enabled")},
		{"ec2:metadatahttptokens", cmp.Or(string(in.HttpTokens), account.MetadataTokens, tokens)},
		{"ec2:instancemetadatatags", cmp.Or(string(in.InstanceMetadataTags), account.MetadataTags, "disabled")},
		{"ec2:metadatahttpputresponsehoplimit", strconv.Itoa(int(hops))},
	}
}

// launchSubnet returns the subnet that a launch names, itself or by a network interface; nil for a default subnet.
func (r *Request) launchSubnet(in *sdk.RunInstancesInput) *string {
	for _, x := range in.NetworkInterfaces {
		if r.View != nil {
			nic, _ := fsm.Interfaces.Get(r.View, fsm.InterfaceID(aws.ToString(x.NetworkInterfaceId)))
			if nic.Account == r.Account() {
				return aws.String(string(nic.Subnet))
			}
		}
		if x.SubnetId != nil {
			return x.SubnetId
		}
	}
	return in.SubnetId
}

// launchZone returns the Availability Zone of a launch. Without a placement or a subnet it is chosen later.
func (r *Request) launchZone(in *sdk.RunInstancesInput) []Fact {
	p := ValueOf(in.Placement)
	zone := cmp.Or(aws.ToString(p.AvailabilityZone), aws.ToString(p.AvailabilityZoneId))
	if subnet, ok := r.subnet(r.launchSubnet(in)); ok {
		zone = subnet.Zone // a group's subnets and zones override the zone of its template
	} else if len(r.Zones) > 0 {
		return Key("ec2:availabilityzone", r.Zones...)
	}
	return Key("ec2:availabilityzone", cmp.Or(zone, principal.Undecided))
}

// Image returns an image that the account may launch, or an empty one.
func (r *Request) Image(id *string) fsm.Image {
	if r.View != nil {
		if x, _ := fsm.Images.Get(r.View, fsm.ImageID(aws.ToString(id))); x.LaunchableBy(r.Account()) {
			return x
		}
	}
	return fsm.Image{}
}

// needInterfaces adds the network interfaces of a launch: those that the request describes, or the one that each instance has
// anyway.
func (r *Request) needInterfaces(in *sdk.RunInstancesInput, zone []Fact) {
	described := in.NetworkInterfaces
	if len(described) == 0 {
		described = make([]types.InstanceNetworkInterfaceSpecification, 1)
	}
	for _, x := range described {
		subnet := cmp.Or(x.SubnetId, in.SubnetId)
		public := Given(x.AssociatePublicIpAddress)
		if s, ok := r.subnet(subnet); public == nil && x.NetworkInterfaceId == nil && len(described) == 1 {
			public = []string{strconv.FormatBool(!ok || s.MapsPublic())} // default subnets assign one
		}
		vpc := r.vpcKeys(cmp.Or(subnet, r.launchSubnet(in)))
		r.Need(r.EC2("network-interface", x.NetworkInterfaceId), zone, vpc, tagsFor("network-interface", in.TagSpecifications),
			Key("ec2:subnet", r.arnOf("subnet", subnet)...),
			Key("ec2:associatepublicipaddress", public...))
	}
}

// launchedVolumes returns the volumes that a launch makes, with the condition keys that they have once they exist. An image that
// the account may not launch has no volumes, and a launch of which no volume is known needs the permission for any.
func (r *Request) launchedVolumes(in *sdk.RunInstancesInput, zone []Fact) []Target {
	var out []Target
	for _, v := range r.blockDevices(in) {
		var made fsm.Volume
		v.Fill(&made)
		x := r.AnyEC2("volume")
		x.Facts, x.More = volumeFacts(made, v.Encrypted), zone
		if r.Op == "CreateFleet" { // RunInstances does not have this key in AWS
			x.More = slices.Concat(zone, r.volumeKey(&v.Key))
		}
		out = append(out, x)
	}
	if len(out) == 0 {
		return []Target{r.AnyEC2("volume")}
	}
	return out
}

func (r *Request) blockDevices(in *sdk.RunInstancesInput) []blockdevice.Volume {
	if r.View == nil {
		return nil
	}
	return blockdevice.OfLaunch(r.View, r.Image(in.ImageId), in.BlockDeviceMappings, r.Account())
}
