package actions

import (
	"slices"
	"strings"

	"hive/fsm"
)

// related appends the resources of a type of EC2 that the arguments name, also by an association, an attachment or a
// public address: TYPE.of(Member[,Member]).
func related(t *targets, e *env, dst []Target) []Target {
	before := len(dst)
	for i := range t.args {
		for _, name := range t.args[i].values(e, "") {
			for _, id := range e.behind(LastOf(name)) {
				if prefixOf(id) == t.Kind.id {
					dst = append(dst, t.Kind.named(e, id))
				}
			}
		}
	}
	return t.orAny(e, dst, len(dst)-before)
}

// prefixOf returns the part of an id that tells its type: "eni-attach".
func prefixOf(id string) string { return id[:max(0, strings.LastIndexByte(id, '-'))] }

// behind returns the ids of the resources that a name stands for, or else the name.
func (e *env) behind(name string) []string {
	if e.View == nil {
		return []string{name}
	}
	switch prefixOf(name) {
	case "", "eipassoc":
		return e.behindAddress(name)
	case "eni-attach", "eni-perm":
		return e.behindAttachment(name)
	case "rtbassoc":
		return e.behindRouteAssociation(name)
	case "aclassoc":
		return e.behindACLAssociation(name)
	case "subnet-cidr-assoc", "vpc-cidr-assoc":
		return e.behindBlock(name)
	}
	return []string{name}
}

func (e *env) behindAddress(name string) []string {
	for _, x := range fsm.Addresses.By(e.View, fsm.ByAccount, e.Caller.Account) {
		if name != "" && (x.Public == name || x.Association == name) {
			return []string{string(x.ID), string(x.Interface)}
		}
	}
	return nil
}

func (e *env) behindAttachment(id string) []string {
	is := func(p fsm.InterfacePermission) bool { return p.ID == id }
	for _, x := range fsm.Interfaces.By(e.View, fsm.ByAccount, e.Caller.Account) {
		if x.AttachmentID() == id || slices.ContainsFunc(x.Permissions, is) {
			return []string{string(x.ID), string(x.Instance)}
		}
	}
	return nil
}

func (e *env) behindRouteAssociation(id string) []string {
	for _, x := range fsm.RouteTables.By(e.View, fsm.ByAccount, e.Caller.Account) {
		for _, a := range x.Associations {
			if a.ID == id {
				return []string{string(x.ID), string(a.Subnet), string(a.Gateway)}
			}
		}
	}
	return nil
}

func (e *env) behindACLAssociation(id string) []string {
	for _, x := range fsm.NetworkACLs.By(e.View, fsm.ByAccount, e.Caller.Account) {
		for _, a := range x.Associations {
			if a.ID == id {
				return []string{string(a.Subnet)}
			}
		}
	}
	return []string{string(fsm.SubnetOfImplied(id))}
}

func (e *env) behindBlock(id string) []string {
	for _, x := range fsm.Subnets.By(e.View, fsm.ByAccount, e.Caller.Account) {
		if x.Six != nil && x.Six.ID == id {
			return []string{string(x.ID)}
		}
	}
	for _, x := range fsm.VPCs.By(e.View, fsm.ByAccount, e.Caller.Account) {
		if slices.ContainsFunc(slices.Concat(x.Blocks, x.Six), func(b fsm.VPCBlock) bool { return b.ID == id }) {
			return []string{string(x.ID)}
		}
	}
	return nil
}
