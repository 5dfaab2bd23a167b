package node

import (
	"context"
	"errors"
	"sync/atomic"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/internal/mailer"
	"hive/node/cluster"
	"hive/s3"
	"hive/s3/notify"
	"hive/service"
	"hive/service/logs"
)

// notifications connects the services that send notifications to their destinations.
type notifications struct {
	now       atomic.Pointer[notify.Notifier] // while it runs
	messenger service.Messenger               // set before the services start
	logs      logs.Writer                     // likewise
	mail      mailer.Mailer
}

// fromBucket returns the function with which S3 sends a bucket's message to a queue or topic.
func (x *notifications) fromBucket(region string) notify.SendFunc {
	return func(ctx context.Context, bucket, arn string, body []byte) error {
		by := principal.Service{
			Name: principal.BucketService, SourceARN: "arn:aws:s3:::" + bucket, SourceAccount: principal.AccountOf(arn),
		}
		return x.messenger.Send(ctx, by.Caller(region), arn, "Amazon S3 Notification", string(body))
	}
}

// mailServer returns the settings of the SMTP server.
func (n *Node) mailServer() (mailer.Server, error) {
	t := n.tuning.Current()
	url, err := cluster.OpenURL(n.box, cluster.KeySMTPURL, t.SMTPURL)
	return mailer.Server{URL: url, From: t.SMTPFrom}, err
}

// notifier returns the worker that delivers the event notifications of buckets where this node leads an index group.
func (n *Node) notifier(objects *s3.Service) *notify.Notifier {
	return notify.New(notify.Config{
		Region: n.cfg.Region, Control: n.control, Router: n.router, Rules: objects.NotificationRules,
		Open: n.openTargetSecret, Send: n.notify.fromBucket(n.cfg.Region), Clock: n.clock.Now, Log: n.log,
	})
}

// runNotifier delivers notifications until ctx ends.
func (n *Node) runNotifier(objects *s3.Service) func(context.Context) error {
	return func(ctx context.Context) error {
		worker := n.notifier(objects)
		n.notify.now.Store(worker)
		defer n.notify.now.Store(nil)
		return worker.Run(ctx)
	}
}

// test sends a test message to a notification target from this node.
func (x *notifications) test(ctx context.Context, target fsm.NotificationTarget) error {
	worker := x.now.Load()
	if worker == nil {
		return errors.New("this node's services are not running yet: try again in a moment")
	}
	return worker.Test(ctx, target)
}

// send sends a message to a notification target from this node.
func (x *notifications) send(ctx context.Context, target fsm.NotificationTarget, body []byte) error {
	worker := x.now.Load()
	if worker == nil {
		return errors.New("the services of this node are not running yet")
	}
	return worker.Send(ctx, target, body)
}
