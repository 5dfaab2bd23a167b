package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
)

// PrefixListID is the id of a prefix list: "pl-…".
type PrefixListID string

// PrefixList is a named set of ranges that rules of security groups and routes can refer to. Every change of its entries makes a new
// version, and the earlier ones are kept; see PrefixListVersion.
type PrefixList struct {
	Meta
	ID      PrefixListID `cbor:"1,keyasint"`
	Account AccountID    `cbor:"2,keyasint"` // AWSOwned for the lists of services
	Name    string       `cbor:"3,keyasint"`
	Six     bool         `cbor:"4,keyasint,omitempty"` // its ranges are IPv6
	Max     int32        `cbor:"5,keyasint"`           // entries that it can have, and its weight where it is referred to
	Version int64        `cbor:"6,keyasint"`           // from 1
	// Entries are in order of CIDR.
	Entries []PrefixListEntry `cbor:"7,keyasint,omitempty"`
	State   string            `cbor:"8,keyasint"`           // how the last change ended: "modify-complete"
	Message string            `cbor:"9,keyasint,omitempty"` // why it failed
}

// PrefixListEntry is a range of a prefix list.
type PrefixListEntry struct {
	CIDR        string `cbor:"1,keyasint"` // netip.Prefix
	Description string `cbor:"2,keyasint,omitempty"`
}

// PrefixLists is the table of the prefix lists that accounts have made; see also PrefixListOf.
var PrefixLists = NewTable(Schema[PrefixListID, PrefixList]{
	Name: "prefix-list", Watch: watchPrefixList, Owner: func(x *PrefixList) AccountID { return x.Account },
	Is: Resource{
		Type: "prefix-list", Prefix: "pl", Service: "ec2", Trail: "AWS::EC2::PrefixList", Quota: "prefix-lists", Limit: 100,
		Event: "Prefix List",
	},
})

// prefixListVersions has the entries of each version: the list's id, a zero byte, the version (16 hex digits).
var prefixListVersions = NewTable(Schema[string, []PrefixListEntry]{Name: "prefix-list-version"})

// keptVersions is how many versions of a prefix list there are, including the present one.
const keptVersions = 100

func prefixListVersion(id PrefixListID, version int64) string {
	return Key(string(id), fmt.Sprintf("%016x", version))
}

// watchPrefixList keeps the versions.
func watchPrefixList(w *Writer, id PrefixListID, old, now *PrefixList) {
	switch {
	case now == nil:
		for version := max(1, old.Version-keptVersions+1); version <= old.Version; version++ {
			prefixListVersions.Delete(w, prefixListVersion(id, version))
		}
	case old == nil || old.Version != now.Version:
		prefixListVersions.Put(w, prefixListVersion(id, now.Version), now.Entries)
		prefixListVersions.Delete(w, prefixListVersion(id, max(0, now.Version-keptVersions)))
	}
}

// PrefixListVersion returns the entries that a version of a prefix list has, and whether there is such a version.
func PrefixListVersion(v *View, x PrefixList, version int64) ([]PrefixListEntry, bool) {
	if version == x.Version {
		return x.Entries, true
	}
	return prefixListVersions.Get(v, prefixListVersion(x.ID, version))
}

const (
	// AWSOwned is the owner of the prefix lists of services.
	AWSOwned AccountID = "AWS"
	// APIAddress is the address of the AWS API in every VPC.
	APIAddress = "169.254.169.252"
	// SixAPIAddress is its address in every VPC with IPv6.
	SixAPIAddress = "fd00:ec2::252"
)

// ServicePrefixLists returns the prefix lists of the region's services, which every account can use. They follow from the region, so
// there are no records of them.
//
// The first is that of S3. The lists of services that Hive lacks are empty: Amazon's ranges would admit Amazon's other
// customers.
func ServicePrefixLists(region string) []PrefixList {
	out := []PrefixList{servicePrefixList(region+".s3", APIAddress+"/32")}
	out = append(out, servicePrefixList(region+".dynamodb"), servicePrefixList(region+".s3express"))
	for _, service := range []string{"ec2-instance-connect", "route53-healthchecks", "vpc-lattice"} {
		out = append(out, servicePrefixList(region+"."+service), servicePrefixList(region+".ipv6."+service))
	}
	for _, service := range []string{"cloudfront.origin-facing", "ipv6.cloudfront.origin-facing", "groundstation"} {
		out = append(out, servicePrefixList("global."+service))
	}
	return out
}

func servicePrefixList(suffix string, cidrs ...string) PrefixList {
	name := "com.amazonaws." + suffix
	sum := sha256.Sum256([]byte(name))
	out := PrefixList{
		ID: PrefixListID("pl-" + hex.EncodeToString(sum[:4])), Account: AWSOwned, Name: name,
		Six: strings.Contains(name, ".ipv6."), Max: 1, State: "create-complete",
	}
	for _, cidr := range cidrs {
		out.Entries = append(out.Entries, PrefixListEntry{CIDR: cidr})
	}
	return out
}

// PrefixListOf returns a prefix list that an account can use: one of its own, or a service's.
func PrefixListOf(v *View, account AccountID, id PrefixListID) (PrefixList, bool) {
	if x, ok := PrefixLists.Get(v, id); ok {
		return x, x.Account == account
	}
	cluster, _ := TheCluster(v)
	for _, x := range ServicePrefixLists(cluster.Region) {
		if x.ID == id {
			return x, true
		}
	}
	return PrefixList{}, false
}
