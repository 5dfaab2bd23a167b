package iam

import (
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsiam "github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// ListVirtualMFADevices lists the account's virtual devices in order of path and name. The items have no seeds and, as in AWS, no
// tags.
func (s *Service) ListVirtualMFADevices(ctx context.Context, c *principal.Caller, in *awsiam.ListVirtualMFADevicesInput) (*awsiam.ListVirtualMFADevicesOutput, error) {
	p, err := newPage(in.Marker, in.MaxItems)
	if err != nil {
		return nil, err
	}
	if in.AssignmentStatus != "" && !slices.Contains(in.AssignmentStatus.Values(), in.AssignmentStatus) {
		return nil, param.Broken("assignmentStatus", "Member must satisfy enum value set")
	}
	out := &awsiam.ListVirtualMFADevicesOutput{VirtualMFADevices: []types.VirtualMFADevice{}}
	err = s.read(ctx, func(v *fsm.View) error {
		last := ""
		fsm.MFADevicesFrom(v, fsm.AccountID(c.Account), p.After, func(d fsm.MFADevice) bool {
			key := strings.ToLower(d.Path + d.Name)
			assigned := d.User != ""
			if key == p.After || assigned && in.AssignmentStatus == types.AssignmentStatusTypeUnassigned ||
				!assigned && in.AssignmentStatus == types.AssignmentStatusTypeAssigned {
				return true
			}
			if len(out.VirtualMFADevices) == p.Max {
				out.IsTruncated, out.Marker = true, operation.Token(last)
				return false
			}
			last = key
			out.VirtualMFADevices = append(out.VirtualMFADevices, virtualDevice(v, d))
			return true
		})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

func virtualDevice(v *fsm.View, d fsm.MFADevice) types.VirtualMFADevice {
	out := types.VirtualMFADevice{SerialNumber: aws.String(d.Serial())}
	if user, ok := fsm.UserByID(v, d.Account, d.User); ok {
		out.User, out.EnableDate = userOut(user, false), date(d.Enabled)
	}
	return out
}

func deviceTags(c *principal.Caller, value *string) finder {
	return func(v *fsm.View) (tagged, error) {
		serial, err := validSerial(value)
		if err != nil {
			return tagged{}, err
		}
		d, err := deviceIn(v, c, serial)
		return tagged{d.Serial(), d.Tags, func(tags []fsm.Tag) fsm.Command {
			d.Tags = tags
			return &fsm.UpdateMFADevice{Device: d}
		}, "TagsPerMFADevice", inCase}, err
	}
}

// TagMFADevice adds tags to a virtual MFA device.
func (s *Service) TagMFADevice(ctx context.Context, c *principal.Caller, in *awsiam.TagMFADeviceInput) (*awsiam.TagMFADeviceOutput, error) {
	return done[awsiam.TagMFADeviceOutput](s.tag(ctx, c, deviceTags(c, in.SerialNumber), in.Tags))
}

// UntagMFADevice removes tags from a virtual MFA device.
func (s *Service) UntagMFADevice(ctx context.Context, c *principal.Caller, in *awsiam.UntagMFADeviceInput) (*awsiam.UntagMFADeviceOutput, error) {
	return done[awsiam.UntagMFADeviceOutput](s.untag(ctx, c, deviceTags(c, in.SerialNumber), in.TagKeys))
}

// ListMFADeviceTags lists the tags of a virtual MFA device.
func (s *Service) ListMFADeviceTags(ctx context.Context, c *principal.Caller, in *awsiam.ListMFADeviceTagsInput) (*awsiam.ListMFADeviceTagsOutput, error) {
	found, next, err := s.tags(ctx, deviceTags(c, in.SerialNumber), in.Marker, in.MaxItems)
	if err != nil {
		return nil, err
	}
	return &awsiam.ListMFADeviceTagsOutput{Tags: found, IsTruncated: next != nil, Marker: next}, nil
}
