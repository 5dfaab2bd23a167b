package notify

import (
	"context"
	"strings"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// SendFunc sends a message about a bucket to a queue or topic of the bucket's owner.
type SendFunc func(ctx context.Context, bucket, arn string, body []byte) error

// isDestination reports whether a target stands for a queue or a topic. Its name is then an ARN.
func isDestination(target string) bool { return strings.HasPrefix(target, "arn:") }

// targetNamed returns an operator's target, or the one that stands for a queue or a topic.
func (n *Notifier) targetNamed(v *fsm.View, name string) (fsm.NotificationTarget, bool) {
	if !isDestination(name) {
		return fsm.NotificationTargets.Get(v, name)
	}
	owner := fsm.AccountID(principal.AccountOf(name))
	return fsm.NotificationTarget{Name: name, Account: owner}, fsm.HasDestination(v, n.cfg.Region, owner, name)
}

// destination sends messages to a queue or a topic.
type destination struct {
	cfg *Config
	arn string
}

// send drops a message that the destination's policy or key refuses, as AWS does.
func (d destination) send(ctx context.Context, m *message) error {
	bucket, _ := fsm.ObjectID(m.order).Split()
	err := d.cfg.Send(ctx, string(bucket), d.arn, m.body)
	if protocol.IsFinal(err) {
		d.cfg.Log.Debug("notification dropped: its destination refuses it", "bucket", bucket, "destination", d.arn, "err", err)
		return nil
	}
	return err
}

func (destination) close() {}
