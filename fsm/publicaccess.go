package fsm

// PublicAccess is what VPC Block Public Access lets through a subnet's gateways. A greater value is stricter.
type PublicAccess uint8

// Levels of PublicAccess.
const (
	PublicAccessOpen    PublicAccess = iota
	PublicAccessEgress               // only through NAT gateways and egress-only internet gateways
	PublicAccessBlocked              // no traffic in either direction
)

// PublicAccessExclusionID is "vpcbpa-exclude-…".
type PublicAccessExclusionID string

// PublicAccessExclusion exempts a VPC or a subnet from its account's Block Public Access mode.
type PublicAccessExclusion struct {
	Meta
	ID      PublicAccessExclusionID `cbor:"1,keyasint"`
	Account AccountID               `cbor:"2,keyasint"`
	VPC     VPCID                   `cbor:"3,keyasint"`
	Subnet  SubnetID                `cbor:"4,keyasint,omitempty"` // empty for the whole VPC
	Access  PublicAccess            `cbor:"5,keyasint,omitempty"`
	Created int64                   `cbor:"6,keyasint"`           // Unix ms
	Updated int64                   `cbor:"7,keyasint,omitempty"` // Unix ms
}

// PublicAccessExclusions has the exclusions of all accounts.
var PublicAccessExclusions = NewTable(Schema[PublicAccessExclusionID, PublicAccessExclusion]{
	Name: "public-access-exclusion", Owner: func(x *PublicAccessExclusion) AccountID { return x.Account },
	Is: Resource{
		Type: "vpc-block-public-access-exclusion", Prefix: "vpcbpa-exclude", Service: "ec2",
		Trail: "AWS::EC2::VPCBlockPublicAccessExclusion", Event: "VPC Block Public Access Exclusion",
		Quota: "public-access-exclusions", Limit: 50, Needs: []string{"vpc", "subnet"},
	},
	Indexes: []TableIndex[PublicAccessExclusion]{
		{ByVPC, func(x *PublicAccessExclusion) []string { return Under(x.VPC) }},
		{BySubnet, func(x *PublicAccessExclusion) []string { return Under(x.Subnet) }},
	},
})

// RestrictedSubnets returns the subnets of a VPC that Block Public Access restricts.
func RestrictedSubnets(v *View, vpc VPC) map[SubnetID]PublicAccess {
	settings, _ := EC2SettingsOf.Get(v, vpc.Account)
	if settings.PublicAccess == PublicAccessOpen {
		return nil
	}
	exclusions := Collect(PublicAccessExclusions.By(v, ByVPC, string(vpc.ID)))
	out := map[SubnetID]PublicAccess{}
	for id := range Subnets.By(v, ByVPC, string(vpc.ID)) {
		access := settings.PublicAccess
		for _, x := range exclusions {
			if x.Subnet == "" || x.Subnet == id {
				access = min(access, x.Access)
			}
		}
		if access != PublicAccessOpen {
			out[id] = access
		}
	}
	return out
}
