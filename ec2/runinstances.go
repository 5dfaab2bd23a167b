package ec2

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/ec2/network"
	"hive/fsm"
)

// Limits of a launch.
const (
	maxUserData = 16 << 10 // bytes, decoded
	maxLaunch   = 100      // instances of one request
	maxHops     = 64
)

// Behaviours of an instance when its guest powers off.
const (
	onShutdownStop      = "stop"
	onShutdownTerminate = "terminate"
)

// launch is a RunInstances request whose form was checked. plan looks up the resources that it names.
type launch struct {
	nic   string                 // an existing interface to take; "": none
	kept  bool                   // the interface stays when the instance is terminated
	about string                 // description of the new primary interface
	extra network.AskedAddresses // secondary and IPv6 addresses of the new primary interface
	more  []moreInterface        // besides the primary one

	public *bool // whether the interface gets a public address; nil: as its subnet says

	caller     *principal.Caller
	min, max   int
	image      string
	typ        instanceType // none: the image's default
	key        string
	userData   []byte
	devices    []types.BlockDeviceMapping
	tags       map[types.ResourceType][]fsm.Tag
	zone       string
	zoneID     string
	group      groupRef
	capacity   reservationSpec
	subnet     string
	groups     []string // ids
	groupNames []string
	address    string
	metadata   *types.InstanceMetadataOptionsRequest
	names      types.PrivateDnsNameOptionsRequest
	onShutdown string
	protected  bool
	unstopped  bool
	detailed   bool
	staysDown  bool
	credits    string // its CPU credits; "" for the default
	ebs        bool   // the flag EbsOptimized
	cpu        *types.CpuOptionsRequest
	processors fsm.CPUOptions // what cpu comes to
	nested     *bool          // likewise
	once       *fsm.ClientToken
	keys       *keyUser
	profile    *types.IamInstanceProfileSpecification

	saved       *SavedInstance // set for a restore from a backup
	hibernation bool
	spot        *fsm.SpotRequest // what the request of each instance is like; nil for On-Demand Instances
	// amend, if set, completes the planned command and returns the ids that the launch answers with.
	amend func(*fsm.View, *fsm.LaunchInstances) ([]string, error)
}

// RunInstances launches instances: as many as fit, up to MaxCount, or none when MinCount do not fit. Without a subnet or a
// zone they go to one zone of the default VPC, to several only where none is large enough, each to the node with most memory free.
func (s *Service) RunInstances(ctx context.Context, c *principal.Caller, in *sdk.RunInstancesInput) (*sdk.RunInstancesOutput, error) {
	return s.RunTagged(ctx, c, in, nil)
}

// RunTagged is RunInstances for another service of Hive. The instances also get tags that no caller can give.
func (s *Service) RunTagged(ctx context.Context, c *principal.Caller, in *sdk.RunInstancesInput, tags []fsm.Tag) (*sdk.RunInstancesOutput, error) {
	l, err := s.launchAsked(ctx, c, in)
	if err != nil {
		return nil, err
	}
	l.tags[types.ResourceTypeInstance] = append(l.tags[types.ResourceTypeInstance], tags...)
	ids, err := s.run(ctx, l, in.DryRun)
	if err != nil {
		return nil, err
	}
	return s.launched(ids)
}

// run carries out a launch, and returns the ids of what it or an earlier request with its client token has created.
func (s *Service) run(ctx context.Context, l *launch, dry *bool) (ids []string, err error) {
	c := l.caller
	if err := s.EnsureDefaultVPC(ctx, base.Account(c)); err != nil {
		return nil, err
	}
	l.keys = keyUserOf(c, dry)
	decide := func(v *fsm.View) (fsm.Command, error) {
		if ids, err = s.Steps.Made(v, l.once); err != nil || ids != nil {
			return nil, cmp.Or(err, operation.DryRun(dry))
		}
		cmd, err := s.plan(v, l)
		if err != nil {
			return nil, err
		}
		if ids = instanceIDs(cmd); l.amend != nil {
			if ids, err = l.amend(v, cmd); err != nil {
				return nil, err
			}
		}
		if cmd.Once != nil {
			cmd.Once.IDs = ids
		}
		if l.ebs {
			return &fsm.LaunchEBSOptimized{Launch: *cmd}, operation.DryRun(dry)
		}
		return cmd, operation.DryRun(dry)
	}
	err = s.withKeys(ctx, l.keys, func() error { return s.Steps.Decide(ctx, decide, fsm.ErrLimit) })
	refused := (*fsm.Error)(nil)
	switch {
	case errors.As(err, &refused) && refused.Kind == fsm.KindCommand:
		return nil, base.Bad("InstanceLimitExceeded", "The request is too large. Launch fewer instances at once, or specify fewer tags.")
	case errors.Is(err, fsm.ErrLimit):
		return nil, errCapacity(l.typ.Name, l.zone)
	case err != nil:
		return nil, err
	}
	s.Changed(ctx, c, "instances launched", "instances", ids)
	return ids, nil
}

