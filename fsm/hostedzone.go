package fsm

import (
	"iter"
	"slices"
	"strings"
)

// HostedZoneID is the id of a hosted zone: "Z" and upper-case letters and digits.
type HostedZoneID string

// HostedZone has the DNS names below a domain. Every change of its record sets changes it too, so a decision that has read it has
// overlooked no change of them.
type HostedZone struct {
	Meta
	ID        HostedZoneID `cbor:"1,keyasint"`
	Account   AccountID    `cbor:"2,keyasint"`
	Name      string       `cbor:"3,keyasint"` // in lower case, with a dot at the end
	Reference string       `cbor:"4,keyasint"` // of the request that created it
	Comment   string       `cbor:"5,keyasint,omitempty"`
	Private   bool         `cbor:"6,keyasint,omitempty"`
	VPCs      []VPCID      `cbor:"7,keyasint,omitempty"` // whose instances see a private zone
	Tags      []Tag        `cbor:"8,keyasint,omitempty"`
	Sets      int64        `cbor:"9,keyasint"` // number of record sets
	Created   int64        `cbor:"10,keyasint"`

	DelegationSet string `cbor:"11,keyasint,omitempty"` // id of a reusable one
	// Authorized are the VPCs that other accounts may associate with a private zone.
	Authorized []VPCID `cbor:"12,keyasint,omitempty"`
}

// DelegationSet is a reusable delegation set. It has no name servers of its own, because all zones share them.
type DelegationSet struct {
	Meta
	ID        string `cbor:"1,keyasint"`           // "N" and upper-case letters and digits
	Reference string `cbor:"2,keyasint"`           // of the request that created it
	Zones     int64  `cbor:"3,keyasint,omitempty"` // number of hosted zones that use it
}

// RecordSet has the values of one type for a name.
type RecordSet struct {
	Meta
	Zone   HostedZoneID `cbor:"1,keyasint"`
	Name   string       `cbor:"2,keyasint"` // in lower case, with a dot at the end
	Type   string       `cbor:"3,keyasint"` // "A"
	TTL    int64        `cbor:"4,keyasint,omitempty"`
	Values []string     `cbor:"5,keyasint,omitempty"`
	// Alias is the name whose values this record set has. Without AliasZone it is in the same zone.
	Alias   string `cbor:"6,keyasint,omitempty"`
	Healthy bool   `cbor:"7,keyasint,omitempty"` // EvaluateTargetHealth of an alias
	// SetID distinguishes the record sets of one name and type. It is "" with simple routing. With a SetID, Weight,
	// Failover or Region selects the routing policy, which is otherwise multivalue answer.
	SetID       string `cbor:"8,keyasint,omitempty"`
	Weight      *int64 `cbor:"9,keyasint,omitempty"`
	Failover    string `cbor:"10,keyasint,omitempty"` // PRIMARY or SECONDARY
	Region      string `cbor:"11,keyasint,omitempty"` // of latency routing
	HealthCheck string `cbor:"12,keyasint,omitempty"` // id of a DNSHealthCheck
	// AliasZone is the canonical hosted zone id of an alias's load balancer or endpoint, and AliasTarget is its id.
	AliasZone   string `cbor:"13,keyasint,omitempty"`
	AliasTarget string `cbor:"14,keyasint,omitempty"`
}

// Key returns the record set's key in RecordSets.
func (r *RecordSet) Key(account AccountID) string {
	key := RecordSetKey(account, r.Zone, r.Name, r.Type)
	if r.SetID == "" {
		return key
	}
	return Key(key, r.SetID)
}

// ZoneChange remembers that a change of a hosted zone was asked for.
type ZoneChange struct {
	Meta
	ID      string `cbor:"1,keyasint"` // "C" and upper-case letters and digits
	Time    int64  `cbor:"2,keyasint"`
	Comment string `cbor:"3,keyasint,omitempty"`
}

// Tables about hosted zones. Their keys begin with the account.
var (
	HostedZones = NewTable(Schema[string, HostedZone]{
		Name:    "hosted-zone",
		Indexes: []TableIndex[HostedZone]{{ByVPC, func(z *HostedZone) []string { return Under(z.VPCs...) }}},
	})
	DelegationSets = NewTable(Schema[string, DelegationSet]{Name: "delegation-set"})
	RecordSets     = NewTable(Schema[string, RecordSet]{Name: "record-set"})
	ZoneChanges    = NewTable(Schema[string, ZoneChange]{Name: "hosted-zone-change"})
)

// HostedZoneKey returns the key of a hosted zone, or with an empty id the prefix of an account's.
func HostedZoneKey(account AccountID, id HostedZoneID) string {
	return Key(string(account), string(id))
}

// RecordSetKey returns the key of a record set. With an empty kind it is the prefix of all that a name has, and with an empty name too,
// that of all in the zone. Record sets are in the order of their names' labels from the last to the first, as Route 53 lists them.
func RecordSetKey(account AccountID, zone HostedZoneID, name, kind string) string {
	if name == "" {
		return Key(string(account), string(zone), "")
	}
	labels := strings.Split(strings.TrimSuffix(name, "."), ".")
	slices.Reverse(labels)
	return Key(string(account), string(zone), strings.Join(labels, "."), kind)
}

// ZonesOf iterates over the hosted zones that the instances of a VPC see: the private ones that are associated with it, and the public
// ones of its account.
func ZonesOf(v *View, vpc VPC) iter.Seq[HostedZone] {
	return func(yield func(HostedZone) bool) {
		for _, z := range HostedZones.Scan(v, HostedZoneKey(vpc.Account, "")) {
			if !z.Private && !yield(z) {
				return
			}
		}
		for _, z := range HostedZones.By(v, ByVPC, string(vpc.ID)) {
			if !yield(z) {
				return
			}
		}
	}
}

// InternalDomain is the domain of the name server in a new zone's NS and SOA records. It resolves only inside VPCs.
const InternalDomain = "aws.internal"

// NameServerOf returns the fully qualified name of a domain's name server.
func NameServerOf(domain string) string { return "ns." + domain + "." }

// ServedBy returns the record set with the name server and hostmaster of domain in place of those of InternalDomain.
// Records do not store the cluster's name, because it can change.
func (r *RecordSet) ServedBy(domain string) RecordSet {
	out := *r
	if r.Type != "NS" && r.Type != "SOA" {
		return out
	}
	out.Values = slices.Clone(r.Values)
	for i, value := range r.Values {
		if strings.HasPrefix(value, NameServerOf(InternalDomain)) {
			out.Values[i] = strings.ReplaceAll(value, InternalDomain, domain)
		}
	}
	return out
}

// HostedZoneID returns the canonical hosted zone id of the endpoint's names.
func (x *Endpoint) HostedZoneID() string {
	return "Z" + strings.ToUpper(strings.TrimPrefix(string(x.VPC), "vpc-"))
}
