package ec2

import (
	"context"
	"encoding/base64"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// tpmSupport returns what EC2 tells of an image or an instance with or without a TPM.
func tpmSupport(has bool) string {
	if has {
		return string(types.TpmSupportValuesV20)
	}
	return ""
}

func (t instanceType) nitroTPM() types.NitroTpmSupport {
	if t.TPM {
		return types.NitroTpmSupportSupported
	}
	return types.NitroTpmSupportUnsupported
}

func (t instanceType) tpmVersions() []string {
	if t.TPM {
		return []string{"2.0"}
	}
	return nil
}

func (t instanceType) tpmInfo() *types.NitroTpmInfo {
	if t.TPM {
		return &types.NitroTpmInfo{SupportedVersions: t.tpmVersions()}
	}
	return nil
}

// GetInstanceTpmEkPub answers the public part of an endorsement key of an instance's TPM, in base64.
func (s *Service) GetInstanceTpmEkPub(ctx context.Context, c *principal.Caller, in *sdk.GetInstanceTpmEkPubInput) (*sdk.GetInstanceTpmEkPubOutput, error) {
	if !slices.Contains(in.KeyType.Values(), in.KeyType) {
		return nil, base.Invalid("Invalid value '%s' for KeyType. It must be rsa-2048 or ecc-sec-p384.", in.KeyType)
	}
	if !slices.Contains(in.KeyFormat.Values(), in.KeyFormat) {
		return nil, base.Invalid("Invalid value '%s' for KeyFormat. It must be der or tpmt.", in.KeyFormat)
	}
	i, err := s.watched(ctx, c, in.InstanceId, in.DryRun)
	if err != nil {
		return nil, err
	}
	var tpm fsm.TPM
	if err := s.Steps.Read(ctx, func(v *fsm.View) error { tpm, _ = fsm.TPMs.Get(v, i.ID); return nil }); err != nil {
		return nil, err
	}
	at := slices.IndexFunc(tpm.Keys, func(k fsm.EndorsementKey) bool { return k.Type == string(in.KeyType) })
	if at < 0 {
		why := "has no TPM: its image was registered without TpmSupport"
		if i.TPM {
			why = "is " + i.State + ": its keys are available from its first start until it is terminated"
		}
		return nil, base.Bad("InstanceTpmEkPubNotFound", "The public Trusted Platform Module (TPM) Endorsement Key (EK) cannot be found. The instance '%s' %s.", i.ID, why)
	}
	key := tpm.Keys[at].DER
	if in.KeyFormat == types.EkPubKeyFormatTpmt {
		key = tpm.Keys[at].TPMT
	}
	return &sdk.GetInstanceTpmEkPubOutput{
		InstanceId: in.InstanceId, KeyType: in.KeyType, KeyFormat: in.KeyFormat, KeyValue: aws.String(base64.StdEncoding.EncodeToString(key)),
	}, nil
}
