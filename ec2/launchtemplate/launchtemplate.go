// Package launchtemplate finds the version of a launch template that a request names, and joins a launch with it. It only reads the
// state, so that the service and the authorizer see the same launch.
package launchtemplate

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/base"
	"hive/fsm"
)

// Versions that a request can name besides numbers.
const (
	Latest  = "$Latest"
	Default = "$Default"
)

// CheckName refuses a request that names a launch template by both its id and its name, or by neither.
func CheckName(id, name *string) error {
	switch {
	case aws.ToString(id) == "" && aws.ToString(name) == "":
		return base.Missing("launchTemplateId or launchTemplateName")
	case aws.ToString(id) != "" && aws.ToString(name) != "":
		return base.Bad(base.CodeCombination, "The parameter launchTemplateId cannot be used with the parameter launchTemplateName")
	case aws.ToString(id) != "":
		return base.CheckID("lt", *id)
	}
	return nil
}

// Find returns the account's launch template of an id or a name, of which one is given.
func Find(v *fsm.View, owner fsm.AccountID, id, name *string) (fsm.LaunchTemplate, error) {
	if err := CheckName(id, name); err != nil {
		return fsm.LaunchTemplate{}, err
	}
	if aws.ToString(id) != "" {
		x, ok := fsm.LaunchTemplates.Get(v, fsm.LaunchTemplateID(*id))
		if !ok || x.Account != owner {
			return x, base.NotFound(*id)
		}
		return x, nil
	}
	x, ok := fsm.LaunchTemplateNamed(v, owner, *name)
	if !ok {
		return x, NoName(*name)
	}
	return x, nil
}

// NoName is the error for a name that no launch template of the account has.
func NoName(name string) error {
	return base.Bad("InvalidLaunchTemplateName.NotFoundException", "The specified launch template, with template name %s, does not exist.", name)
}

// Number returns the number of a version that is named by it, by Latest or by Default. The default version is meant when none is named.
func Number(x fsm.LaunchTemplate, version string) (int64, error) {
	switch version {
	case "", Default:
		return x.Default, nil
	case Latest:
		return x.Latest, nil
	}
	n, err := strconv.ParseInt(version, 10, 64)
	if err != nil || n < 1 {
		return 0, base.Invalid("Value (%s) for parameter launchTemplateVersion is invalid. Specify a number, %s or %s.", version, Latest, Default)
	}
	return n, nil
}

// Version returns the version that is named as for Number.
func Version(v *fsm.View, x fsm.LaunchTemplate, version string) (fsm.LaunchTemplateVersion, error) {
	n, err := Number(x, version)
	if err != nil {
		return fsm.LaunchTemplateVersion{}, err
	}
	found, ok := fsm.VersionOf(v, x.ID, n)
	if !ok {
		return found, base.Bad("InvalidLaunchTemplateId.VersionNotFound", "Could not find the specified version %d for the launch template with ID %s.", n, x.ID)
	}
	return found, nil
}

// Joined is a launch as it is to be done.
type Joined struct {
	*sdk.RunInstancesInput                            // without a launch template, and with the id of an image
	Version                *fsm.LaunchTemplateVersion // that it uses; nil when the request names no launch template
	Parameter              string                     // the parameter that the image's id comes from; "" without one
}

// alias begins an image id that names a parameter of Systems Manager, whose value is the image.
const alias = "resolve:ssm:"

// Parameter returns the parameter that an image id refers to, and whether it refers to one.
func Parameter(id *string) (string, bool) { return strings.CutPrefix(aws.ToString(id), alias) }

// Plain tells whether a launch says everything itself, so that Join would change nothing.
func Plain(in *sdk.RunInstancesInput) bool {
	return in.LaunchTemplate == nil && !strings.HasPrefix(aws.ToString(in.ImageId), alias)
}

// Join returns a launch with what its launch template says where the request says nothing, and with the image that a parameter stands for.
func Join(v *fsm.View, owner fsm.AccountID, in *sdk.RunInstancesInput) (Joined, error) {
	out := Joined{RunInstancesInput: in}
	if in.LaunchTemplate != nil {
		version, data, err := load(v, owner, in.LaunchTemplate)
		if err != nil {
			return out, err
		}
		out.Version = &version
		if out.RunInstancesInput, err = Launch(in, data); err != nil {
			return out, err
		}
	}
	image, parameter, err := Resolve(v, owner, out.ImageId)
	if err != nil || parameter == "" {
		return out, err
	}
	full := *out.RunInstancesInput
	full.ImageId = image
	out.RunInstancesInput, out.Parameter = &full, parameter
	return out, nil
}

// load returns a version of a launch template with its data.
func load(
	v *fsm.View, owner fsm.AccountID, spec *types.LaunchTemplateSpecification,
) (version fsm.LaunchTemplateVersion, data *types.RequestLaunchTemplateData, err error) {
	x, err := Find(v, owner, spec.LaunchTemplateId, spec.LaunchTemplateName)
	if err == nil {
		version, err = Version(v, x, aws.ToString(spec.Version))
	}
	if err == nil {
		data, err = Decode(version.Data)
	}
	return version, data, err
}