func instanceIDs(cmd *fsm.LaunchInstances) []string {
	return operation.Each(cmd.Instances, func(i fsm.Instance) string { return string(i.ID) })
}

// launched returns the answer to a launch, with the instances as they are now.
func (s *Service) launched(ids []string) (*sdk.RunInstancesOutput, error) {
	out := &sdk.RunInstancesOutput{Groups: []types.GroupIdentifier{}, Instances: []types.Instance{}}
	err := s.cfg.Control.View(func(v *fsm.View) error { // it has what was proposed or found
		for _, id := range ids {
			i, ok := fsm.Instances.Get(v, fsm.InstanceID(id))
			if !ok {
				continue // terminated and forgotten since
			}
			out.OwnerId, out.ReservationId = aws.String(string(i.Account)), aws.String(i.Reservation)
			out.Instances = append(out.Instances, s.instanceOut(newInstanceRow(v, i)))
		}
		return nil
	})
	return out, err
}

// newLaunch checks the form of a request.
func (s *Service) newLaunch(c *principal.Caller, in *sdk.RunInstancesInput) (*launch, error) {
	err := constants.Supports(in, "BlockDeviceMappings", "CapacityReservationSpecification", "ClientToken", "CpuOptions", "CreditSpecification", "DisableApiStop", "DisableApiTermination", "EbsOptimized", "EnablePrimaryIpv6",
		"IamInstanceProfile", "ImageId", "InstanceInitiatedShutdownBehavior", "InstanceType", "Ipv6AddressCount", "Ipv6Addresses", "KeyName", "MaintenanceOptions", "MaxCount", "MetadataOptions", "MinCount", "Monitoring",
		"NetworkInterfaces", "Placement", "PrivateDnsNameOptions", "PrivateIpAddress", "SecurityGroupIds", "SecurityGroups", "SubnetId",
		"TagSpecifications", "UserData", "HibernationOptions", "InstanceMarketOptions")
	if err != nil {
		return nil, err
	}
	l := &launch{
		caller: c, min: int(aws.ToInt32(in.MinCount)), max: int(aws.ToInt32(in.MaxCount)), key: aws.ToString(in.KeyName),
		devices: in.BlockDeviceMappings, metadata: in.MetadataOptions, onShutdown: string(in.InstanceInitiatedShutdownBehavior),
		protected: aws.ToBool(in.DisableApiTermination), unstopped: aws.ToBool(in.DisableApiStop), profile: in.IamInstanceProfile, ebs: aws.ToBool(in.EbsOptimized), cpu: in.CpuOptions,
		hibernation: aws.ToBool(valueOf(in.HibernationOptions).Configured),
	}
	if l.onShutdown == "" {
		l.onShutdown = onShutdownStop
	}
	for _, check := range []func(*sdk.RunInstancesInput) error{
		l.checkCount, l.checkImage, l.checkPlacement, l.checkNetwork, l.checkUserData, l.checkMetadata, l.checkNames, l.checkMaintenance,
		l.checkMarket, l.checkTags,
	} {
		if err := check(in); err != nil {
			return nil, err
		}
	}
	l.once, err = s.Steps.Once(c, in, s.Clock())
	return l, err
}

func (l *launch) checkCount(*sdk.RunInstancesInput) error {
	switch {
	case l.min < 1:
		return base.Invalid("Value ( %d ) for parameter minCount is invalid. Expecting a value greater than 0.", l.min)
	case l.max < l.min:
		return base.Invalid("Value ( %d ) for parameter maxCount is invalid. It must not be less than minCount.", l.max)
	case l.min > maxLaunch:
		return base.Bad("InstanceLimitExceeded", "You have requested more instances (%d) than one request can launch: %d", l.min, maxLaunch)
	}
	l.max = min(l.max, maxLaunch)
	return nil
}

