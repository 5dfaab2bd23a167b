package fsm

import (
	"encoding/hex"
	"strings"
	"testing"
)

func TestTheBytesOfPublishedImagesStay(t *testing.T) {
	const publisherBytes = "a4016161026162036163046164"
	publisher := Publisher{OwnerID: "a", OwnerAlias: "b", Reference: "c", Checksum: "d"}
	for want, x := range map[string]any{
		"15" + publisherBytes:    Image{Publisher: &publisher},
		"a1056173":               Publisher{Seed: "s"},
		"018163613d62":           CatalogRelease{Variables: []string{"a=b"}},
		"183ba204f5056173183ef4": Instance{Hardware: Hardware{HyperV: true, Seed: "s"}, Nested: new(false)},
		"181908":                 Volume{Requested: 8},
		"0908":                   ModifyVolume{Requested: 8},
		"056176":                 ImageAlias{Value: "v"},
		"13a601617502616e036172040805" + publisherBytes + "0681a2016170026176": ImportTask{Pull: &ImagePull{
			URL: "u", Name: "n", RootDevice: "r", RootSize: 8, Publisher: publisher,
			Parameters: []PublicParameter{{Name: "p", Value: "v"}},
		}},
	} {
		raw, err := encoder.Marshal(x)
		if got := hex.EncodeToString(raw); err != nil || !strings.HasSuffix(got, want) {
			t.Errorf("%s, %v; want the last field %s", got, err, want)
		}
	}
}
