package secretsfsm

import (
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

func TestGoldenBytesStay(t *testing.T) {
	tags := []fsm.Tag{{Key: "k", Value: "v"}}
	trusted := []fsm.Trusted{{ARN: "arn", ID: "AIDA1"}}
	fsmtest.CheckBytes(t, Module, nil, map[string]any{
		Secrets.Name: Secret{
			ID: "secret-1", Account: "1", Name: "n", ARN: "arn", Description: "d", KeyName: "k", Tags: tags,
			Versions: []SecretVersion{{ID: "v", Stages: []string{"s"}, Key: "k", Created: 4, Accessed: 5}},
			Created:  9, Changed: 10, Accessed: 11, Deletion: 12, Policy: "{}", Trusted: trusted,
			Owner: "rds", Rotation: &SecretRotation{true, 2, "s", "d", 5, 6, "v"},
		},
		SecretValues.Name: SecretValue{Account: "1", Sealed: []byte{2}, Binary: true, KiB: 4},
	})
}

func TestRecordsGoWithTheirAccount(t *testing.T) {
	fsmtest.CheckErasure(t, Module, func(d *fsm.Draft, account fsm.AccountID) {
		secret := Secret{ID: "secret-1", Account: account, Name: "s", Versions: []SecretVersion{{ID: "1"}}}
		Secrets.Save(d, secret.Key(), secret)
		SecretValues.Save(d, secret.ValueKey("1"), SecretValue{Account: account, KiB: 1})
	})
}
