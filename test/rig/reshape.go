package rig

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"hive/node/admin"
)

// IndexGroups returns the index groups as `hive index list` does.
func (n *Node) IndexGroups(ctx context.Context) (all []admin.IndexGroup, err error) {
	err = n.Admin().Do(ctx, "GET", "/v1/index", nil, &all)
	return all, err
}

// IndexAtRest returns the index groups, or an error while one is splitting, moving or unavailable.
func (n *Node) IndexAtRest(ctx context.Context) ([]admin.IndexGroup, error) {
	all, err := n.IndexGroups(ctx)
	for _, g := range all {
		if g.State != admin.IndexReady || g.Error != "" { // with an error, Keys is no count
			return all, fmt.Errorf("%+v", g)
		}
	}
	return all, err
}

// SplitIndex begins a split at BUCKET/KEY, in whichever group has that key.
func (n *Node) SplitIndex(ctx context.Context, at string) (split admin.IndexSplit, err error) {
	all, err := n.IndexGroups(ctx)
	for _, g := range all {
		refusal := n.Admin().Do(ctx, "POST", "/v1/index/split", admin.IndexSplit{Group: g.Group, At: at}, &split)
		if refusal == nil {
			return split, nil
		}
		err = errors.Join(err, refusal)
	}
	return split, err
}

// MoveReplica begins to move a random replica of a group to a random node that has none.
func (n *Node) MoveReplica(ctx context.Context, g admin.IndexGroup, r *rand.Rand) (move admin.IndexMove, err error) {
	status, err := n.Status(ctx)
	if err != nil {
		return move, err
	}
	err = fmt.Errorf("%s is on every node", g.Group)
	for _, i := range r.Perm(len(status.Members) * len(g.Nodes)) { // most pairs would leave the zones uneven
		move = admin.IndexMove{Group: g.Group, From: g.Nodes[i%len(g.Nodes)], To: status.Members[i/len(g.Nodes)].Node}
		if err = n.Admin().Do(ctx, "POST", "/v1/index/move", move, nil); err == nil {
			break
		}
	}
	return move, err
}
