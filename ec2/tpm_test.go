package ec2

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

// registerWith registers an image of the snapshot of the rig's image, which boots by UEFI unless change says otherwise.
func (r *rig) registerWith(change func(*sdk.RegisterImageInput)) (string, error) {
	in := &sdk.RegisterImageInput{
		Name: str("trusted"), BootMode: types.BootModeValuesUefi, RootDeviceName: str("/dev/sda1"),
		BlockDeviceMappings: []types.BlockDeviceMapping{{DeviceName: str("/dev/sda1"), Ebs: &types.EbsBlockDevice{SnapshotId: str("snap-0123456789abcdef0")}}},
	}
	change(in)
	out, err := r.Client.RegisterImage(r.T.Context(), in)
	if err != nil {
		return "", err
	}
	return *out.ImageId, nil
}

// tryRun launches instances and returns the refusal.
func (r *rig) tryRun(ami, typ string, n int32) error {
	_, err := r.Client.RunInstances(r.T.Context(), &sdk.RunInstancesInput{ImageId: &ami, InstanceType: types.InstanceType(typ), MinCount: &n, MaxCount: &n})
	return err
}

// placementError returns what Why says of each node.
func (r *rig) placementError(id string) map[fsm.NodeID]string {
	r.T.Helper()
	fits, err := r.service.Why(r.T.Context(), fsm.InstanceID(id))
	if err != nil {
		r.T.Fatal(err)
	}
	out := map[fsm.NodeID]string{}
	for _, f := range fits.Nodes {
		out[f.Node] = f.No
	}
	return out
}

func (r *rig) recordOf(id string) (i fsm.Instance) {
	r.View(func(v *fsm.View) { i, _ = fsm.Instances.Get(v, fsm.InstanceID(id)) })
	return i
}

// giveTPM records a TPM as a node does.
func (r *rig) giveTPM(id string) {
	var cmd fsm.Command
	r.View(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		fsm.TPMs.Save(d, fsm.InstanceID(id), fsm.TPM{Keys: []fsm.EndorsementKey{{Type: "rsa-2048", TPMT: []byte("tpm"), DER: []byte("der")}}})
		cmd = d.Command()
	})
	r.Must(cmd)
}

func TestATPMNeedsUEFI(t *testing.T) {
	r := newRig(t)
	r.Image()
	for _, mode := range []types.BootModeValues{"", types.BootModeValuesLegacyBios, types.BootModeValuesUefiPreferred} {
		_, err := r.registerWith(func(in *sdk.RegisterImageInput) { in.TpmSupport, in.BootMode = types.TpmSupportValuesV20, mode })
		ec2test.WantCode(t, err, "InvalidParameterCombination")
	}
	_, err := r.registerWith(func(in *sdk.RegisterImageInput) { in.TpmSupport = "v1.2" })
	ec2test.WantCode(t, err, "InvalidParameterValue")
}

func TestInstancesWithATPMGoToNodesWithSwtpm(t *testing.T) {
	r := newRig(t)
	plain := r.run(r.Image(), "t3.nano", 1)[0]
	ami, err := r.registerWith(func(in *sdk.RegisterImageInput) { in.TpmSupport = types.TpmSupportValuesV20 })
	if err != nil {
		t.Fatal(err)
	}
	supporting := func() int {
		out, err := r.Client.DescribeInstanceTypes(t.Context(), &sdk.DescribeInstanceTypesInput{
			InstanceTypes: []types.InstanceType{"t3.nano"}, Filters: []types.Filter{{Name: str("nitro-tpm-info.supported-versions"), Values: []string{"2.0"}}},
		})
		if err != nil {
			t.Fatal(err)
		}
		return len(out.InstanceTypes)
	}
	ec2test.WantCode(t, r.tryRun(ami, "t3.nano", 1), "Unsupported")
	before := supporting()
	r.Nodes[1].TPM = true
	if before != 0 || supporting() != 1 {
		t.Errorf("%d types have a TPM without swtpm, and %d with it", before, supporting())
	}
	ids := r.run(ami, "t3.nano", 2)
	for node, no := range r.placementError(ids[0]) {
		if strings.Contains(no, "swtpm") == (node == r.Nodes[1].ID) || r.recordOf(ids[1]).Node != r.Nodes[1].ID {
			t.Errorf("%s: %q; an instance is on %s", node, no, r.recordOf(ids[1]).Node)
		}
	}
	found, err := r.Client.DescribeInstances(t.Context(), &sdk.DescribeInstancesInput{Filters: []types.Filter{{Name: str("tpm-support"), Values: []string{"v2.0"}}}})
	if err != nil || len(found.Reservations) != 1 || aws.ToString(found.Reservations[0].Instances[0].TpmSupport) != "v2.0" {
		t.Errorf("%+v, %v", found, err)
	}

	key := func(id string, format types.EkPubKeyFormat) (string, error) {
		out, err := r.Client.GetInstanceTpmEkPub(t.Context(), &sdk.GetInstanceTpmEkPubInput{InstanceId: &id, KeyType: types.EkPubKeyTypeRsa2048, KeyFormat: format})
		if err != nil {
			return "", err
		}
		return *out.KeyValue, nil
	}
	for _, id := range []string{plain, ids[0]} {
		_, err = key(id, types.EkPubKeyFormatDer)
		ec2test.WantCode(t, err, "InstanceTpmEkPubNotFound")
	}
	r.giveTPM(ids[0])
	for format, want := range map[types.EkPubKeyFormat]string{types.EkPubKeyFormatDer: "ZGVy", types.EkPubKeyFormatTpmt: "dHBt"} {
		if got, err := key(ids[0], format); err != nil || got != want {
			t.Errorf("%s: %s, %v", format, got, err)
		}
	}
	_, err = key(ids[0], "pem")
	ec2test.WantCode(t, err, "InvalidParameterValue")

	copied, err := r.Client.CopyImage(t.Context(), &sdk.CopyImageInput{Name: str("copy"), SourceImageId: &ami, SourceRegion: str(ec2test.Region)})
	if err != nil {
		t.Fatal(err)
	}
	told, err := r.Client.DescribeImageAttribute(t.Context(), &sdk.DescribeImageAttributeInput{ImageId: copied.ImageId, Attribute: types.ImageAttributeNameTpmSupport})
	if err != nil || aws.ToString(told.TpmSupport.Value) != "v2.0" {
		t.Errorf("the copy: %+v, %v", told, err)
	}
}
