package actions

import (
	"cmp"
	"strings"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// finders has the finders by the word after state= in a resource's line. Those of EC2 are in stateec2.go.
var finders = map[string]Finder{
	"user":               {Name: findUser, ARN: userByARN},
	"group":              {Name: findGroup},
	"role":               {Name: findRole, ARN: roleByARN},
	"instance-profile":   {Name: findProfile, ARN: profileByARN},
	"policy":             {ARN: policyByARN},
	"mfa":                {ARN: mfaByARN},
	"oidc-provider":      {ARN: oidcByARN},
	"saml-provider":      {ARN: samlByARN},
	"server-certificate": {Name: findCertificate},
	"principal":          {ARN: principalByARN},
	"bucket":             {Name: findBucket, ARN: taggableByARN},
	"job":                {Name: findJob},
	"access-point":       {Name: findAccessPoint},

	"tags":           {Name: findTags},
	"instance":       {Name: findInstance},
	"volume":         {Name: findVolume},
	"snapshot":       {Name: findSnapshot},
	"image":          {Name: findImage},
	"key-pair":       {Name: findKeyPair, id: findKeyPairByID},
	"vpc":            {Name: findVPC},
	"subnet":         {Name: findSubnet},
	"security-group": {Name: findGroupOfVPC},
	"interface":      {Name: findInterface},
	"address":        {Name: findAddress},
	"endpoint":       {Name: findEndpoint},
	"peering":        {Name: findPeering},
	"import":         {Name: findImport},
	"customer-key":   {Name: findCustomerKey},
	"retention-rule": {Name: findRetentionRule, ARN: retentionRuleByARN},
	"recycled":       {Name: findRecycled},
	"template":       {Name: findTemplate},

	"placement-group": {Name: findPlacementGroup, id: findPlacementGroupByID},
}

func recordOfUser(u fsm.User) Record {
	return Record{Path: u.Path, Name: u.Name, Tags: u.Tags, boundary: u.Boundary}
}

func recordOfRole(r fsm.Role) Record {
	return Record{Path: r.Path, Name: r.Name, Tags: r.Tags, boundary: r.Boundary}
}

func findUser(v *fsm.View, owner fsm.AccountID, name string) (Record, bool) {
	u, ok := fsm.UserByName(v, owner, name)
	return recordOfUser(u), ok
}

func userByARN(v *fsm.View, owner fsm.AccountID, arn string) (Record, bool) {
	u, ok := fsm.UserByName(v, owner, LastOf(arn))
	if !ok || u.ARN() != arn {
		return Record{}, false
	}
	return recordOfUser(u), true
}

// LastOf returns the name in an ARN of IAM, which follows the path.
func LastOf(arn string) string { return arn[strings.LastIndexByte(arn, '/')+1:] }

func findGroup(v *fsm.View, owner fsm.AccountID, name string) (Record, bool) {
	g, ok := fsm.IAMGroupByName(v, owner, name)
	return Record{Path: g.Path, Name: g.Name}, ok
}

func findRole(v *fsm.View, owner fsm.AccountID, name string) (Record, bool) {
	r, ok := fsm.RoleByName(v, owner, name)
	return recordOfRole(r), ok
}

func roleByARN(v *fsm.View, owner fsm.AccountID, arn string) (Record, bool) {
	r, ok := fsm.RoleByARN(v, accountIn(arn, owner), arn)
	return recordOfRole(r), ok
}

// accountIn returns the account that an ARN names, because the role that is to be assumed may be another account's.
func accountIn(arn string, owner fsm.AccountID) fsm.AccountID {
	return cmp.Or(fsm.AccountID(principal.AccountOf(arn)), owner)
}

func findProfile(v *fsm.View, owner fsm.AccountID, name string) (Record, bool) {
	p, ok := fsm.InstanceProfileByName(v, owner, name)
	return Record{Path: p.Path, Name: p.Name, Tags: p.Tags}, ok
}

func profileByARN(v *fsm.View, owner fsm.AccountID, arn string) (Record, bool) {
	p, ok := fsm.InstanceProfileByARN(v, owner, arn)
	return Record{Path: p.Path, Name: p.Name, Tags: p.Tags}, ok
}

func policyByARN(v *fsm.View, owner fsm.AccountID, arn string) (Record, bool) {
	p, ok := fsm.ManagedPolicyByARN(v, owner, arn)
	return Record{Path: p.Path, Name: p.Name, Tags: p.Tags}, ok
}

func mfaByARN(v *fsm.View, owner fsm.AccountID, arn string) (Record, bool) {
	d, ok := fsm.MFADeviceBySerial(v, owner, arn)
	return Record{Path: d.Path, Name: d.Name, Tags: d.Tags}, ok
}

func oidcByARN(v *fsm.View, owner fsm.AccountID, arn string) (Record, bool) {
	p, ok := fsm.OIDCProviderByARN(v, owner, arn)
	return Record{Tags: p.Tags}, ok
}

func samlByARN(v *fsm.View, owner fsm.AccountID, arn string) (Record, bool) {
	p, ok := fsm.SAMLProviderByARN(v, owner, arn)
	return Record{Name: p.Name, Tags: p.Tags}, ok
}

func findCertificate(v *fsm.View, owner fsm.AccountID, name string) (Record, bool) {
	c, ok := fsm.ServerCertificateByName(v, owner, name)
	return Record{Path: c.Path, Name: c.Name, Tags: c.Tags}, ok
}

// principalByARN finds the user, role or policy that a simulation or a report is about.
func principalByARN(v *fsm.View, owner fsm.AccountID, arn string) (Record, bool) {
	if r, ok := userByARN(v, owner, arn); ok && strings.Contains(arn, ":user/") {
		return r, true
	}
	if r, ok := policyByARN(v, owner, arn); ok {
		return r, true
	}
	return roleByARN(v, owner, arn)
}

// findBucket finds the owner of a bucket, which its ARN does not tell.
func findBucket(v *fsm.View, _ fsm.AccountID, name string) (Record, bool) {
	b, ok := fsm.Buckets.Get(v, fsm.BucketName(name))
	if !ok {
		return Record{}, false
	}
	return Record{Facts: []Fact{{"aws:resourceaccount", string(b.Owner)}, {"s3:resourceaccount", string(b.Owner)}}}, true
}
