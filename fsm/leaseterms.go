package fsm

import (
	"maps"
	"slices"
	"time"
)

// LeaseTerms say how a node may keep its guests running without a strong read. Only the node itself records them. It
// uses a term only after it is recorded, and stops using it before it records its end.
type LeaseTerms struct {
	Time int64 `cbor:"1,keyasint"` // how long a lease lasts, in ms
	// Witnesses are the nodes of which a majority can extend an instance's lease. An instance whose only witness is
	// its own node is never fenced.
	Witnesses map[InstanceID][]NodeID `cbor:"2,keyasint,omitempty"`
}

// Duration returns how long a lease lasts. t may be nil.
func (t *LeaseTerms) Duration() time.Duration {
	if t == nil {
		return LeaseTime
	}
	return max(time.Duration(t.Time)*time.Millisecond, LeaseTime)
}

// WitnessesOf returns the witnesses of an instance, or none if it depends on its node's lease. t may be nil.
func (t *LeaseTerms) WitnessesOf(id InstanceID) []NodeID {
	if t == nil {
		return nil
	}
	return t.Witnesses[id]
}

// Equal compares terms, which may be nil.
func (t *LeaseTerms) Equal(other *LeaseTerms) bool {
	if t == nil || other == nil {
		return t == other
	}
	return t.Time == other.Time && maps.EqualFunc(t.Witnesses, other.Witnesses, slices.Equal)
}

// Unfenced reports whether an instance keeps running on the node whatever the other members decide.
func (x HostLease) Unfenced(id InstanceID) bool {
	return slices.Equal(x.Terms.WitnessesOf(id), []NodeID{x.Node})
}

// WantedTerms returns the terms that suit the instances of a node, or nil while a member could not read them.
// essential says that the other voters have no majority without the node.
func WantedTerms(v *View, node NodeID, lease time.Duration, essential bool) *LeaseTerms {
	if !LevelReached(v, 3) {
		return nil
	}
	t := &LeaseTerms{Time: max(lease, LeaseTime).Milliseconds(), Witnesses: map[InstanceID][]NodeID{}}
	for id, i := range Instances.By(v, ByNode, string(node)) {
		switch {
		case !i.Runs() || i.State == InstancePending:
		case essential || i.StaysDown:
			t.Witnesses[id] = []NodeID{node}
		default:
			for _, x := range VolumesOf(v, id) {
				if x.Attachment.Device == i.RootDevice {
					t.Witnesses[id] = slices.Sorted(slices.Values(x.Replicas))
				}
			}
		}
	}
	return t
}

// GrantedInstances returns the instances of a node whose leases a witness with this state extends.
func GrantedInstances(v *View, node NodeID) (out []InstanceID) {
	if x, ok := HostLeases.Get(v, node); !ok || x.Revoked {
		return nil
	}
	for id, i := range Instances.By(v, ByNode, string(node)) {
		if i.Runs() {
			out = append(out, id)
		}
	}
	return out
}