func (l *launch) checkImage(in *sdk.RunInstancesInput) (err error) {
	if l.image, err = base.RequiredID("ami", "ImageId", in.ImageId); err != nil {
		return err
	}
	if in.InstanceType != "" {
		l.typ, err = checkType(string(in.InstanceType))
	}
	l.detailed = in.Monitoring != nil && aws.ToBool(in.Monitoring.Enabled)
	if err == nil && in.CreditSpecification != nil {
		l.credits = aws.ToString(in.CreditSpecification.CpuCredits)
		_, err = creditsAsked(&l.credits)
	}
	return err
}

func (l *launch) checkPlacement(in *sdk.RunInstancesInput) (err error) {
	if l.capacity, err = parseReservationSpec(in.CapacityReservationSpecification); err != nil || in.Placement == nil {
		return err
	}
	l.zone, l.zoneID = aws.ToString(in.Placement.AvailabilityZone), aws.ToString(in.Placement.AvailabilityZoneId)
	l.group = groupRef{aws.ToString(in.Placement.GroupId), aws.ToString(in.Placement.GroupName), in.Placement.PartitionNumber}
	if err := l.group.check(); err != nil {
		return err
	}
	return constants.Supports(in.Placement, "AvailabilityZone", "AvailabilityZoneId", "GroupId", "GroupName", "PartitionNumber")
}

func (l *launch) checkNetwork(in *sdk.RunInstancesInput) error {
	l.subnet, l.address = aws.ToString(in.SubnetId), aws.ToString(in.PrivateIpAddress)
	l.groups, l.groupNames = in.SecurityGroupIds, in.SecurityGroups
	if err := l.checkInterface(in); err != nil {
		return err
	}
	if l.subnet != "" {
		if err := base.CheckID("subnet", l.subnet); err != nil {
			return err
		}
	}
	switch {
	case len(l.groups) > 0 && len(l.groupNames) > 0:
		return base.Bad(base.CodeCombination, "The parameter groupName cannot be used with the parameter groupId")
	case len(l.groupNames) > 0 && l.subnet != "":
		return base.Bad(base.CodeCombination, "The parameter groupName cannot be used with the parameter subnet")
	case l.address != "" && l.max > 1:
		return errShared()
	}
	return base.CheckIDs("sg", l.groups)
}

// checkInterface reads the form of a request that describes its network interfaces by itself.
func (l *launch) checkInterface(in *sdk.RunInstancesInput) error {
	if len(in.NetworkInterfaces) == 0 {
		return l.checkSix(in)
	}
	if in.Ipv6AddressCount != nil || len(in.Ipv6Addresses) > 0 || in.EnablePrimaryIpv6 != nil {
		return base.Bad(base.CodeCombination, "Network interfaces and an instance-level IPv6 address may not be specified on the same request")
	}
	if l.subnet != "" || l.address != "" || len(l.groups)+len(l.groupNames) > 0 {
		return base.Bad(base.CodeCombination, "Network interfaces and an instance-level subnet ID, security groups or private IP address may not be specified on the same request")
	}
	n, err := l.checkMore(in.NetworkInterfaces)
	if err != nil {
		return err
	}
	if l.kept = n.DeleteOnTermination != nil && !*n.DeleteOnTermination; aws.ToString(n.NetworkInterfaceId) != "" {
		return l.takeInterface(n)
	}
	if err := constants.Supports(&n, append(slices.Clone(newInterfaceMembers), "AssociatePublicIpAddress")...); err != nil {
		return err
	}
	l.extra, err = addressesAsked(n, l.max)
	l.subnet, l.address, l.groups, l.about, l.public = aws.ToString(n.SubnetId), l.extra.Primary, n.Groups, aws.ToString(n.Description), n.AssociatePublicIpAddress
	return err
}

// checkSix reads the IPv6 addresses of the primary interface in a request that does not describe its interfaces.
func (l *launch) checkSix(in *sdk.RunInstancesInput) (err error) {
	l.extra.Six, err = network.SixAsked(in.Ipv6Addresses, in.Ipv6AddressCount, nil, nil)
	l.extra.Six.Primary = aws.ToBool(in.EnablePrimaryIpv6)
	if err == nil && l.max > 1 && len(in.Ipv6Addresses) > 0 {
		err = errShared()
	}
	return err
}

