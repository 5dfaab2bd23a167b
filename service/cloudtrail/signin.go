package cloudtrail

import (
	"context"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// SignedIn records that somebody has signed in at the web console, or has tried to with the name of a user who exists. The event has
// CloudTrail's form of ConsoleLogin. why is "" for a success.
func (t *Trail) SignedIn(ctx context.Context, c *principal.Caller, why string) {
	outcome, e := "Success", fsm.AuditEvent{
		Account: fsm.AccountID(c.Account), ID: t.uuid(), Time: t.cfg.Clock().UnixMilli(), RequestID: t.uuid(), Index: t.index(),
		Source: "signin.amazonaws.com", Name: "ConsoleLogin", Principal: clean(c.ARN), Type: identityType("", c), PrincipalID: clean(c.UserID),
		UserName: clean(c.UserName), AccessKey: c.AccessKey, SourceIP: clean(c.SourceIP), UserAgent: clean(c.UserAgent), Node: t.cfg.Node,
	}
	if c.Session != nil {
		e.Issuer, e.MFA = c.Session.IssuerARN, !c.Session.MFA.IsZero()
	}
	if why != "" {
		outcome, e.Message = "Failure", clean(why)
	}
	e.Response = []byte(`{"ConsoleLogin":"` + outcome + `"}`)
	t.keep(ctx, []fsm.AuditEvent{e}, why == "")
}
