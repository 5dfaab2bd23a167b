package operator

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"slices"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
)

// scrapeTokenBytes is how many random bytes a token has.
const scrapeTokenBytes = 32

// ScrapeToken returns the token with which monitoring reads the metrics of all nodes. It makes one if there is none.
func (o *Operator) ScrapeToken(ctx context.Context, in admin.ScrapeTokenRequest) (out admin.ScrapeToken, err error) {
	out.CA = string(o.cfg.CA())
	err = o.decided(ctx, "CreateMetricsToken", map[string]any{}, func(d *fsm.Draft) error {
		out.Targets = scrapeTargets(d.View(), o.cfg.APIPort)
		if have, ok := fsm.ScrapeTokenOf(d.View()); ok && !in.Rotate {
			if token, err := o.cfg.Sealer.Open(have.Token, fsm.ScrapeTokenContext); err == nil {
				out.Token = string(token)
				return nil
			} // it is of the cluster whose backup was restored
		}
		raw := make([]byte, scrapeTokenBytes)
		if _, err := io.ReadFull(o.cfg.Rand, raw); err != nil {
			return fmt.Errorf("generate a token: %w", err)
		}
		out.Token = base64.RawURLEncoding.EncodeToString(raw)
		sealed, err := o.cfg.Sealer.Seal([]byte(out.Token), fsm.ScrapeTokenContext)
		fsm.SaveScrapeToken(d, fsm.ScrapeToken{Token: sealed, Created: o.cfg.Clock().Unix()})
		return err
	})
	return out, err
}

// scrapeTargets lists the members that serve all AWS services on one port. The others have no such page.
func scrapeTargets(v *fsm.View, port string) []admin.ScrapeTarget {
	out := []admin.ScrapeTarget{}
	for _, m := range fsm.Members.Scan(v, "") {
		host, _, err := net.SplitHostPort(m.Addr)
		if err == nil && slices.Contains(m.Caps, cluster.CapAPI) {
			out = append(out, admin.ScrapeTarget{Node: string(m.ID), Addr: net.JoinHostPort(host, port), Zone: m.Zone})
		}
	}
	return out
}
