package fsm

import "fmt"

// LaunchTemplateID is the id of a launch template: "lt-…".
type LaunchTemplateID string

// LaunchTemplate is a named description of instances to launch. It has versions, which never change.
type LaunchTemplate struct {
	Meta
	ID        LaunchTemplateID `cbor:"1,keyasint"`
	Account   AccountID        `cbor:"2,keyasint"`
	Name      string           `cbor:"3,keyasint"` // unique in the account
	Created   int64            `cbor:"4,keyasint"` // Unix ms
	CreatedBy string           `cbor:"5,keyasint"` // ARN of the caller
	Default   int64            `cbor:"6,keyasint"` // the version of a launch that names none
	Latest    int64            `cbor:"7,keyasint"` // the highest version that exists
	Last      int64            `cbor:"8,keyasint"` // the highest number that a version ever had: numbers are not used again
}

// LaunchTemplateVersion is one version of a launch template.
type LaunchTemplateVersion struct {
	Meta
	Template    LaunchTemplateID `cbor:"1,keyasint"`
	Number      int64            `cbor:"2,keyasint"` // from 1
	Description string           `cbor:"3,keyasint,omitempty"`
	Created     int64            `cbor:"4,keyasint"` // Unix ms
	CreatedBy   string           `cbor:"5,keyasint"` // ARN of the caller
	// Data is what the version says of the instances, in JSON. Package ec2/launchtemplate reads and writes it.
	Data []byte `cbor:"6,keyasint"`
}

// Key returns the version's key in LaunchTemplateVersions. It sorts by number.
func (x *LaunchTemplateVersion) Key() string { return versionKey(x.Template, x.Number) }

func versionKey(id LaunchTemplateID, number int64) string {
	return Key(string(id), fmt.Sprintf("%010d", number))
}

var (
	// LaunchTemplates is the table of launch templates.
	LaunchTemplates = NewTable(Schema[LaunchTemplateID, LaunchTemplate]{
		Name: "launch-template", Owner: func(x *LaunchTemplate) AccountID { return x.Account }, Watch: dropVersions,
		Is: Resource{
			Type: "launch-template", Prefix: "lt", Service: "ec2", Trail: "AWS::EC2::LaunchTemplate", Quota: "launch-templates", Limit: 5_000,
			Event: "Launch Template",
		},
		Indexes: []TableIndex[LaunchTemplate]{{ByName, func(x *LaunchTemplate) []string { return []string{string(x.Account) + "/" + x.Name} }}},
	})
	// LaunchTemplateVersions has the versions of all launch templates. A version is removed with its template.
	LaunchTemplateVersions = NewTable(Schema[string, LaunchTemplateVersion]{Name: "launch-template-version"})
)

// LaunchTemplateNamed returns an account's launch template of a name.
func LaunchTemplateNamed(v *View, account AccountID, name string) (LaunchTemplate, bool) {
	for _, x := range LaunchTemplates.By(v, ByName, string(account)+"/"+name) {
		return x, true
	}
	return LaunchTemplate{}, false
}

func dropVersions(w *Writer, id LaunchTemplateID, _, now *LaunchTemplate) {
	if now != nil {
		return
	}
	for _, x := range VersionsOf(&w.View, id) {
		LaunchTemplateVersions.Delete(w, x.Key())
	}
}

// VersionsOf returns the versions of a launch template in order of number.
func VersionsOf(v *View, id LaunchTemplateID) []LaunchTemplateVersion {
	return Collect(LaunchTemplateVersions.Scan(v, Key(string(id), "")))
}

// VersionOf returns one version of a launch template.
func VersionOf(v *View, id LaunchTemplateID, number int64) (LaunchTemplateVersion, bool) {
	return LaunchTemplateVersions.Get(v, versionKey(id, number))
}
