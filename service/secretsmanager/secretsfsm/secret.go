package secretsfsm

import (
	"slices"
	"strings"

	"hive/fsm"
)

// SecretID is "secret-…". Clients never see it: they use names and ARNs.
type SecretID string

// Staging labels with a meaning to Secrets Manager.
const (
	StageCurrent  = "AWSCURRENT"
	StagePrevious = "AWSPREVIOUS"
	StagePending  = "AWSPENDING"
)

// SecretSuffixLength is the length of what a secret's ARN has after the name: a hyphen and six random characters.
const SecretSuffixLength = 7

// Secret is a secret of Secrets Manager, without its values. Its times are Unix ms.
type Secret struct {
	fsm.Meta
	ID          SecretID        `cbor:"1,keyasint"`
	Account     fsm.AccountID   `cbor:"2,keyasint"`
	Name        string          `cbor:"3,keyasint"`
	ARN         string          `cbor:"4,keyasint"`
	Description string          `cbor:"5,keyasint,omitempty"`
	KeyName     string          `cbor:"6,keyasint,omitempty"` // KMS key of new versions, as the request named it
	Tags        []fsm.Tag       `cbor:"7,keyasint,omitempty"`
	Versions    []SecretVersion `cbor:"8,keyasint,omitempty"` // oldest first
	Created     int64           `cbor:"9,keyasint"`
	Changed     int64           `cbor:"10,keyasint"`
	Accessed    int64           `cbor:"11,keyasint,omitempty"` // start of the last day on which a value was read
	Deletion    int64           `cbor:"12,keyasint,omitempty"` // end of the recovery window
	Policy      string          `cbor:"13,keyasint,omitempty"`
	Trusted     []fsm.Trusted   `cbor:"14,keyasint,omitempty"` // the users and roles in Policy
	Owner       string          `cbor:"15,keyasint,omitempty"` // the service that manages its value: "rds"
	Rotation    *SecretRotation `cbor:"16,keyasint,omitempty"` // set if it has an Owner
}

// SecretRotation is the schedule by which a secret's owner changes its value.
type SecretRotation struct {
	Enabled   bool   `cbor:"1,keyasint,omitempty"`
	Days      int64  `cbor:"2,keyasint,omitempty"` // or Schedule
	Schedule  string `cbor:"3,keyasint,omitempty"`
	Duration  string `cbor:"4,keyasint,omitempty"` // only reported back
	Last      int64  `cbor:"5,keyasint,omitempty"`
	Next      int64  `cbor:"6,keyasint,omitempty"`
	Requested string `cbor:"7,keyasint,omitempty"` // ID of the version of a rotation that is to begin now
}

// SecretVersion describes a version of a secret.
type SecretVersion struct {
	ID       string            `cbor:"1,keyasint"`
	Stages   []string          `cbor:"2,keyasint,omitempty"` // none: it is deprecated
	Key      fsm.CustomerKeyID `cbor:"3,keyasint,omitempty"` // encrypts the value; "" for the AWS managed key
	Created  int64             `cbor:"4,keyasint"`
	Accessed int64             `cbor:"5,keyasint,omitempty"`
}

// SecretValue is the value of a version. It is a record of its own, so that authorizing and listing need not read it.
type SecretValue struct {
	fsm.Meta
	Account fsm.AccountID `cbor:"1,keyasint"`
	Sealed  []byte        `cbor:"2,keyasint"` // sealed for SecretValueContext, after any encryption with the version's key
	Binary  bool          `cbor:"3,keyasint,omitempty"`
	KiB     int64         `cbor:"4,keyasint"` // what it counts against QuotaSecretKiB
}

// QuotaSecretKiB limits the values of an account's secrets, because every node stores them.
const QuotaSecretKiB = "secret-kib"

var (
	// Secrets has the secrets of all accounts. The key is Secret.Key.
	Secrets = fsm.NewTable(fsm.Schema[string, Secret]{
		Name: "secret", Watch: watchSecret,
		Owner: func(x *Secret) fsm.AccountID { return x.Account }, ID: func(x *Secret) string { return string(x.ID) },
		Is: fsm.Resource{Type: "secret", Prefix: "secret", Service: "secretsmanager", Quota: "secrets", Limit: 10_000},
	})
	// SecretValues has the values by Secret.ValueKey. A value is removed with its version.
	SecretValues = fsm.NewTable(fsm.Schema[string, SecretValue]{
		Name: "secret-value", Watch: countSecretValue,
		Charge: func(x *SecretValue) (fsm.AccountID, string, int64) { return x.Account, QuotaSecretKiB, x.KiB },
	})
)

