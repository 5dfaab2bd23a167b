package autoscaling

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/instancetype"
	"hive/ec2/launchtemplate"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

const maxUserData = 16 << 10 // bytes, decoded

// CreateLaunchConfiguration creates a launch configuration. A whole launch is tried when a group names it, because
// only then is the subnet known.
func (s *Service) CreateLaunchConfiguration(
	ctx context.Context, c *principal.Caller, in *sdk.CreateLaunchConfigurationInput,
) (*sdk.CreateLaunchConfigurationOutput, error) {
	if err := s.checkConfiguration(in); err != nil {
		return nil, err
	}
	id, err := s.newID()
	if err != nil {
		return nil, err
	}
	x := scalingfsm.LaunchConfiguration{
		ID: "lc-" + id, Account: account(c), Name: *in.LaunchConfigurationName, Created: s.cfg.Clock().UnixMilli(),
	}
	full := *in
	full.InstanceMonitoring = cmp.Or(in.InstanceMonitoring, &types.InstanceMonitoring{Enabled: aws.Bool(true)})
	if x.Definition, err = launchtemplate.Encode(&full); err != nil {
		return nil, err
	}
	if len(x.Definition) > maxDefinition {
		return nil, invalid("The launch configuration is longer than %d bytes.", maxDefinition)
	}
	return &sdk.CreateLaunchConfigurationOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		v, key := d.View(), scalingfsm.LaunchConfigurationKey(x.Account, x.Name)
		if scalingfsm.LaunchConfigurations.Has(v, key) {
			return bad("AlreadyExists", "Launch Configuration by this name already exists - "+
				"A launch configuration already exists with the name %s", x.Name)
		}
		scalingfsm.LaunchConfigurations.Save(d, key, x)
		return checkReferences(v, x.Account, in)
	})
}

// checkConfiguration checks the form of a launch configuration.
func (s *Service) checkConfiguration(in *sdk.CreateLaunchConfigurationInput) error {
	err := constants.Supports(&s.steps.Service.Parameters, in, "LaunchConfigurationName", "AssociatePublicIpAddress",
		"BlockDeviceMappings", "EbsOptimized", "IamInstanceProfile", "ImageId", "InstanceMonitoring", "InstanceType",
		"KeyName", "MetadataOptions", "SecurityGroups", "SpotPrice", "UserData")
	if err != nil {
		return err
	}
	if in.ImageId == nil || in.InstanceType == nil {
		return invalid("The request must contain both the ImageId and InstanceType parameters.")
	}
	if _, ok := instancetype.Named(*in.InstanceType); !ok {
		return invalid("The instance type %s is not valid. "+
			"Choose one from aws ec2 describe-instance-type-offerings.", *in.InstanceType)
	}
	if raw, err := base64.StdEncoding.DecodeString(aws.ToString(in.UserData)); err != nil || len(raw) > maxUserData {
		return invalid("User data must be at most %d bytes, encoded in Base64.", maxUserData)
	}
	return checkPrice(in.SpotPrice)
}

func checkPrice(price *string) error {
	if !launchtemplate.ValidPrice(price) {
		return invalid("The Spot price %s is not valid. Specify a decimal number.", *price)
	}
	return nil
}

// checkReferences refuses a launch configuration that names a resource which the account does not have.
func checkReferences(v *fsm.View, owner fsm.AccountID, in *sdk.CreateLaunchConfigurationInput) error {
	if image, ok := fsm.Images.Get(v, fsm.ImageID(*in.ImageId)); !ok || !image.LaunchableBy(owner) {
		return invalid("AMI %s is invalid: The image id '[%s]' does not exist", *in.ImageId, *in.ImageId)
	}
	if name := aws.ToString(in.KeyName); name != "" {
		if _, ok := fsm.KeyPairNamed(v, owner, name); !ok {
			return invalid("The key pair '%s' does not exist", name)
		}
	}
	for _, id := range in.SecurityGroups {
		if strings.HasPrefix(id, "sg-") && !fsm.ResourceExists(v, owner, id) {
			return invalid("The security group '%s' does not exist", id)
		}
	}
	if profile := aws.ToString(in.IamInstanceProfile); profile != "" {
		_, byARN := fsm.InstanceProfileByARN(v, owner, profile)
		if _, byName := fsm.InstanceProfileByName(v, owner, profile); !byARN && !byName {
			return invalid("Invalid IamInstanceProfile: %s", profile)
		}
	}
	return nil
}

