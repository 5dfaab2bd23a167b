package vpc

import (
	"strings"

	"hive/fsm"
)

// readDatabases has the endpoints of a VPC's DB instances resolve to their private addresses, also for peers.
func (x *network) readDatabases(v *fsm.View) {
	for _, db := range fsm.DBInstances.By(v, fsm.ByVPC, string(x.vpc.ID)) {
		cluster, _ := fsm.TheCluster(v)
		n, _ := fsm.Interfaces.Get(v, db.Interface)
		name := ServiceName{Name: db.DNSName(cluster.Region), Addresses: privateAddressesOf(n)}
		x.services, x.balancerNames = append(x.services, name), append(x.balancerNames, name)
	}
}

// readPublicDatabases returns the endpoints of all DB instances that have a public address.
func (f facts) readPublicDatabases(v *fsm.View) (out []ServiceName) {
	for _, db := range fsm.DBInstances.Scan(v, "") {
		if list := PublicAddressesOf(v, fsm.Interface{ID: db.Interface}); len(list) > 0 {
			out = append(out, ServiceName{Name: db.DNSName(f.region), Addresses: list})
		}
	}
	return out
}

func mayNameDatabase(name string) bool { return strings.Contains(strings.ToLower(name), ".rds.") }

// databaseAnswer resolves the endpoint of a DB instance that is public or the account's own.
func databaseAnswer(v *fsm.View, account fsm.AccountID, region, name string) DNSAnswer {
	db, ok := fsm.DBInstanceByDNSName(v, region, name)
	if !ok {
		return DNSAnswer{}
	}
	n, _ := fsm.Interfaces.Get(v, db.Interface)
	addresses := PublicAddressesOf(v, n)
	if len(addresses) == 0 {
		if db.Account != account {
			return DNSAnswer{}
		}
		addresses = privateAddressesOf(n)
	}
	return DNSAnswer{TTL: aliasTTL, Service: db.DNSName(region), Addresses: addresses}
}
