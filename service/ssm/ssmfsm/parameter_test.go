package ssmfsm

import (
	"encoding/hex"
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

// TestTheBytesOfParametersStay holds what logs and snapshots have of them. New fields must leave these bytes as they are.
func TestTheBytesOfParametersStay(t *testing.T) {
	for want, x := range map[string]any{
		"a50167706172616d2d31026c313131313131313131313131036161040205" + "81a20161780261" + "79": Parameter{
			ID: "param-1", Account: "111111111111", Name: "a", Version: 2, Tags: []fsm.Tag{{Key: "x", Value: "y"}},
		},
		"a80167706172616d2d31020103665374726" + "96e670461760868" + "5374616e6461726409647465" + "78740a010b6162": ParameterVersion{
			Parameter: "param-1", Number: 1, Type: "String", Value: "v", Tier: "Standard", DataType: "text", Modified: 1, ModifiedBy: "b",
		},
		"a4016161026561" + "6d692d3103010401": fsm.ImageAlias{Name: "a", Image: "ami-1", Version: 1, Modified: 1},
	} {
		raw, err := fsmtest.Marshal(x)
		if got := hex.EncodeToString(raw); err != nil || got != want {
			t.Errorf("%s, %v; want %s", got, err, want)
		}
	}
}

func TestAnImageIsFoundBehindAParameter(t *testing.T) {
	m := fsmtest.WithAccount(t)
	const account, other = fsm.AccountID("111111111111"), fsm.AccountID("222222222222")
	m.Decide(t, func(d *fsm.Draft) {
		fsm.ImageAliases.Save(d, "/aws/service/x/latest", fsm.ImageAlias{Name: "/aws/service/x/latest", Image: "ami-0"})
		Parameters.Save(d, ParameterKey(account, "/my/image"), Parameter{ID: "param-1", Account: account, Name: "/my/image", Version: 2})
		Parameters.Save(d, ParameterKey(account, "plain"), Parameter{ID: "param-2", Account: account, Name: "plain", Version: 1})
		for _, x := range []ParameterVersion{
			{Parameter: "param-1", Number: 1, Type: "String", Value: "ami-1", Labels: []string{"stable"}}, {Parameter: "param-1", Number: 2, Type: "String", Value: "ami-2"},
			{Parameter: "param-2", Number: 1, Type: "SecureString"},
		} {
			ParameterVersions.Save(d, x.Key(), x)
		}
	})
	m.Read(t, func(v *fsm.View) {
		for text, want := range map[string]fsm.ImageID{
			"/aws/service/x/latest": "ami-0", "/my/image": "ami-2", "/my/image:1": "ami-1", "/my/image:stable": "ami-1", "/my/image:3": "", "/my/image:old": "", "plain": "", "/plain": "", "none": "",
			"arn:aws:ssm:r:111111111111:parameter/my/image:2": "ami-2",
		} {
			if got, ok := ImageBehind(v, account, text); ok != (want != "") || ok && got != want {
				t.Errorf("%s is %s, %t; want %s", text, got, ok, want)
			}
		}
		if got, ok := ImageBehind(v, other, "/my/image"); ok {
			t.Errorf("another account finds %s", got)
		}
	})
}
