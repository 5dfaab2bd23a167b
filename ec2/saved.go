package ec2

import (
	"context"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// SavedInstance has what no request can say about an instance in a backup.
type SavedInstance struct {
	fsm.Instance
	VolumeTags map[string][]fsm.Tag // by device
	Variables  *fsm.UEFIVariables
	// SealTPM returns the state of its TPM for a new instance ID. It is nil without one.
	SealTPM func(fsm.InstanceID) (*fsm.TPM, error)
}

// image stands in for the instance's image, which may no longer exist. The request has all block device mappings.
func (x *SavedInstance) image() fsm.Image {
	image := fsm.Image{ID: x.Image, Arch: x.Arch, BootMode: x.BootMode, RootDevice: x.RootDevice, TPM: x.TPM}
	if x.SecureBoot {
		image.Variables = []byte{}
	}
	return image
}

// RunSaved launches one instance with the hardware, firmware state and SSH key of an instance in a backup.
func (s *Service) RunSaved(
	ctx context.Context, c *principal.Caller, in *sdk.RunInstancesInput, saved SavedInstance,
) (fsm.InstanceID, error) {
	l, err := s.launchAsked(ctx, c, in)
	if err != nil {
		return "", err
	}
	l.saved = &saved
	l.amend = func(_ *fsm.View, cmd *fsm.LaunchInstances) (_ []string, err error) {
		i := &cmd.Instances[0]
		i.Hardware, i.CPU, i.KeyName, i.PublicKey = saved.Hardware, saved.CPU, saved.KeyName, saved.PublicKey
		required := i.Metadata.TokensRequired // by the account
		i.Metadata, i.StaysDown = saved.Metadata, saved.StaysDown
		i.Metadata.TokensRequired = i.Metadata.TokensRequired || required
		for _, x := range cmd.Volumes {
			if tags := saved.VolumeTags[x.Attachment.Device]; len(tags) > 0 {
				cmd.Tags = append(cmd.Tags, fsm.ResourceTags{Account: i.Account, Resource: string(x.ID), Tags: tags})
			}
		}
		cmd.Restored = &fsm.FirmwareState{Variables: saved.Variables}
		if saved.SealTPM != nil {
			cmd.Restored.TPM, err = saved.SealTPM(i.ID)
		}
		return instanceIDs(cmd), err
	}
	ids, err := s.run(ctx, l, nil)
	if err != nil {
		return "", err
	}
	return fsm.InstanceID(ids[0]), nil
}
