package ec2

import (
	"context"
	"encoding/base64"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
	"hive/internal/uefivars"
)

// maxUEFIData is how long UefiData can be, in base64. Source: RegisterImage, Amazon EC2 API Reference.
const maxUEFIData = 64000

// variablesAsked returns UefiData as an image keeps it. That is without the dictionary, so that the instances' nodes need none.
func (s *Service) variablesAsked(image fsm.Image, text string) ([]byte, error) {
	if text == "" {
		return nil, nil
	}
	if !onlyUEFI(image) {
		return nil, base.Bad(base.CodeCombination, "The parameter UefiData requires the boot mode uefi.")
	}
	store, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err != nil {
		return nil, badUEFIData("It is not base64")
	}
	vars, err := uefivars.Decode(store, nil)
	if errors.Is(err, uefivars.ErrDictionary) && s.cfg.Dictionary != nil {
		dictionary, unread := s.cfg.Dictionary()
		if unread != nil {
			return nil, unread
		}
		vars, err = uefivars.Decode(store, dictionary)
	}
	if errors.Is(err, uefivars.ErrDictionary) {
		return nil, base.Bad(base.CodeUnsupported, "The UefiData is compressed with AWS's dictionary, which the node %s does not have. Its operator can install the package python3-virt-firmware, or put the dictionary at %s.",
			s.cfg.Node, uefivars.DictionaryFile)
	}
	if err != nil {
		return nil, badUEFIData("It is " + err.Error())
	}
	return uefivars.Encode(vars)
}

func badUEFIData(why string) error {
	return base.Invalid("Invalid value for UefiData. %s. Use GetInstanceUefiData or the uefivars tool to obtain valid data.", why)
}

// variablesOf returns the UEFI variables that an instance has now, in EC2's format. Only its node knows them.
func (s *Service) variablesOf(ctx context.Context, i fsm.Instance) ([]byte, error) {
	flash, err := s.cfg.Variables(ctx, i)
	if err != nil {
		return nil, errors.Join(unanswered(i.ID), err)
	}
	if len(flash) == 0 {
		return nil, base.Bad(base.CodeUnsupported, "The instance '%s' has no UEFI variables.", i.ID)
	}
	vars, err := uefivars.FromFlash(flash)
	if err != nil {
		return nil, base.Bad(base.CodeUnsupported, "The instance '%s' has no UEFI variables. Its firmware has %v.", i.ID, err)
	}
	return uefivars.Encode(vars)
}

// variablesForImage returns the variables for an image of an instance, so that the image's instances enforce the same keys.
// A system that was installed from an ISO needs them too, because many installers rely on a boot entry.
func (s *Service) variablesForImage(ctx context.Context, i fsm.Instance) ([]byte, error) {
	installed := i.Hardware.CDROM && bootOn(i.Arch, i.BootMode) == base.BootUEFI
	if !i.SecureBoot && !installed {
		return nil, nil
	}
	store, err := s.variablesOf(ctx, i)
	if err != nil {
		return nil, err
	}
	if _, err := uefivars.Decode(store, nil); err != nil || base64.StdEncoding.EncodedLen(len(store)) > maxUEFIData {
		return nil, base.Bad(base.CodeUnsupported, "The UEFI variables of the instance '%s' do not fit into an image: delete some in the guest.", i.ID)
	}
	return store, nil
}

// GetInstanceUefiData answers the UEFI variables of an instance, as RegisterImage takes them.
func (s *Service) GetInstanceUefiData(ctx context.Context, c *principal.Caller, in *sdk.GetInstanceUefiDataInput) (*sdk.GetInstanceUefiDataOutput, error) {
	i, err := s.watched(ctx, c, in.InstanceId, in.DryRun)
	if err != nil {
		return nil, err
	}
	store, err := s.variablesOf(ctx, i)
	if err != nil {
		return nil, err
	}
	return &sdk.GetInstanceUefiDataOutput{InstanceId: in.InstanceId, UefiData: aws.String(base64.StdEncoding.EncodeToString(store))}, nil
}
