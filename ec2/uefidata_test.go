package ec2

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"reflect"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/base"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/internal/uefivars"
)

// flashOf returns the flash memory of a firmware that has stored variables.
func flashOf(t testing.TB, vars ...uefivars.Variable) string {
	t.Helper()
	form := make([]byte, 1024)
	copy(form[40:], "_FVH\x00\x00\x00\x00\x48")
	copy(form[0x48:], "\x78\x2c\xf3\xaa\x7b\x94\x9a\x43\xa1\x80\x2e\x14\x4e\xc3\x77\x92")
	binary.LittleEndian.PutUint32(form[0x58:], 512)
	flash, err := uefivars.ToFlash(form, vars)
	if err != nil {
		t.Fatal(err)
	}
	return string(flash)
}

func TestTheVariablesOfAnInstanceAreTheFirstOfAnImagesInstances(t *testing.T) {
	r := newRig(t)
	source := r.run(r.Image(), "t3.nano", 1)[0]
	want := []uefivars.Variable{{Name: "Mark", Attributes: 7, Data: []byte("x")}}
	r.variables = flashOf(t, want...)
	got, err := r.Client.GetInstanceUefiData(t.Context(), &sdk.GetInstanceUefiDataInput{InstanceId: &source})
	if err != nil {
		t.Fatal(err)
	}
	ami, err := r.registerWith(func(in *sdk.RegisterImageInput) { in.UefiData = got.UefiData })
	if err != nil {
		t.Fatal(err)
	}
	copied, err := r.Client.CopyImage(t.Context(), &sdk.CopyImageInput{Name: str("copy"), SourceImageId: &ami, SourceRegion: str(ec2test.Region)})
	if err != nil {
		t.Fatal(err)
	}
	told, err := r.Client.DescribeImageAttribute(t.Context(), &sdk.DescribeImageAttributeInput{ImageId: copied.ImageId, Attribute: types.ImageAttributeNameUefiData})
	if err != nil || aws.ToString(told.UefiData.Value) != *got.UefiData {
		t.Errorf("the copy: %+v, %v", told, err)
	}

	ec2test.WantCode(t, r.tryRun(ami, "t3.nano", 1), "Unsupported")
	r.Nodes[2].SecureBoot = []string{base.ArchX86}
	id := r.run(ami, "t3.nano", 1)[0]
	if _, err := r.Client.DeregisterImage(t.Context(), &sdk.DeregisterImageInput{ImageId: &ami}); err != nil {
		t.Fatal(err)
	}
	r.View(func(v *fsm.View) {
		kept, _ := fsm.VariablesOf.Get(v, fsm.InstanceID(id))
		if vars, err := uefivars.Decode(kept.First, nil); err != nil || !reflect.DeepEqual(vars, want) {
			t.Errorf("its first variables: %+v, %v", vars, err)
		}
	})
	if no := r.placementError(id)[r.Nodes[0].ID]; !strings.Contains(no, "Secure Boot") || r.recordOf(id).Node != r.Nodes[2].ID {
		t.Errorf("it is on %s, and of another node it is said: %q", r.recordOf(id).Node, no)
	}

	for _, r.variables = range []string{"", "damaged"} {
		_, err = r.Client.GetInstanceUefiData(t.Context(), &sdk.GetInstanceUefiDataInput{InstanceId: &source})
		ec2test.WantCode(t, err, "UnsupportedOperation")
	}
}

func TestBadUefiDataIsRefused(t *testing.T) {
	r := newRig(t)
	r.Image()
	good, err := uefivars.Encode(nil)
	if err != nil {
		t.Fatal(err)
	}
	text := base64.StdEncoding.EncodeToString
	for _, data := range []string{"not base64!", text([]byte("another format")), text(good[:len(good)-1]), text(bytes.Repeat(good, 2000))} {
		_, err := r.registerWith(func(in *sdk.RegisterImageInput) { in.UefiData = &data })
		ec2test.WantCode(t, err, "InvalidParameterValue")
	}
	_, err = r.registerWith(func(in *sdk.RegisterImageInput) {
		in.UefiData, in.BootMode = str(text(good)), types.BootModeValuesLegacyBios
	})
	ec2test.WantCode(t, err, "InvalidParameterCombination")
}
