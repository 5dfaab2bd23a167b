package dataplane

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"hive/net/vpc"
)

// lanLeaseTable fences bridged subnets. Their packets bypass the host's tables, so each namespace with a link on a LAN
// has a copy of the lease.
const lanLeaseTable = "hive-lease-lan"

// leaseLAN must precede changes of a namespace's links on LANs. It puts them under the lease, and decides whether they
// may claim further addresses: a node that is behind or fenced would take them from the instances' new node. The caller
// holds d.mu.
func (d *Dataplane) leaseLAN(s *space, want vpc.Space) error {
	if len(want.Bridges) == 0 {
		return nil
	}
	l := &d.lease
	l.mu.Lock()
	defer l.mu.Unlock()
	s.mayClaim = d.caught && (l.until.IsZero() || time.Now().Before(l.until))
	if l.bridged[s.name] = true; l.until.IsZero() {
		return nil
	}
	fw, err := openFirewall(s.ns, lanLeaseTable)
	if err != nil {
		return err
	}
	if table, err := fw.find(); table != nil || err != nil {
		return err
	}
	return renewLANLease(fw, l.until, nil)
}

// forgetLAN ends the renewals for a namespace that is being removed.
func (l *lease) forgetLAN(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.bridged, name)
}

// renewLANs replaces the timeouts in all copies of the lease. The caller holds d.lease.mu.
func (d *Dataplane) renewLANs(node time.Time, grants []Grant) error {
	l := &d.lease
	if !l.searched || l.port == 0 { // another process may have made some
		err := d.inNamespaces(lanLeaseTable, func(name string, fw *firewall) error {
			table, err := fw.find()
			if table != nil {
				l.bridged[name] = true
			}
			return err
		})
		if l.searched = err == nil; err != nil {
			return err
		}
	}
	return inNamed(slices.Collect(maps.Keys(l.bridged)), lanLeaseTable, func(_ string, fw *firewall) error {
		return renewLANLease(fw, node, grants)
	})
}

func (d *Dataplane) unleaseLANs() error {
	return d.inNamespaces(lanLeaseTable, func(_ string, fw *firewall) error {
		if table, err := fw.find(); table == nil {
			return err
		}
		return errors.Join(fw.remove("arp"), fw.remove("inet"))
	})
}

// renewLANLease replaces the timeouts in one namespace, and creates the tables if one is missing.
func renewLANLease(fw *firewall, node time.Time, grants []Grant) error {
	err := fw.fillLease(node, grants)
	if !errors.Is(err, unix.ENOENT) {
		return err
	}
	for _, family := range []nftables.TableFamily{nftables.TableFamilyINet, nftables.TableFamilyARP} {
		if err := addLANLeaseTable(fw.conn, &nftables.Table{Name: fw.table, Family: family}); err != nil {
			return err
		}
	}
	return fw.fillLease(node, grants)
}

func addLANLeaseTable(conn *nftables.Conn, table *nftables.Table) error {
	conn.AddTable(table) // the deletion needs an existing table
	conn.DelTable(table)
	conn.AddTable(table)
	sets := leaseSetsOf(table)
	err := errors.Join(conn.AddSet(sets.held, nil), conn.AddSet(sets.node, nil), conn.AddSet(sets.granted, nil))
	if err != nil {
		return err
	}
	hook := nftables.ChainHook(unix.NF_INET_FORWARD)
	if table.Family == nftables.TableFamilyARP {
		hook = arpOut
	}
	chain := conn.AddChain(&nftables.Chain{ // after the VPC's own table has set the sender of an ARP request
		Table: table, Name: "fence", Type: nftables.ChainTypeFilter, Hooknum: &hook, Priority: nftables.ChainPriorityRef(20),
	})
	rule := func(link expr.MetaKey, rest ...[]expr.Any) {
		onLAN := []expr.Any{meta(link)(1), &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte(vpc.BridgeLinks)}}
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: append(onLAN, slices.Concat(rest...)...)})
	}
	rule(expr.MetaKeyOIFNAME, dropUnless(sets.held))
	if table.Family == nftables.TableFamilyINet {
		rule(expr.MetaKeyIIFNAME, dropUnless(sets.held))
		return nil
	}
	// While single guests outlast the node's lease, no ARP packet may name a fenced one as its sender. The others still
	// need requests, so these become probes, whose sender is 0.0.0.0 (RFC 5227, 1.1).
	fenced := []expr.Any{
		fields[vpc.ARPAddress].load(1), notIn(sets.granted),
		&expr.Immediate{Register: 1, Data: leaseElement}, notIn(sets.node),
	}
	rule(expr.MetaKeyOIFNAME, fenced, []expr.Any{
		fields[vpc.ARPOperation].load(1), &expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: []byte{0, 1}},
		&expr.Verdict{Kind: expr.VerdictDrop},
	})
	rule(expr.MetaKeyOIFNAME, fenced, []expr.Any{
		&expr.Immediate{Register: firstRegister, Data: make([]byte, 4)}, writeARPAddress(),
	})
	return nil
}
