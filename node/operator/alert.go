package operator

import (
	"cmp"
	"context"
	"net/url"
	"time"

	"hive/fsm"
	"hive/node/admin"
)

// Alerts returns where problems are reported. It needs no leader.
func (s *Service) Alerts() (out admin.Alerts, err error) {
	err = s.cfg.Control.View(func(v *fsm.View) error { out = s.alertsIn(v); return nil })
	return out, err
}

func (s *Service) alertsIn(v *fsm.View) admin.Alerts {
	origin := func(sealed []byte, use string) string {
		if len(sealed) == 0 {
			return ""
		}
		plain, unreadable := s.cfg.Sealer.Open(sealed, use)
		u, err := url.Parse(string(plain))
		if unreadable != nil || err != nil {
			return "an unreadable URL"
		}
		return u.Scheme + "://" + u.Host
	}
	x, _ := fsm.Alerting.Get(v, fsm.Singleton)
	out := admin.Alerts{
		Emails: x.Emails, Webhook: origin(x.Webhook, fsm.SealedAlertWebhook),
		Heartbeat: origin(x.Heartbeat, fsm.SealedAlertHeartbeat),
	}
	if until := time.Unix(x.SilentUntil, 0); x.SilentUntil > 0 && until.After(s.cfg.Clock()) {
		out.SilentUntil = until.UTC()
	}
	return out
}

// ChangeAlerts changes the destinations of alerts, or silences them.
func (o *Operator) ChangeAlerts(ctx context.Context, in admin.AlertChange) (admin.Alerts, error) {
	if err := in.Validate(); err != nil {
		return admin.Alerts{}, err
	}
	parameters := map[string]any{
		"emails": in.Emails, "silence": in.Silence, "newWebhook": in.Webhook != nil, "newHeartbeat": in.Heartbeat != nil,
	}
	err := o.decided(ctx, "ConfigureAlerts", parameters, func(d *fsm.Draft) error {
		x, _ := fsm.Alerting.Read(d, fsm.Singleton)
		if in.Emails != nil {
			x.Emails = *in.Emails
		}
		if in.Silence != nil {
			x.SilentUntil = o.cfg.Clock().Unix() + *in.Silence
		}
		err := cmp.Or(o.sealAlertURL(&x.Webhook, in.Webhook, fsm.SealedAlertWebhook),
			o.sealAlertURL(&x.Heartbeat, in.Heartbeat, fsm.SealedAlertHeartbeat))
		fsm.Alerting.Save(d, fsm.Singleton, x)
		return err
	})
	if err != nil {
		return admin.Alerts{}, err
	}
	return o.Alerts()
}

func (o *Operator) sealAlertURL(into *[]byte, text *string, use string) (err error) {
	switch {
	case text == nil:
	case *text == "":
		*into = nil
	default:
		*into, err = o.cfg.Sealer.Seal([]byte(*text), use)
	}
	return err
}

// TestAlerts sends a test message from this node.
func (o *Operator) TestAlerts(ctx context.Context) (admin.AlertTest, error) {
	reached, err := o.cfg.TestAlerts(ctx)
	return admin.AlertTest{Reached: reached}, err
}
