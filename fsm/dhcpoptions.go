package fsm

// DHCPOptionsID is the id of a DHCP option set: "dopt-…".
type DHCPOptionsID string

// DHCPOptions is a set of options that the instances of a VPC get with their addresses.
type DHCPOptions struct {
	Meta
	ID      DHCPOptionsID `cbor:"1,keyasint"`
	Account AccountID     `cbor:"2,keyasint"`
	Options []DHCPOption  `cbor:"3,keyasint"`
	Default bool          `cbor:"4,keyasint,omitempty"` // the set that new VPCs of the account use
}

// DHCPOption is one option with its values.
type DHCPOption struct {
	Key    string   `cbor:"1,keyasint"` // one of the DHCP… constants
	Values []string `cbor:"2,keyasint"`
}

// Keys of options, as in AWS.
const (
	DHCPDomain     = "domain-name"
	DHCPResolvers  = "domain-name-servers"
	DHCPTime       = "ntp-servers"
	DHCPNetBIOS    = "netbios-name-servers"
	DHCPNetBIOSUse = "netbios-node-type"
	DHCPIPv6Lease  = "ipv6-address-preferred-lease-time"
)

// OwnResolver stands for the VPC's own name server among the values of DHCPResolvers.
const OwnResolver = "AmazonProvidedDNS"

// Of returns the values of an option, none if the set does not have it.
func (x *DHCPOptions) Of(key string) []string {
	for _, o := range x.Options {
		if o.Key == key {
			return o.Values
		}
	}
	return nil
}

// DHCPOptionSets is the table of DHCP option sets. A VPC names its set.
var DHCPOptionSets = NewTable(Schema[DHCPOptionsID, DHCPOptions]{
	Name: "dhcp-options", Owner: func(x *DHCPOptions) AccountID { return x.Account }, Given: func(x *DHCPOptions) bool { return x.Default },
	Is: Resource{
		Type: "dhcp-options", Prefix: "dopt", Service: "ec2", Trail: "AWS::EC2::DHCPOptions", Quota: "dhcp-options", Limit: 1_000,
		Event: "DHCP Options",
	},
})
