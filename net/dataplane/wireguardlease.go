package dataplane

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// leaseWire makes WireGuard's port depend on the lease, because the host sees nothing else of encrypted tunnels. Port 0
// ends that. It changes an existing table at once: a node whose lease has expired does not build it again.
func (d *Dataplane) leaseWire(port uint16) error {
	l := &d.lease
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.wire == port {
		return nil
	}
	if err := l.open(d); err != nil {
		return err
	}
	table, err := l.fw.find()
	if err != nil {
		return err
	}
	if table != nil {
		l.addWireRules(&nftables.Set{Table: table, Name: leaseSet}, port)
		if err := l.fw.conn.Flush(); err != nil {
			return errors.Join(fmt.Errorf("nft table %s: %w", table.Name, err), l.fw.connect())
		}
	}
	l.wire = port
	return nil
}

// addWireRules replaces the rules that drop WireGuard's packets while the set held is empty.
func (l *lease) addWireRules(held *nftables.Set, port uint16) {
	for _, way := range []struct {
		name   string
		hook   *nftables.ChainHook
		offset uint32 // of the local port in the UDP header
	}{{"wire-in", nftables.ChainHookInput, 2}, {"wire-out", nftables.ChainHookOutput, 0}} {
		c := l.fw.conn.AddChain(&nftables.Chain{
			Table: held.Table, Name: way.name, Type: nftables.ChainTypeFilter, Hooknum: way.hook,
			Priority: nftables.ChainPriorityRef(-20),
		})
		l.fw.conn.FlushChain(c)
		if port == 0 {
			continue
		}
		l.fw.conn.AddRule(&nftables.Rule{Table: held.Table, Chain: c, Exprs: []expr.Any{
			meta(expr.MetaKeyL4PROTO)(1),
			&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{unix.IPPROTO_UDP}},
			payload(expr.PayloadBaseTransportHeader, way.offset, 2)(1),
			&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binary.BigEndian.AppendUint16(nil, port)},
			&expr.Immediate{Register: 1, Data: leaseElement},
			&expr.Lookup{SourceRegister: 1, SetName: held.Name, SetID: held.ID, Invert: true},
			&expr.Verdict{Kind: expr.VerdictDrop},
		}})
	}
}
