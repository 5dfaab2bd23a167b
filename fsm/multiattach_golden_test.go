package fsm

import (
	"encoding/hex"
	"reflect"
	"testing"
)

func TestTheFieldsOfMultiAttachKeepTheirNumbers(t *testing.T) {
	yes := true
	for text, want := range map[string]any{
		"a31828f5182981a2070208f5182a03": &Volume{Multi: true, Others: []Attachment{{Generation: 2, Grows: true}}, Shares: 3},
		"a108f5":                         &VolumeModification{Multi: true},
		"a2030208f5":                     &ModifyVolume{Size: 2, Multi: &yes},
		"a1056169":                       &DetachVolume{Instance: "i"},
	} {
		got := reflect.New(reflect.TypeOf(want).Elem()).Interface()
		if err := decoder.Unmarshal(must(hex.DecodeString(text)), got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is %+v, %v; want %+v", text, got, err, want)
		}
	}
}
