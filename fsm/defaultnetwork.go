package fsm

import "slices"

// Declined says which parts of its default network an account has deleted. Hive does not make them again by itself.
type Declined struct {
	Meta
	VPC   bool     `cbor:"1,keyasint,omitempty"`
	Zones []string `cbor:"2,keyasint,omitempty"` // whose default subnet
}

// DeclinedNetworks has a record of each account that has deleted a part of its default network.
var DeclinedNetworks = NewTable(Schema[AccountID, Declined]{Name: "network-declined"})

// Decline notes that an account deletes its default VPC, or the default subnet of a zone.
func Decline(d *Draft, account AccountID, vpc bool, zone string) {
	x, _ := DeclinedNetworks.Read(d, account)
	if x.VPC = x.VPC || vpc; zone != "" && !slices.Contains(x.Zones, zone) {
		x.Zones = append(x.Zones, zone)
	}
	DeclinedNetworks.Save(d, account, x)
}
