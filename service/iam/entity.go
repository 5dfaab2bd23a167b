package iam

import (
	"net/http"
	"strings"

	"hive/awsd/auth/param"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
)

// named is the name of an entity in a request.
type named struct {
	kind fsm.EntityKind
	name *string
}

func aUser(name *string) named    { return named{fsm.UserEntity, name} }
func aGroup(name *string) named   { return named{fsm.GroupEntity, name} }
func aRole(name *string) named    { return named{fsm.RoleEntity, name} }
func aProfile(name *string) named { return named{fsm.ProfileEntity, name} }

// parameter returns the name of the request's parameter, and its greatest length in characters.
func (n named) parameter() (string, int) {
	switch n.kind {
	case fsm.GroupEntity:
		return "groupName", 128
	case fsm.RoleEntity:
		return "roleName", 64
	case fsm.ProfileEntity:
		return "instanceProfileName", 128
	}
	return "userName", maxUserName
}

// valid returns the name if it is well-formed.
func (n named) valid() (string, error) {
	parameter, longest := n.parameter()
	return param.Name(n.name, parameter, longest)
}

// in returns the entity with that name in the caller's account.
func (n named) in(v *fsm.View, c *principal.Caller) (fsm.Entity, error) {
	name, err := n.valid()
	if err != nil {
		return fsm.Entity{}, err
	}
	e, ok := fsm.EntityByName(v, fsm.AccountID(c.Account), n.kind, name)
	if !ok {
		return e, fsm.Refuse(fsm.ErrNotFound, string(n.kind), name)
	}
	return e, nil
}

// changeable is in for requests that change the entity. It refuses service-linked roles, which only their service can change.
func (n named) changeable(v *fsm.View, c *principal.Caller) (fsm.Entity, error) {
	e, err := n.in(v, c)
	if err != nil || n.kind != fsm.RoleEntity {
		return e, err
	}
	role, _ := fsm.RoleByID(v, e.Account, e.ID)
	return e, own(role)
}

// own returns an error for a service-linked role.
func own(role fsm.Role) error {
	if role.ServiceLinked == "" {
		return nil
	}
	return protocol.Errorf(http.StatusBadRequest, "UnmodifiableEntity",
		"Cannot perform the operation on the protected role '%s' - this role is only modifiable by AWS", role.Name)
}

// done returns an empty answer or the error.
func done[T any](err error) (*T, error) {
	if err != nil {
		return nil, err
	}
	return new(T), nil
}

// lookedAt limits the number of records that are read for a page. So an answer can have fewer items than were asked for, or even
// none, and still a marker.
const lookedAt = 10_000

// listed collects a page of a listing. The function from yields records in order of key, beginning at start. The function pick
// converts a record, or returns false to skip it.
func listed[V, T any](p operation.Page, from func(start string, yield func(V) bool), key func(V) string, pick func(V) (T, bool)) ([]T, *string) {
	items, looked := []T{}, 0
	var last string
	var next *string
	from(p.After, func(rec V) bool {
		k := key(rec)
		if k == p.After {
			return true
		}
		if len(items) == p.Max || looked == lookedAt {
			next = operation.Token(last)
			return false
		}
		if item, ok := pick(rec); ok {
			items = append(items, item)
		}
		last, looked = k, looked+1
		return true
	})
	return items, next
}

// byName is the key for listings in order of name.
func byName[V interface{ Entity() fsm.Entity }](rec V) string {
	return strings.ToLower(rec.Entity().Name)
}

// byID is the key for listings in order of id.
func byID[V interface{ Entity() fsm.Entity }](rec V) string { return string(rec.Entity().ID) }