// DescribeLaunchConfigurations describes the account's launch configurations, in order of name.
func (s *Service) DescribeLaunchConfigurations(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeLaunchConfigurationsInput,
) (*sdk.DescribeLaunchConfigurationsOutput, error) {
	rows, next, err := operation.List(ctx, s.steps, in, operation.Listing[scalingfsm.LaunchConfiguration]{
		Limits: pages, Key: func(x scalingfsm.LaunchConfiguration) string { return x.Name },
		Rows: func(v *fsm.View) (rows []scalingfsm.LaunchConfiguration, err error) {
			for _, x := range scalingfsm.LaunchConfigurations.By(v, fsm.ByAccount, c.Account) {
				if among(in.LaunchConfigurationNames, x.Name) {
					rows = append(rows, x)
				}
			}
			return rows, nil
		},
	})
	if err != nil {
		return nil, err
	}
	all := make([]types.LaunchConfiguration, len(rows))
	for i, x := range rows {
		all[i] = types.LaunchConfiguration{
			LaunchConfigurationARN: aws.String(x.ARN(s.cfg.Region)), CreatedTime: operation.Time(x.Created),
			KeyName: new(""), KernelId: new(""), RamdiskId: new(""), UserData: new(""), EbsOptimized: new(false),
			SecurityGroups: []string{}, ClassicLinkVPCSecurityGroups: []string{},
			BlockDeviceMappings: []types.BlockDeviceMapping{},
		}
		if err := json.Unmarshal(x.Definition, &all[i]); err != nil {
			return nil, fmt.Errorf("launch configuration %s: %w", x.Name, err)
		}
	}
	return &sdk.DescribeLaunchConfigurationsOutput{LaunchConfigurations: all, NextToken: next}, nil
}

// DeleteLaunchConfiguration deletes a launch configuration that no group uses.
func (s *Service) DeleteLaunchConfiguration(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteLaunchConfigurationInput,
) (*sdk.DeleteLaunchConfigurationOutput, error) {
	name := *in.LaunchConfigurationName
	return &sdk.DeleteLaunchConfigurationOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		if _, err := configurationNamed(d.View(), account(c), name); err != nil {
			return err
		}
		for _, g := range scalingfsm.ScalingGroups.ReadBy(d, fsm.ByAccount, c.Account) {
			def, err := decode(&g)
			if err != nil {
				return err
			}
			if aws.ToString(def.LaunchConfigurationName) == name {
				return bad("ResourceInUse",
					"Cannot delete launch configuration %s because it is attached to AutoScalingGroup %s", name, g.Name)
			}
		}
		scalingfsm.LaunchConfigurations.Remove(d, scalingfsm.LaunchConfigurationKey(account(c), name))
		return nil
	})
}

func configurationNamed(v *fsm.View, owner fsm.AccountID, name string) (scalingfsm.LaunchConfiguration, error) {
	x, ok := scalingfsm.LaunchConfigurations.Get(v, scalingfsm.LaunchConfigurationKey(owner, name))
	if !ok {
		return x, invalid("Launch configuration name not found - Launch configuration %s not found", name)
	}
	return x, nil
}

// holdConfiguration makes a decision conflict with the deletion of the launch configuration that it attaches.
func holdConfiguration(d *fsm.Draft, owner fsm.AccountID, name *string) error {
	if aws.ToString(name) == "" {
		return nil
	}
	scalingfsm.LaunchConfigurations.Read(d, scalingfsm.LaunchConfigurationKey(owner, *name))
	_, err := configurationNamed(d.View(), owner, *name)
	return err
}

// configurationOf returns the launch configuration of an instance. It reports false if there was none, or if it has
// been deleted, even if a newer one has its name.
func configurationOf(v *fsm.View, m *scalingfsm.ScalingMember) (scalingfsm.LaunchConfiguration, bool) {
	x, ok := scalingfsm.LaunchConfigurations.Get(v, scalingfsm.LaunchConfigurationKey(m.Account, m.Configuration))
	return x, ok && x.Created <= m.Launched
}
