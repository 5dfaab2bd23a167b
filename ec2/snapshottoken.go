package ec2

import (
	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// serviceToken returns the idempotency token of another service's request, or nil if token is empty.
func serviceToken(c *principal.Caller, operation, token string, now int64) *fsm.ClientToken {
	if token == "" {
		return nil
	}
	return &fsm.ClientToken{Account: base.Account(c), Op: operation, Token: token, Created: now}
}

// snapshotsForToken returns the snapshots that were created with a token, or else the token for a new attempt. The
// token of failed snapshots stays used, so the next attempt appends one of their ids to it.
func snapshotsForToken(v *fsm.View, token *fsm.ClientToken) (*fsm.ClientToken, []snapshotRow) {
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
