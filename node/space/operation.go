package space

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service"
	"hive/service/iam/actions"
)

// Operations by the beginning of their names. Every other one that changes something can grow the state.
var (
	// These free space or withdraw access, or are needed for that.
	shrinking = strings.Fields(`Abort BatchDelete Cancel Deactivate Delete Deregister Detach Disable Disassociate Purge
		Reboot Reject Release Remove Retire Revoke Stop Suspend Terminate Unassign Unlock Unsubscribe Untag`)
	// These replace a part of a record. Small ones always work: they turn off a protection from deletion, or a key.
	replacing = strings.Fields("Modify Set Update")
)

const (
	smallChange = 512
	// recordBytes is what a request adds beyond its input: keys, indexes and an event.
	recordBytes = 512
)

func hasPrefix(op string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(op, p) })
}

// Protect returns a service's handlers, which refuse growth before they change anything. So no service can omit that.
func (g *Guard) Protect(d service.Definition) protocol.Handlers {
	out := maps.Clone(d.Handlers)
	refusal := protocol.Errorf(d.API.Service.InDoubt.Status, d.API.Service.InDoubt.Code,
		"The cluster is low on disk space. Nothing was changed. Delete data, or ask your operator to add capacity.")
	for op, handler := range d.Handlers {
		if hasPrefix(op, shrinking) {
			continue
		}
		out[op] = func(ctx context.Context, c *principal.Caller, in any) (any, error) {
			if g.Limited() {
				if bytes := growth(d, op, in); bytes > 0 && !g.admit(fsm.AccountID(c.Account), bytes) {
					return nil, refusal
				}
			}
			return handler(ctx, c, in)
		}
	}
	return out
}

// Uncharged reports whether growth is limited, and an answered call could be repeated without end nevertheless.
func (g *Guard) Uncharged(c *protocol.Call) bool {
	row, _ := actions.Lookup(c.Service.Name, c.Op)
	return g.Limited() && (c.Err != nil || hasPrefix(c.Op, shrinking) || !row.Mutating())
}

// growth estimates the bytes that a call adds to the state.
func growth(d service.Definition, op string, in any) int {
	if row, _ := actions.Lookup(d.API.Service.Name, op); !row.Mutating() {
		return 0
	}
	if d.Growth != nil {
		if bytes, known := d.Growth(op, in); known {
			return bytes
		}
	}
	if bytes := sizeOf(reflect.ValueOf(in)); bytes > smallChange || !hasPrefix(op, replacing) {
		return recordBytes + bytes
	}
	return 0
}

// sizeOf returns the bytes of the texts and lists in an input. Streams do not count, because they become blobs.
func sizeOf(v reflect.Value) (bytes int) {
	switch v.Kind() {
	case reflect.Pointer:
		return sizeOf(v.Elem())
	case reflect.String:
		return v.Len()
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				bytes += sizeOf(v.Field(i))
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return v.Len()
		}
		for i := range v.Len() {
			bytes += 8 + sizeOf(v.Index(i))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			bytes += sizeOf(key) + sizeOf(value)
		}
	}
	return bytes
}
