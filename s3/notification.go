package s3

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/index"
	"hive/s3/notify"
)

// This file has the notification configurations of buckets. notificationrule.go checks them, and package notify acts on them.

func notificationOf(bucket, expected *string) configuration {
	return configuration{bucket: bucket, expected: expected, operation: notify.Operation}
}

// PutBucketNotificationConfiguration replaces what a bucket asks for. Configurations without an ID get one. Queues and topics get a test
// message.
func (s *Service) PutBucketNotificationConfiguration(ctx context.Context, c *principal.Caller, in *sdk.PutBucketNotificationConfigurationInput) (*sdk.PutBucketNotificationConfigurationOutput, error) {
	want, q := in.NotificationConfiguration, notificationOf(in.Bucket, in.ExpectedBucketOwner)
	if want == nil {
		return nil, malformedXML.with()
	}
	b, err := s.bucket(ctx, c, in.Bucket, in.ExpectedBucketOwner)
	if err != nil {
		return nil, err
	}
	all := destinations(want)
	if len(all) == 0 && want.EventBridgeConfiguration == nil {
		return &sdk.PutBucketNotificationConfigurationOutput{}, s.unconfigure(ctx, c, q, nil)
	}
	if err := s.nameDestinations(all); err != nil {
		return nil, err
	}
	if err := s.checkDestinations(b.Owner, all, aws.ToBool(in.SkipDestinationValidation)); err != nil {
		return nil, err
	}
	test, err := s.testEvent(ctx, *in.Bucket)
	if err == nil && !aws.ToBool(in.SkipDestinationValidation) {
		err = s.testDestinations(ctx, *in.Bucket, all, test)
	}
	if err != nil {
		return nil, err
	}
	if err := s.configure(ctx, c, q, in, nil); err != nil || len(all) == 0 {
		return &sdk.PutBucketNotificationConfigurationOutput{}, err
	}
	return &sdk.PutBucketNotificationConfigurationOutput{}, s.notifyFromNow(ctx, *in.Bucket, all, test)
}

func (s *Service) testEvent(ctx context.Context, bucket string) ([]byte, error) {
	request := ""
	if o := fsm.OriginOf(ctx); o != nil {
		request = o.Request
	}
	return notify.TestEvent(s.cfg.Clock(), bucket, request)
}

// testDestinations sends the test message to each queue and topic, and refuses one that does not take it.
func (s *Service) testDestinations(ctx context.Context, bucket string, all []destination, test []byte) error {
	tested := map[string]bool{}
	for _, d := range all {
		if !d.own || tested[d.arn] {
			continue
		}
		tested[d.arn] = true
		if err := s.cfg.Notify(ctx, bucket, d.arn, test); protocol.IsFinal(err) {
			return invalidArgument.says("Unable to validate the following destination configurations", "ArgumentName1", d.arn,
				"ArgumentValue1", "The destination "+d.kind.noun+" does not allow S3 to publish notifications from this bucket: "+err.Error())
		} else if err != nil {
			return err
		}
	}
	return nil
}

// notifyFromNow has the index groups keep their notices, so that no change after the request is missed. The first group sends the test
// messages of targets.
func (s *Service) notifyFromNow(ctx context.Context, bucket string, all []destination, test []byte) error {
	var tests []fsm.Postponed
	told := map[string]bool{}
	for i := range all {
		if name := all[i].target; name != "" && !told[name] && all[i].kind.tested {
			told[name] = true
			tests = append(tests, fsm.Postponed{Target: name, Order: bucket, Body: test})
		}
	}
	var first sync.Once
	var sender fsm.GroupID
	return s.eachGroup(ctx, fsm.BucketSpan(fsm.BucketName(bucket)), func(ctx context.Context, g index.Group) error {
		first.Do(func() { sender = g.ID() })
		cmd := &fsm.NeedNotices{Now: s.now()}
		if g.ID() == sender {
			cmd.Messages = tests
		}
		return g.Propose(ctx, cmd)
	})
}

// errNoNotifications stands for a bucket without a configuration.
var errNoNotifications = errors.New("no notifications")

func (s *Service) GetBucketNotificationConfiguration(ctx context.Context, c *principal.Caller, in *sdk.GetBucketNotificationConfigurationInput) (*sdk.GetBucketNotificationConfigurationOutput, error) {
	found, _, err := s.configured(ctx, c, notificationOf(in.Bucket, in.ExpectedBucketOwner), errNoNotifications)
	if errors.Is(err, errNoNotifications) {
		return &sdk.GetBucketNotificationConfigurationOutput{}, nil
	} else if err != nil {
		return nil, err
	}
	x := found.(*sdk.PutBucketNotificationConfigurationInput).NotificationConfiguration //nolint:forcetypeassert // see configured
	return &sdk.GetBucketNotificationConfigurationOutput{
		EventBridgeConfiguration: x.EventBridgeConfiguration, LambdaFunctionConfigurations: x.LambdaFunctionConfigurations,
		QueueConfigurations: x.QueueConfigurations, TopicConfigurations: x.TopicConfigurations,
	}, nil
}

// NotificationRules returns what a bucket's configuration asks for.
func (s *Service) NotificationRules(config fsm.BucketConfig) ([]notify.Rule, error) {
	in, err := s.parsed.read(notify.Operation, config.Text)
	if err != nil {
		return nil, err
	}
	var out []notify.Rule
	for _, d := range destinations(in.(*sdk.PutBucketNotificationConfigurationInput).NotificationConfiguration) { //nolint:forcetypeassert // see configured
		if name, minIO := d.name(); name != "" {
			r := notify.Rule{ID: aws.ToString(*d.id), Target: name, MinIO: minIO, Prefix: d.filtered("prefix"), Suffix: d.filtered("suffix")}
			if !minIO {
				r.ARN = d.arn
			}
			for _, e := range d.events {
				r.Events = append(r.Events, string(e))
			}
			out = append(out, r)
		}
	}
	return out, nil
}

// originIn returns the context for the change by an upload. An upload by an HTML form has events of its own, and is otherwise a PutObject.
func originIn(ctx context.Context, body io.Reader) context.Context {
	o := fsm.OriginOf(ctx)
	if form, ok := body.(interface{ Posted() bool }); !ok || !form.Posted() || o == nil {
		return ctx
	}
	posted := *o
	posted.Op = notify.PostReason
	return fsm.WithOrigin(ctx, &posted)
}
