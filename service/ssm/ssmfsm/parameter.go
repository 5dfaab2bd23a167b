package ssmfsm

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"hive/fsm"
)

// ParameterID is "param-…". Clients never see it: they name parameters by their names.
type ParameterID string

// Parameter is a parameter of an account in the Parameter Store of Systems Manager. Its values are its versions.
type Parameter struct {
	fsm.Meta
	ID      ParameterID   `cbor:"1,keyasint"`
	Account fsm.AccountID `cbor:"2,keyasint"`
	Name    string        `cbor:"3,keyasint"` // "/app/db", "db"
	Version int64         `cbor:"4,keyasint"` // the newest one
	Tags    []fsm.Tag     `cbor:"5,keyasint,omitempty"`
}

// ParameterVersion is one version of a parameter.
type ParameterVersion struct {
	fsm.Meta
	Parameter      ParameterID `cbor:"1,keyasint"`
	Number         int64       `cbor:"2,keyasint"` // from 1
	Type           string      `cbor:"3,keyasint"` // String, StringList, SecureString
	Value          string      `cbor:"4,keyasint,omitempty"`
	Sealed         []byte      `cbor:"5,keyasint,omitempty"` // the value of a SecureString; see SealContext
	Description    string      `cbor:"6,keyasint,omitempty"`
	AllowedPattern string      `cbor:"7,keyasint,omitempty"`
	Tier           string      `cbor:"8,keyasint"`
	DataType       string      `cbor:"9,keyasint"`
	Modified       int64       `cbor:"10,keyasint"` // Unix ms
	ModifiedBy     string      `cbor:"11,keyasint"` // ARN of the caller
	Labels         []string    `cbor:"12,keyasint,omitempty"`

	// CustomerKey is the KMS key that has encrypted the value inside Sealed; "" for the AWS managed key.
	CustomerKey fsm.CustomerKeyID `cbor:"13,keyasint,omitempty"`
	KeyName     string            `cbor:"14,keyasint,omitempty"` // as the request named that key
}

// Key returns the version's key in ParameterVersions. It sorts by number.
func (x *ParameterVersion) Key() string { return parameterVersionKey(x.Parameter, x.Number) }

// SealContext identifies the version for its sealed value.
func (x *ParameterVersion) SealContext() string {
	return "parameter/" + string(x.Parameter) + "/" + strconv.FormatInt(x.Number, 10)
}

func parameterVersionKey(id ParameterID, number int64) string {
	return fsm.Key(string(id), fmt.Sprintf("%010d", number))
}

var (
	// Parameters has the parameters of all accounts. The key is ParameterKey.
	Parameters = fsm.NewTable(fsm.Schema[string, Parameter]{
		Name: "parameter", Owner: func(x *Parameter) fsm.AccountID { return x.Account }, ID: func(x *Parameter) string { return string(x.ID) }, Watch: watchParameter,
		Is: fsm.Resource{Type: "parameter", Prefix: "param", Service: "ssm", Quota: "parameters", Limit: 10_000},
	})
	// ParameterVersions has the versions of all parameters. A version is removed with its parameter.
	ParameterVersions = fsm.NewTable(fsm.Schema[string, ParameterVersion]{Name: "parameter-version"})
)

// ParameterKey returns the key of an account's parameter of a name. A slash before a name without other slashes makes no difference.
func ParameterKey(account fsm.AccountID, name string) string {
	if rest := strings.TrimPrefix(name, "/"); !strings.Contains(rest, "/") {
		name = rest
	}
	return fsm.Key(string(account), name)
}

// ARNName returns the name as ARNs have it behind "parameter".
func ARNName(name string) string { return "/" + strings.TrimPrefix(name, "/") }

func watchParameter(w *fsm.Writer, _ string, old, now *Parameter) {
	x, change := fsm.Either(old, now), "Update"
	switch {
	case now == nil:
		change = "Delete"
		for _, version := range VersionsOfParameter(&w.View, x.ID) {
			ParameterVersions.Delete(w, version.Key())
		}
	case old == nil:
		change = "Create"
	case old.Version == now.Version:
		return // labels and tags are no events
	}
	w.Publish(fsm.Notice{
		Source: "aws.ssm", DetailType: "Parameter Store Change", Account: x.Account,
		Resources: []string{"arn:aws:ssm:" + fsm.RegionMark + ":" + string(x.Account) + ":parameter" + ARNName(x.Name)},
		Detail:    map[string]string{"operation": change, "name": x.Name},
	})
}

// VersionsOfParameter returns the versions of a parameter in order of number.
func VersionsOfParameter(v *fsm.View, id ParameterID) []ParameterVersion {
	return fsm.Collect(ParameterVersions.Scan(v, fsm.Key(string(id), "")))
}

// NewestOf returns the newest version of a parameter.
func NewestOf(v *fsm.View, x Parameter) ParameterVersion {
	version, _ := ParameterVersions.Get(v, parameterVersionKey(x.ID, x.Version))
	return version
}

// SelectVersion returns the version that a selector names: a number, a label, or "" for the newest.
func SelectVersion(v *fsm.View, x Parameter, selector string) (ParameterVersion, bool) {
	if selector == "" {
		return NewestOf(v, x), true
	}
	if n, err := strconv.ParseInt(selector, 10, 64); err == nil {
		return ParameterVersions.Get(v, parameterVersionKey(x.ID, n))
	}
	for _, version := range VersionsOfParameter(v, x.ID) {
		if slices.Contains(version.Labels, selector) {
			return version, true
		}
	}
	return ParameterVersion{}, false
}

// SplitParameter splits what a request names into the name and the selector of a version: "/app/db:3". A name can also be an ARN.
func SplitParameter(text string) (name, selector string) {
	text = strings.TrimSpace(text)
	if rest, ok := strings.CutPrefix(text, "arn:"); ok {
		if parts := strings.SplitN(rest, ":", 5); len(parts) == 5 {
			text = strings.TrimPrefix(parts[4], "parameter")
		}
	}
	name, selector, _ = strings.Cut(text, ":")
	return name, selector
}

// ForeignParameter reports whether text is the ARN of something else than a public parameter or one of the account.
// Its name must not be looked up in the account.
func ForeignParameter(account fsm.AccountID, text string) bool {
	parts := strings.SplitN(strings.TrimSpace(text), ":", 6)
	if len(parts) < 6 || parts[0] != "arn" {
		return false
	}
	public := parts[4] == "" && strings.HasPrefix(parts[5], "parameter"+fsm.PublicPath)
	own := fsm.AccountID(parts[4]) == account && strings.HasPrefix(parts[5], "parameter/")
	return parts[2] != "ssm" || !public && !own
}

// ImageBehind returns the id of the image that a parameter stands for: a public one, or one of the account's own of type String.
func ImageBehind(v *fsm.View, account fsm.AccountID, text string) (fsm.ImageID, bool) {
	if ForeignParameter(account, text) {
		return "", false
	}
	name, selector := SplitParameter(text)
	if x, ok := fsm.ImageAliases.Get(v, name); ok && selector == "" {
		return x.Image, x.Image != ""
	}
	x, ok := Parameters.Get(v, ParameterKey(account, name))
	if !ok {
		return "", false
	}
	version, ok := SelectVersion(v, x, selector)
	return fsm.ImageID(version.Value), ok && version.Type == "String"
}
