package events

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"hive/fsm"
)

// Direct is an event that the state does not hold, because it tells of data that never comes there. It is lost if NATS is away, and its
// sender has to try again.
type Direct struct {
	Account    fsm.AccountID
	Source     string // "aws.ec2"
	DetailType string
	Time       time.Time
	Name       string // unique in the cluster; the event's id follows from it
	Resources  []string
	Detail     map[string]any
}

// Send publishes an event at once. It returns when NATS has it.
func (b *Bridge) Send(ctx context.Context, d Direct) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	sum := sha256.Sum256(fmt.Appendf(nil, "hive event\x00%s\x00direct\x00%s", b.cfg.Realm.Cluster, d.Name))
	e := Event{
		Version: "0", ID: uuid(sum[:]), DetailType: d.DetailType, Source: d.Source,
		Account: accountName(d.Account), Time: d.Time.UTC().Format(time.RFC3339), Region: b.cfg.Realm.Region, Resources: d.Resources, Detail: d.Detail,
	}
	text, err := e.JSON()
	if err != nil {
		return err
	}
	conn, _, err := b.dial(ctx)
	if err != nil {
		return fmt.Errorf("NATS: %w", err)
	}
	defer conn.Close()
	if err := conn.PublishMsg(&nats.Msg{Subject: e.Subject(), Data: text, Header: nats.Header{nats.MsgIdHdr: {e.ID}}}); err != nil {
		return fmt.Errorf("NATS: %w", err)
	}
	return conn.FlushWithContext(ctx)
}