// Resolve returns the id of an image that may be named by a parameter, and that parameter.
func Resolve(v *fsm.View, owner fsm.AccountID, id *string) (image *string, parameter string, err error) {
	name, ok := Parameter(id)
	if !ok {
		return id, "", nil
	}
	found, ok := fsm.Resolve(v, owner, "ssm", name)
	if !ok {
		return id, name, base.Invalid("The Systems Manager parameter %s does not refer to an image: it must exist and have the type String.", name)
	}
	return &found, name, nil
}

// Launch returns a launch with what a template says where the request says nothing. Of devices and tags, each is taken by itself: a device
// by its name, a tag by the type of resource and its key.
func Launch(in *sdk.RunInstancesInput, data *types.RequestLaunchTemplateData) (*sdk.RunInstancesInput, error) {
	switch {
	case data.InstanceRequirements != nil && in.InstanceType == "":
		return nil, base.Bad(base.CodeUnsupported, "The launch template has InstanceRequirements, "+
			"which RunInstances cannot use: specify an InstanceType in the template.")
	case len(data.ElasticGpuSpecifications) > 0: //lint:ignore SA1019 clients can still send them
		return nil, base.Bad(base.CodeUnsupported, "The launch template has ElasticGpuSpecifications, which are not supported. Omit them.")
	}
	from := &sdk.RunInstancesInput{}
	if err := Convert(data, from); err != nil {
		return nil, err
	}
	for i, m := range from.BlockDeviceMappings {
		// Only the empty string omits a device. Widely copied templates have no_device = 0 beside a volume.
		if m.Ebs != nil && aws.ToString(m.NoDevice) != "" {
			from.BlockDeviceMappings[i].NoDevice = nil
		}
	}
	full := *in
	full.LaunchTemplate = nil
	if len(in.SecurityGroupIds)+len(in.SecurityGroups) > 0 {
		from.SecurityGroupIds, from.SecurityGroups = nil, nil
	}
	full.BlockDeviceMappings = devices(in.BlockDeviceMappings, from.BlockDeviceMappings)
	if full.InstanceMarketOptions = cmp.Or(in.InstanceMarketOptions, from.InstanceMarketOptions); !IsSpot(&full) {
		from.TagSpecifications = WithoutTags(from.TagSpecifications, types.ResourceTypeSpotInstancesRequest)
	}
	full.TagSpecifications = tags(in.TagSpecifications, from.TagSpecifications)
	fill(&full, from)
	return &full, nil
}

// Place makes a launch go to a subnet, or else to a zone, whatever its template says. full is the joined launch.
func Place(in, full *sdk.RunInstancesInput, subnet, zone string) {
	placement := *cmp.Or(full.Placement, &types.Placement{})
	placement.AvailabilityZone, placement.AvailabilityZoneId = nil, nil
	in.Placement = &placement
	switch {
	case subnet == "":
		placement.AvailabilityZone = &zone
	case len(full.NetworkInterfaces) > 0: // the subnet is part of their description then
		in.NetworkInterfaces = slices.Clone(full.NetworkInterfaces)
		for i := range in.NetworkInterfaces {
			in.NetworkInterfaces[i].SubnetId = &subnet
		}
	default:
		in.SubnetId = &subnet
	}
}

func devices(own, more []types.BlockDeviceMapping) []types.BlockDeviceMapping {
	return union(own, more, func(m types.BlockDeviceMapping) string { return aws.ToString(m.DeviceName) })
}

func tags(own, more []types.TagSpecification) (out []types.TagSpecification) {
	kind := func(s types.TagSpecification) string { return string(s.ResourceType) }
	for _, s := range union(own, more, kind) {
		for _, m := range more {
			if m.ResourceType == s.ResourceType {
				s.Tags = union(s.Tags, m.Tags, func(t types.Tag) string { return aws.ToString(t.Key) })
			}
		}
		out = append(out, s)
	}
	return out
}

// WithoutTags returns the tag specifications for all other types of resource.
func WithoutTags(specs []types.TagSpecification, kind types.ResourceType) []types.TagSpecification {
	return slices.DeleteFunc(slices.Clone(specs), func(s types.TagSpecification) bool { return s.ResourceType == kind })
}

// union returns own, and those of more whose key none of own has. Members of own that share a key stay, for the operation to refuse.
func union[T any](own, more []T, key func(T) string) []T {
	has := map[string]bool{}
	for _, x := range own {
		has[key(x)] = true
	}
	out := append([]T(nil), own...)
	for _, x := range more {
		if !has[key(x)] {
			out = append(out, x)
		}
	}
	return out
}

// DefaultType is what an instance is when its request does not say, as in EC2; of another architecture the like.
func DefaultType(arch string) string {
	if arch == "arm64" {
		return "t4g.small"
	}
	return "t3.micro"
}
