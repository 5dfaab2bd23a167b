package ec2

import (
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// Limits of the time at which an image becomes deprecated. Source: EnableImageDeprecation, Amazon EC2 API Reference.
const (
	maxDeprecation       = 10 // years from now
	maxPublicDeprecation = 2  // years from the creation of a public image
)

// Protection of an image against DeregisterImage, as descriptions name it.
const (
	protectionOff      = "disabled"
	protectionOn       = "enabled-without-cooldown"
	protectionCooldown = "enabled-with-cooldown"
	cooldown           = 24 * time.Hour
)

// protection returns how an image is protected against DeregisterImage now.
func protection(x fsm.Image, now time.Time) string {
	switch {
	case x.Protection != "":
		return x.Protection
	case x.ProtectedUntil > now.UnixMilli():
		return "disabled-with-cooldown-until-" + base.Time(x.ProtectedUntil).Format("2006-01-02T15:04:05.000Z")
	}
	return protectionOff
}

// addUse adds to a row what depends on the time and the region.
func (s *Service) addUse(r *imageRow) {
	if r.protection = protection(r.Image, s.Clock()); r.CopyOf != "" {
		r.copied = s.Region
	}
}

// leftOut tells whether a listing leaves out an image that it does not name: a disabled one, and a deprecated one of another account.
func (s *Service) leftOut(c *principal.Caller, x fsm.Image, in *sdk.DescribeImagesInput) bool {
	deprecated := x.Deprecated != 0 && x.Deprecated <= s.Now() && x.Account != base.Account(c)
	return x.Disabled && !aws.ToBool(in.IncludeDisabled) || deprecated && !aws.ToBool(in.IncludeDeprecated)
}

// errProtected refuses to deregister a protected image. The images of a suspended account can be deregistered: only the operator, who
// deletes the account, acts for it.
func (s *Service) errProtected(v *fsm.View, x fsm.Image) error {
	state := protection(x, s.cfg.ExpiryClock())
	if owner, _ := fsm.AccountOf(v, x.Account); state == protectionOff || owner.Suspended {
		return nil
	}
	return base.Bad("OperationNotPermitted", "The image '%s' may not be deregistered. Its deregistration protection is %s.", x.ID, state)
}

// changeImage changes the record of one of the caller's images.
func (s *Service) changeImage(ctx context.Context, c *principal.Caller, id *string, dry *bool, change func(*fsm.Image) error) error {
	name, err := base.RequiredID("ami", "imageId", id)
	if err != nil {
		return err
	}
	err = s.Decide(ctx, dry, func(d *fsm.Draft) error {
		x, err := base.OwnImage(d.View(), base.Account(c), fsm.ImageID(name))
		if err == nil {
			err = change(&x)
		}
		if err == nil {
			fsm.Images.Save(d, x.ID, x)
		}
		return err
	})
	if err == nil {
		s.Changed(ctx, c, "image modified", "image", name)
	}
	return err
}

// EnableImageDeprecation sets the time from which on listings of other accounts leave an image out. It can be launched as before.
func (s *Service) EnableImageDeprecation(ctx context.Context, c *principal.Caller, in *sdk.EnableImageDeprecationInput) (*sdk.EnableImageDeprecationOutput, error) {
	if in.DeprecateAt == nil {
		return nil, base.Missing("DeprecateAt")
	}
	at, now := in.DeprecateAt.UTC().Round(time.Minute), s.Clock()
	return &sdk.EnableImageDeprecationOutput{Return: aws.Bool(true)}, s.changeImage(ctx, c, in.ImageId, in.DryRun, func(x *fsm.Image) error {
		switch {
		case at.Before(now.Truncate(time.Minute)):
			return base.Invalid("The deprecation time %s is in the past.", at.Format(time.RFC3339))
		case at.After(now.AddDate(maxDeprecation, 0, 0)):
			return base.Invalid("The deprecation time %s is more than %d years from now.", at.Format(time.RFC3339), maxDeprecation)
		case x.Public && at.After(base.Time(x.Created).AddDate(maxPublicDeprecation, 0, 0)):
			return base.Invalid("The deprecation time %s is more than %d years after the creation of this public image.", at.Format(time.RFC3339), maxPublicDeprecation)
		}
		x.Deprecated = at.UnixMilli()
		return nil
	})
}

// DisableImageDeprecation takes the time back.
func (s *Service) DisableImageDeprecation(ctx context.Context, c *principal.Caller, in *sdk.DisableImageDeprecationInput) (*sdk.DisableImageDeprecationOutput, error) {
	return &sdk.DisableImageDeprecationOutput{Return: aws.Bool(true)}, s.changeImage(ctx, c, in.ImageId, in.DryRun, func(x *fsm.Image) error {
		x.Deprecated = 0
		return nil
	})
}

// EnableImageDeregistrationProtection protects an image against DeregisterImage, with a cooldown also for a day after the protection ends.
func (s *Service) EnableImageDeregistrationProtection(ctx context.Context, c *principal.Caller, in *sdk.EnableImageDeregistrationProtectionInput) (*sdk.EnableImageDeregistrationProtectionOutput, error) {
	return &sdk.EnableImageDeregistrationProtectionOutput{Return: aws.String("true")}, s.changeImage(ctx, c, in.ImageId, in.DryRun, func(x *fsm.Image) error {
		x.Protection, x.ProtectedUntil = protectionOn, 0
		if aws.ToBool(in.WithCooldown) {
			x.Protection = protectionCooldown
		}
		return nil
	})
}

// DisableImageDeregistrationProtection ends the protection of an image, or begins its cooldown.
func (s *Service) DisableImageDeregistrationProtection(ctx context.Context, c *principal.Caller, in *sdk.DisableImageDeregistrationProtectionInput) (*sdk.DisableImageDeregistrationProtectionOutput, error) {
	return &sdk.DisableImageDeregistrationProtectionOutput{Return: aws.String("true")}, s.changeImage(ctx, c, in.ImageId, in.DryRun, func(x *fsm.Image) error {
		if x.Protection == protectionCooldown {
			x.ProtectedUntil = s.Clock().Add(cooldown).UnixMilli()
		}
		x.Protection = ""
		return nil
	})
}

// DisableImage keeps everybody from launching an image, and takes back its launch permissions.
func (s *Service) DisableImage(ctx context.Context, c *principal.Caller, in *sdk.DisableImageInput) (*sdk.DisableImageOutput, error) {
	return &sdk.DisableImageOutput{Return: aws.Bool(true)}, s.changeImage(ctx, c, in.ImageId, in.DryRun, func(x *fsm.Image) error {
		x.Disabled, x.Public, x.Users = true, false, nil
		return nil
	})
}

// EnableImage lets the owner launch a disabled image again.
func (s *Service) EnableImage(ctx context.Context, c *principal.Caller, in *sdk.EnableImageInput) (*sdk.EnableImageOutput, error) {
	return &sdk.EnableImageOutput{Return: aws.Bool(true)}, s.changeImage(ctx, c, in.ImageId, in.DryRun, func(x *fsm.Image) error {
		x.Disabled = false
		return nil
	})
}
