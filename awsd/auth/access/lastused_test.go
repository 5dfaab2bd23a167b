package access

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/fsm/fsmtest"
)

func TestUsesAreOfLastingKeysAndRolesAndBounded(t *testing.T) {
	const account = "123456789012"
	group := fsmtest.New(t, fsm.Control)
	uses := NewUses(UsesConfig{Group: group, Clock: func() time.Time { return time.Now() }, Log: slog.New(slog.DiscardHandler)})
	for _, c := range []*principal.Caller{
		{Anonymous: true}, {Account: account, Root: true},
		{Account: account, AccessKey: "ASIA1", Session: &principal.Session{Kind: principal.UserSession, Issuer: "AIDA1"}},
		{Account: account, AccessKey: "ASIA2", Session: &principal.Session{Kind: principal.FederatedSession, Issuer: "AIDA1"}},
	} {
		uses.Note(c, "s3")
	}
	if len(uses.seen) != 0 {
		t.Errorf("%v", uses.seen)
	}
	uses.Note(&principal.Caller{Account: account, AccessKey: "ASIA3", Session: &principal.Session{Kind: principal.RoleSession, Issuer: "AROA1"}}, "s3")
	if _, ok := uses.seen[usedThing{account: account, role: "AROA1"}]; !ok {
		t.Errorf("%v", uses.seen)
	}
	for i := range usesAtMost + 10 {
		uses.Note(&principal.Caller{Account: account, AccessKey: fmt.Sprint("AKIA", i)}, "s3")
	}
	if len(uses.seen) != usesAtMost {
		t.Errorf("%d are remembered", len(uses.seen))
	}
	uses.Tell(t.Context()) // of keys that are none, too
	if len(uses.seen) != 0 {
		t.Errorf("%d are kept", len(uses.seen))
	}
}
