package actions

import (
	"cmp"
	"strings"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// finders has the finders by the word after state= in a resource's line. Those of EC2 are in stateec2.go.
var finders = map[string]finder{
	"user":               {name: findUser, arn: userByARN},
	"group":              {name: findGroup},
	"role":               {name: findRole, arn: roleByARN},
	"instance-profile":   {name: findProfile, arn: profileByARN},
	"policy":             {arn: policyByARN},
	"mfa":                {arn: mfaByARN},
	"oidc-provider":      {arn: oidcByARN},
	"saml-provider":      {arn: samlByARN},
	"server-certificate": {name: findCertificate},
	"principal":          {arn: principalByARN},
	"bucket":             {name: findBucket, arn: taggableByARN},
	"job":                {name: findJob},
	"access-point":       {name: findAccessPoint},

	"tags":             {name: findTags},
	"instance":         {name: findInstance},
	"volume":           {name: findVolume},
	"snapshot":         {name: findSnapshot},
	"image":            {name: findImage},
	"key-pair":         {name: findKeyPair, id: findKeyPairByID},
	"vpc":              {name: findVPC},
	"subnet":           {name: findSubnet},
	"security-group":   {name: findGroupOfVPC},
	"interface":        {name: findInterface},
	"address":          {name: findAddress},
	"endpoint":         {name: findEndpoint},
	"peering":          {name: findPeering},
	"import":           {name: findImport},
	"parameter":        {name: findParameter},
	"alarm":            {name: findAlarm, arn: alarmByARN},
	"scaling-group":    {name: findScalingGroup},
	"configuration":    {name: findConfiguration},
	"customer-key":     {name: findCustomerKey},
	"lifecycle-policy": {name: findLifecyclePolicy, arn: lifecyclePolicyByARN},
	"retention-rule":   {name: findRetentionRule, arn: retentionRuleByARN},
	"acm-certificate":  {arn: findACMCertificate},
	"secret":           {arn: secretByARN},
	"log-group":        {arn: logGroupByARN},
	"topic":            {arn: topicByARN},
	"queue":            {arn: queueByARN},
	"recycled":         {name: findRecycled},
	"template":         {name: findTemplate},
	"balancing":        {arn: findBalancing},

	"placement-group": {name: findPlacementGroup, id: findPlacementGroupByID},
}

func recordOfUser(u fsm.User) record {
	return record{path: u.Path, name: u.Name, tags: u.Tags, boundary: u.Boundary}
}

func recordOfRole(r fsm.Role) record {
	return record{path: r.Path, name: r.Name, tags: r.Tags, boundary: r.Boundary}
}

func findUser(v *fsm.View, owner fsm.AccountID, name string) (record, bool) {
	u, ok := fsm.UserByName(v, owner, name)
	return recordOfUser(u), ok
}

func userByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	u, ok := fsm.UserByName(v, owner, lastOf(arn))
	if !ok || u.ARN() != arn {
		return record{}, false
	}
	return recordOfUser(u), true
}

// lastOf returns the name in an ARN of IAM, which follows the path.
func lastOf(arn string) string { return arn[strings.LastIndexByte(arn, '/')+1:] }

func findGroup(v *fsm.View, owner fsm.AccountID, name string) (record, bool) {
	g, ok := fsm.IAMGroupByName(v, owner, name)
	return record{path: g.Path, name: g.Name}, ok
}

func findRole(v *fsm.View, owner fsm.AccountID, name string) (record, bool) {
	r, ok := fsm.RoleByName(v, owner, name)
	return recordOfRole(r), ok
}

func roleByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	r, ok := fsm.RoleByARN(v, accountIn(arn, owner), arn)
	return recordOfRole(r), ok
}

// accountIn returns the account that an ARN names, because the role that is to be assumed may be another account's.
func accountIn(arn string, owner fsm.AccountID) fsm.AccountID {
	return cmp.Or(fsm.AccountID(principal.AccountOf(arn)), owner)
}

func findProfile(v *fsm.View, owner fsm.AccountID, name string) (record, bool) {
	p, ok := fsm.InstanceProfileByName(v, owner, name)
	return record{path: p.Path, name: p.Name, tags: p.Tags}, ok
}

func profileByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	p, ok := fsm.InstanceProfileByARN(v, owner, arn)
	return record{path: p.Path, name: p.Name, tags: p.Tags}, ok
}

func policyByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	p, ok := fsm.ManagedPolicyByARN(v, owner, arn)
	return record{path: p.Path, name: p.Name, tags: p.Tags}, ok
}

func mfaByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	d, ok := fsm.MFADeviceBySerial(v, owner, arn)
	return record{path: d.Path, name: d.Name, tags: d.Tags}, ok
}

func oidcByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	p, ok := fsm.OIDCProviderByARN(v, owner, arn)
	return record{tags: p.Tags}, ok
}

func samlByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	p, ok := fsm.SAMLProviderByARN(v, owner, arn)
	return record{name: p.Name, tags: p.Tags}, ok
}

func findCertificate(v *fsm.View, owner fsm.AccountID, name string) (record, bool) {
	c, ok := fsm.ServerCertificateByName(v, owner, name)
	return record{path: c.Path, name: c.Name, tags: c.Tags}, ok
}

// principalByARN finds the user, role or policy that a simulation or a report is about.
func principalByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	if r, ok := userByARN(v, owner, arn); ok && strings.Contains(arn, ":user/") {
		return r, true
	}
	if r, ok := policyByARN(v, owner, arn); ok {
		return r, true
	}
	return roleByARN(v, owner, arn)
}

// findBucket finds the owner of a bucket, which its ARN does not tell.
func findBucket(v *fsm.View, _ fsm.AccountID, name string) (record, bool) {
	b, ok := fsm.Buckets.Get(v, fsm.BucketName(name))
	if !ok {
		return record{}, false
	}
	return record{facts: []fact{{"aws:resourceaccount", string(b.Owner)}, {"s3:resourceaccount", string(b.Owner)}}}, true
}