// takeInterface reads the form of a request that gives the instance an existing interface. It stays when the instance is terminated,
// unless the request says otherwise.
func (l *launch) takeInterface(n types.InstanceNetworkInterfaceSpecification) error {
	if err := constants.Supports(&n, "NetworkInterfaceId", "DeviceIndex", "DeleteOnTermination"); err != nil {
		return err
	}
	l.nic, l.kept = *n.NetworkInterfaceId, !aws.ToBool(n.DeleteOnTermination)
	if l.max > 1 {
		return errShared()
	}
	return base.CheckID("eni", l.nic)
}

func (l *launch) checkUserData(in *sdk.RunInstancesInput) (err error) {
	l.userData, err = userData(in.UserData)
	return err
}

// userData decodes user data of a request.
func userData(encoded *string) ([]byte, error) {
	if encoded == nil || *encoded == "" {
		return nil, nil
	}
	raw, err := base64.StdEncoding.DecodeString(*encoded)
	if err != nil {
		return nil, base.Bad("InvalidUserData.Malformed", "Invalid BASE64 encoding of user data.")
	}
	if len(raw) > maxUserData {
		return nil, base.Invalid("User data is limited to %d bytes", maxUserData)
	}
	return raw, nil
}

func (l *launch) checkMetadata(in *sdk.RunInstancesInput) error {
	return checkMetadata(in.MetadataOptions)
}

func checkMetadata(o *types.InstanceMetadataOptionsRequest) error {
	if o == nil {
		return nil
	}
	if n := o.HttpPutResponseHopLimit; n != nil && (*n < 1 || *n > maxHops) {
		return errHops(*n)
	}
	return constants.Supports(o, "HttpEndpoint", "HttpProtocolIpv6", "HttpPutResponseHopLimit", "HttpTokens", "InstanceMetadataTags")
}

// checkNames reads how the hosts are to be named, and which records the name with the instance's id is to have.
func (l *launch) checkNames(in *sdk.RunInstancesInput) error {
	if in.PrivateDnsNameOptions == nil {
		return nil
	}
	l.names = *in.PrivateDnsNameOptions
	return constants.Supports(&l.names, "EnableResourceNameDnsARecord", "EnableResourceNameDnsAAAARecord", "HostnameType")
}

func (l *launch) checkTags(in *sdk.RunInstancesInput) (err error) {
	kinds := []types.ResourceType{
		types.ResourceTypeInstance, types.ResourceTypeVolume, types.ResourceTypeNetworkInterface,
	}
	if l.spot != nil {
		kinds = append(kinds, types.ResourceTypeSpotInstancesRequest)
	}
	l.tags, err = base.SpecifiedTags(in.TagSpecifications, kinds...)
	return err
}

// changedMetadata returns options as a request changes them.
func changedMetadata(o fsm.MetadataOptions, in *types.InstanceMetadataOptionsRequest) fsm.MetadataOptions {
	if in == nil {
		return o
	}
	if in.HttpTokens != "" {
		o.TokensRequired = in.HttpTokens == types.HttpTokensStateRequired
	}
	if in.HttpPutResponseHopLimit != nil {
		o.HopLimit = *in.HttpPutResponseHopLimit
	}
	if in.HttpEndpoint != "" {
		o.Disabled = in.HttpEndpoint == types.InstanceMetadataEndpointStateDisabled
	}
	if in.HttpProtocolIpv6 != "" {
		o.Six = in.HttpProtocolIpv6 == types.InstanceMetadataProtocolStateEnabled
	}
	if in.InstanceMetadataTags != "" {
		o.Tags = in.InstanceMetadataTags == types.InstanceMetadataTagsStateEnabled
	}
	return o
}

func errCapacity(typ, zone string) error {
	where := "in any Availability Zone of this region"
	if zone != "" {
		where = "in the Availability Zone you requested (" + zone + ")"
	}
	return protocol.Errorf(http.StatusInternalServerError, "InsufficientInstanceCapacity",
		"We currently do not have sufficient %s capacity %s. Terminate or stop instances, choose a smaller type, or add a node.", typ, where)
}
