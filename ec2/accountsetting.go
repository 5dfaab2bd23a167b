package ec2

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// setAccount changes the account's settings for instances and images.
func (s *Service) setAccount(ctx context.Context, c *principal.Caller, dry *bool, change func(*fsm.EC2Settings)) error {
	var after fsm.EC2Settings
	err := s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		d := fsm.NewDraft(v)
		before, _ := fsm.EC2SettingsOf.Read(d, base.Account(c))
		after = before
		if change(&after); after != before {
			fsm.EC2SettingsOf.Save(d, base.Account(c), after)
		}
		return d.Command(), operation.DryRun(dry)
	})
	if err == nil {
		s.Changed(ctx, c, "EC2 settings changed", "serial_console", after.SerialConsole, "block_public_images", after.BlockImages)
	}
	return err
}

func (s *Service) accountSettings(ctx context.Context, c *principal.Caller, dry *bool) (x fsm.EC2Settings, err error) {
	if err := operation.DryRun(dry); err != nil {
		return x, err
	}
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		x, _ = fsm.EC2SettingsOf.Get(v, base.Account(c))
		return nil
	})
	return x, err
}

// EnableSerialConsoleAccess records that the account's users may open the serial consoles of its instances.
func (s *Service) EnableSerialConsoleAccess(ctx context.Context, c *principal.Caller, in *sdk.EnableSerialConsoleAccessInput) (*sdk.EnableSerialConsoleAccessOutput, error) {
	err := s.setAccount(ctx, c, in.DryRun, func(x *fsm.EC2Settings) { x.SerialConsole = true })
	if err != nil {
		return nil, err
	}
	return &sdk.EnableSerialConsoleAccessOutput{SerialConsoleAccessEnabled: aws.Bool(true)}, nil
}

// DisableSerialConsoleAccess takes back what EnableSerialConsoleAccess records.
func (s *Service) DisableSerialConsoleAccess(
	ctx context.Context, c *principal.Caller, in *sdk.DisableSerialConsoleAccessInput,
) (*sdk.DisableSerialConsoleAccessOutput, error) {
	err := s.setAccount(ctx, c, in.DryRun, func(x *fsm.EC2Settings) { x.SerialConsole = false })
	if err != nil {
		return nil, err
	}
	return &sdk.DisableSerialConsoleAccessOutput{SerialConsoleAccessEnabled: aws.Bool(false)}, nil
}

// GetSerialConsoleAccessStatus tells whether the account's users may open the serial consoles of its instances.
func (s *Service) GetSerialConsoleAccessStatus(
	ctx context.Context, c *principal.Caller, in *sdk.GetSerialConsoleAccessStatusInput,
) (*sdk.GetSerialConsoleAccessStatusOutput, error) {
	x, err := s.accountSettings(ctx, c, in.DryRun)
	if err != nil {
		return nil, err
	}
	return &sdk.GetSerialConsoleAccessStatusOutput{SerialConsoleAccessEnabled: &x.SerialConsole, ManagedBy: types.ManagedByAccount}, nil
}

// EnableImageBlockPublicAccess keeps the account's images from being shared with everybody. Those that are public stay so.
func (s *Service) EnableImageBlockPublicAccess(
	ctx context.Context, c *principal.Caller, in *sdk.EnableImageBlockPublicAccessInput,
) (*sdk.EnableImageBlockPublicAccessOutput, error) {
	if in.ImageBlockPublicAccessState != types.ImageBlockPublicAccessEnabledStateBlockNewSharing {
		return nil, base.Invalid("Invalid value '%s' for %s.", in.ImageBlockPublicAccessState, "ImageBlockPublicAccessState")
	}
	err := s.setAccount(ctx, c, in.DryRun, func(x *fsm.EC2Settings) { x.BlockImages = true })
	if err != nil {
		return nil, err
	}
	return &sdk.EnableImageBlockPublicAccessOutput{ImageBlockPublicAccessState: in.ImageBlockPublicAccessState}, nil
}

// DisableImageBlockPublicAccess allows the account to share images with everybody.
func (s *Service) DisableImageBlockPublicAccess(
	ctx context.Context, c *principal.Caller, in *sdk.DisableImageBlockPublicAccessInput,
) (*sdk.DisableImageBlockPublicAccessOutput, error) {
	err := s.setAccount(ctx, c, in.DryRun, func(x *fsm.EC2Settings) { x.BlockImages = false })
	if err != nil {
		return nil, err
	}
	return &sdk.DisableImageBlockPublicAccessOutput{ImageBlockPublicAccessState: types.ImageBlockPublicAccessDisabledStateUnblocked}, nil
}

// GetImageBlockPublicAccessState tells whether the account can share images with everybody.
func (s *Service) GetImageBlockPublicAccessState(
	ctx context.Context, c *principal.Caller, in *sdk.GetImageBlockPublicAccessStateInput,
) (*sdk.GetImageBlockPublicAccessStateOutput, error) {
	x, err := s.accountSettings(ctx, c, in.DryRun)
	if err != nil {
		return nil, err
	}
	state := string(types.ImageBlockPublicAccessDisabledStateUnblocked)
	if x.BlockImages {
		state = string(types.ImageBlockPublicAccessEnabledStateBlockNewSharing)
	}
	return &sdk.GetImageBlockPublicAccessStateOutput{ImageBlockPublicAccessState: &state, ManagedBy: types.ManagedByAccount}, nil
}

// errPublicBlocked refuses to make an image public in an account that blocks it.
func errPublicBlocked(v *fsm.View, before, after fsm.Image) error {
	if settings, _ := fsm.EC2SettingsOf.Get(v, after.Account); settings.BlockImages && after.Public && !before.Public {
		return base.Bad("OperationNotPermitted", "Public sharing of images is blocked for this account.")
	}
	return nil
}
