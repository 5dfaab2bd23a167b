package network

import (
	"hive/ec2/base"
	"hive/fsm"
)

// The operator can give a pool of public addresses to one node, because only that node is in their network. An instance with such an Elastic IP
// address runs on that node: it starts there, and while it runs elsewhere it cannot get the address.

// publicsOf returns the Elastic IP addresses of interfaces, without the one of a private address.
func publicsOf(v *fsm.View, nics []fsm.Interface, except fsm.InterfaceID, private string) (out []string) {
	for _, n := range nics {
		for _, x := range fsm.Addresses.By(v, fsm.ByInterface, string(n.ID)) {
			if !x.Lent() && (n.ID != except || x.Private != private) {
				out = append(out, x.Public)
			}
		}
	}
	return out
}

// nodeFor returns the node that alone answers for these addresses, or "" if every node can. It refuses addresses of different nodes.
func nodeFor(v *fsm.View, publics []string) (node fsm.NodeID, err error) {
	first := ""
	for _, p := range publics {
		switch own := fsm.NodeOfPublic(v, p); {
		case own == "" || own == node:
		case node != "":
			return "", base.Invalid("Address %s can be used only on node %s, and address %s only on node %s. Use one of them.", first, node, p, own)
		default:
			node, first = own, p
		}
	}
	return node, nil
}

// oneNode refuses addresses of a NAT gateway that are for different nodes.
func oneNode(v *fsm.View, list []fsm.NATAddress) error {
	var publics []string
	for _, a := range list {
		publics = append(publics, a.Public)
	}
	_, err := nodeFor(v, publics)
	return err
}

// suitsNode refuses an address for an interface whose instance runs on another node than the address is for.
func suitsNode(d *fsm.Draft, x fsm.Address, nic fsm.Interface, private string) error {
	nics := []fsm.Interface{nic}
	if nic.Instance != "" {
		nics = fsm.InterfacesOf(d.View(), nic.Instance)
	}
	node, err := nodeFor(d.View(), append(publicsOf(d.View(), nics, nic.ID, private), x.Public))
	if err != nil || node == "" || nic.Instance == "" {
		return err
	}
	i, _ := fsm.Instances.Read(d, nic.Instance)
	return staysOn(d, i, node, x.Public)
}

// joinsNode refuses an interface for an instance that runs on another node than the interface's addresses are for.
func joinsNode(d *fsm.Draft, n fsm.Interface, i fsm.Instance) error {
	own := publicsOf(d.View(), []fsm.Interface{n}, "", "")
	node, err := nodeFor(d.View(), append(own, publicsOf(d.View(), fsm.InterfacesOf(d.View(), i.ID), "", "")...))
	if err != nil || node == "" || len(own) == 0 {
		return err
	}
	return staysOn(d, i, node, own[0])
}

// staysOn refuses an instance that runs on another node. One that is stopped starts on the node that its addresses are for.
func staysOn(d *fsm.Draft, i fsm.Instance, node fsm.NodeID, public string) error {
	if !i.Runs() {
		fsm.Instances.Save(d, i.ID, i) // so that a start at the same time is decided again
		return nil
	}
	if i.Node != node {
		return base.Invalid("Address %s can be used only on node %s, but the instance %s is running on %s. "+
			"Stop the instance and try again. It will then start on %s.",
			public, node, i.ID, i.Node, node)
	}
	return nil
}