// SecretKey returns the key of an account's secret in Secrets.
func SecretKey(account fsm.AccountID, name string) string { return fsm.Key(string(account), name) }

// Key returns the secret's key in Secrets.
func (x *Secret) Key() string { return SecretKey(x.Account, x.Name) }

// ValueKey returns the key of a version's value in SecretValues.
func (x *Secret) ValueKey(version string) string { return fsm.Key(string(x.ID), version) }

// SecretValueContext binds a sealed value to its key in SecretValues.
func SecretValueContext(key string) string { return "secret/" + key }

// PolicyNow returns Policy with the present names of the users and roles in it: see Role.TrustNow.
func (x *Secret) PolicyNow(v *fsm.View) string { return fsm.WithCurrentNames(v, x.Policy, x.Trusted) }

// Version returns the version with an ID, or nil.
func (x *Secret) Version(id string) *SecretVersion {
	return x.versionWhere(func(v SecretVersion) bool { return v.ID == id })
}

// Staged returns the version with a staging label, or nil.
func (x *Secret) Staged(stage string) *SecretVersion {
	return x.versionWhere(func(v SecretVersion) bool { return slices.Contains(v.Stages, stage) })
}

func (x *Secret) versionWhere(match func(SecretVersion) bool) *SecretVersion {
	if i := slices.IndexFunc(x.Versions, match); i >= 0 {
		return &x.Versions[i]
	}
	return nil
}

// FindSecret returns an account's secret by its name, its ARN, or its ARN without the suffix.
func FindSecret(v *fsm.View, account fsm.AccountID, id string) (Secret, bool) {
	if !strings.HasPrefix(id, "arn:") {
		return Secrets.Get(v, SecretKey(account, id))
	}
	if x, ok := SecretByARN(v, account, id); ok {
		return x, true
	}
	_, name, _ := strings.Cut(id, ":secret:")
	if x, ok := Secrets.Get(v, SecretKey(account, name)); ok && x.ARN[:len(x.ARN)-SecretSuffixLength] == id {
		return x, true
	}
	return Secret{}, false
}

// SecretByARN returns an account's secret by its complete ARN.
func SecretByARN(v *fsm.View, account fsm.AccountID, arn string) (Secret, bool) {
	_, name, _ := strings.Cut(arn, ":secret:")
	if x, ok := Secrets.Get(v, SecretKey(account, name[:max(len(name)-SecretSuffixLength, 0)])); ok && x.ARN == arn {
		return x, true
	}
	return Secret{}, false
}

func countSecretValue(w *fsm.Writer, _ string, old, now *SecretValue) {
	if old != nil {
		w.AddUsage(old.Account, QuotaSecretKiB, -old.KiB)
	}
	if now != nil {
		w.AddUsage(now.Account, QuotaSecretKiB, now.KiB)
	}
}

func watchSecret(w *fsm.Writer, _ string, old, now *Secret) {
	if old == nil {
		return
	}
	for _, version := range old.Versions {
		if now == nil || now.Version(version.ID) == nil {
			SecretValues.Delete(w, old.ValueKey(version.ID))
		}
	}
	if now != nil {
		tellSecretLabels(w, old, now)
	}
}

// tellSecretLabels publishes the labels that have moved. As in AWS, AWSPENDING and AWSPREVIOUS cause no event.
func tellSecretLabels(w *fsm.Writer, old, now *Secret) {
	for _, version := range now.Versions {
		for _, stage := range version.Stages {
			was := old.Staged(stage)
			if stage == StagePending || stage == StagePrevious || was != nil && was.ID == version.ID {
				continue
			}
			w.Publish(fsm.Notice{
				Source: "aws.secretsmanager", DetailType: "Secret Label Updated",
				Account: now.Account, Resources: []string{now.ARN},
				Detail: map[string]string{"name": now.Name, "labelUpdated": stage, "versionId": version.ID},
			})
		}
	}
}
