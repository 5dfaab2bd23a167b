package ec2

import (
	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// Errand is what another service of Hive adds to a request for snapshots.
type Errand struct {
	Tags []fsm.Tag // that no caller can give
	// Token has the snapshots made once, however often the request is repeated and on whichever node. "" has them made each time.
	Token string
}

// once returns the client token of a request; nil if it has none. These operations of EC2 take no token from clients.
func (e Errand) once(c *principal.Caller, operation string, now int64) *fsm.ClientToken {
	if e.Token == "" {
		return nil
	}
	return &fsm.ClientToken{Account: base.Account(c), Op: operation, Token: e.Token, Created: now}
}

// madeFor returns the snapshots that were made for a token before. If there are none, it returns the token for a new try, because the token
// of snapshots that could not be completed stays used: the next one adds an id of theirs to it.
func madeFor(v *fsm.View, token *fsm.ClientToken) (*fsm.ClientToken, []snapshotRow) {
	if token == nil {
		return nil, nil
	}
	next := *token
	for {
		used, ok := fsm.TokenUsed(v, next.Account, next.Op, next.Token)
		if !ok {
			return &next, nil
		}
		var rows []snapshotRow
		for _, id := range used.IDs {
			if x, ok := fsm.Snapshots.Get(v, fsm.SnapshotID(id)); ok && x.RecycledBy == "" {
				rows = append(rows, snapshotRow{x, fsm.TagsOf(v, id)})
			}
		}
		if len(rows) == len(used.IDs) {
			return nil, rows
		}
		next.Token += "/" + used.IDs[0]
	}
}
