package node_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

// admits returns a policy that lets a service send for one resource.
func admits(service, source string) string {
	principal := `"Principal":{"Service":"` + service + `.amazonaws.com"}`
	return *policyWith(statement("Allow", "sqs:SendMessage", principal, when("ArnEquals", "aws:SourceArn", source)))
}

// createTopic returns a topic, and the URL of a queue that is subscribed to it.
func (r *accessRig) createTopic(name string, with attributes) (arn *string, queue string) {
	r.t.Helper()
	out, err := sns.NewFromConfig(r.root).CreateTopic(r.t.Context(), &sns.CreateTopicInput{Name: &name, Attributes: with})
	r.ok(out, err)
	queue, to := r.createQueue(name, attributes{"Policy": admits("sns", *out.TopicArn)})
	r.ok(r.subscribe(r.root, out.TopicArn, to, nil))
	return out.TopicArn, queue
}

func (r *accessRig) subscribe(who aws.Config, topic *string, endpoint string, with attributes) (any, error) {
	protocol := "sqs"
	if strings.HasPrefix(endpoint, "https:") {
		protocol = "https"
	}
	return sns.NewFromConfig(who).Subscribe(r.t.Context(), &sns.SubscribeInput{
		TopicArn: topic, Protocol: &protocol, Endpoint: &endpoint, Attributes: with,
	})
}

func (r *accessRig) publish(who aws.Config, topic *string) (any, error) {
	return sns.NewFromConfig(who).Publish(r.t.Context(), &sns.PublishInput{TopicArn: topic, Message: aws.String("hunter2")})
}

// arrives takes the next message of a queue, which must contain a text.
func (r *accessRig) arrives(queue, text string) {
	r.t.Helper()
	out, err := r.receiveFrom(r.root, queue)
	if err != nil || len(out.Messages) != 1 {
		r.t.Fatalf("no message with %s: %v", text, err)
	}
	m := out.Messages[0]
	if !strings.Contains(*m.Body, text) {
		r.t.Errorf("got %s, want %s", *m.Body, text)
	}
	r.ok(sqs.NewFromConfig(r.root).DeleteMessage(r.t.Context(), &sqs.DeleteMessageInput{QueueUrl: &queue, ReceiptHandle: m.ReceiptHandle}))
}

func TestATopicNeedsPermissionsOfItsPublisherAndOfEachQueue(t *testing.T) {
	t.Parallel()
	r := startAccess(t)
	topic, queue := r.createTopic("news", attributes{"KmsMasterKeyId": *r.key})
	closed, closedARN := r.createQueue("closed", attributes{"Policy": admits("sns", *topic+"2")})
	dead, deadARN := r.createQueue("dead", attributes{"Policy": admits("sns", *topic)})
	r.ok(r.subscribe(r.root, topic, closedARN, attributes{"RedrivePolicy": fmt.Sprintf(`{"deadLetterTargetArn":%q}`, deadARN)}))
	r.fails("AuthorizationError")(r.publish(r.user(statement("Allow", "kms:*")), topic)) // despite the default policy
	r.fails("KMSAccessDenied")(r.publish(r.user(statement("Allow", "sns:Publish")), topic))
	r.ok(r.publish(r.user(statement("Allow", "sns:Publish"), statement("Allow", "kms:*")), topic))
	r.arrives(queue, "hunter2")
	r.arrives(dead, "hunter2")
	if out, err := sqs.NewFromConfig(r.root).ReceiveMessage(t.Context(), &sqs.ReceiveMessageInput{QueueUrl: &closed}); err != nil || len(out.Messages) > 0 {
		t.Errorf("%+v, %v", out, err)
	}

	// Nothing is sent to these URLs, because no instance may reach a loopback address.
	limited := r.user(statement("Allow", "sns:Subscribe", when("StringLike", "sns:Endpoint", "https://127.0.0.1*")))
	r.fails("AuthorizationError")(r.subscribe(limited, topic, "https://127.0.0.1:hunter2@127.0.0.2/", nil))
	r.ok(r.subscribe(limited, topic, "https://me:hunter2@127.0.0.1/", nil))
	out, err := cloudtrail.NewFromConfig(r.root).LookupEvents(t.Context(), &cloudtrail.LookupEventsInput{})
	r.ok(out, err)
	for _, e := range out.Events {
		if strings.Contains(*e.CloudTrailEvent, "hunter2") {
			t.Errorf("the trail has %s", *e.CloudTrailEvent)
		}
	}
}

func TestBucketsAndAlarmsNotifyQueuesAndTopics(t *testing.T) {
	t.Parallel()
	r, ctx, bucket := startAccess(t), t.Context(), aws.String("uploads")
	topic, fromTopic := r.createTopic("news", nil)
	queue, queueARN := r.createQueue("uploads", nil)
	objects := s3.NewFromConfig(r.root, func(o *s3.Options) { o.UsePathStyle = true })
	r.ok(objects.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: bucket, CreateBucketConfiguration: &s3types.CreateBucketConfiguration{
		LocationConstraint: s3types.BucketLocationConstraint(r.root.Region),
	}}))
	want := &s3types.NotificationConfiguration{
		QueueConfigurations: []s3types.QueueConfiguration{{QueueArn: &queueARN, Events: []s3types.Event{"s3:ObjectCreated:*"}}},
	}
	configure := &s3.PutBucketNotificationConfigurationInput{Bucket: bucket, NotificationConfiguration: want}
	r.fails("InvalidArgument")(objects.PutBucketNotificationConfiguration(ctx, configure))
	r.ok(r.setQueue(r.root, queue, "Policy", admits("s3", "arn:aws:s3:::uploads")))
	want.TopicConfigurations = []s3types.TopicConfiguration{{TopicArn: topic, Events: []s3types.Event{"s3:ObjectRemoved:*"}}}
	r.ok(objects.PutBucketNotificationConfiguration(ctx, configure))
	r.arrives(queue, "s3:TestEvent")
	r.arrives(fromTopic, "s3:TestEvent")
	put(t, objects, *bucket, "a.jpg")
	r.arrives(queue, `"eventName":"ObjectCreated:Put"`)
	r.ok(objects.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: bucket, Key: aws.String("a.jpg")}))
	r.arrives(fromTopic, "ObjectRemoved:Delete")

	watch, name := cloudwatch.NewFromConfig(r.root), aws.String("errors")
	r.ok(watch.PutMetricAlarm(ctx, &cloudwatch.PutMetricAlarmInput{
		AlarmName: name, Namespace: aws.String("Shop"), MetricName: name, Statistic: "Sum", Period: aws.Int32(60), TreatMissingData: aws.String("breaching"),
		EvaluationPeriods: aws.Int32(1), Threshold: aws.Float64(1), ComparisonOperator: "GreaterThanThreshold", AlarmActions: []string{*topic},
	}))
	r.ok(watch.SetAlarmState(ctx, &cloudwatch.SetAlarmStateInput{AlarmName: name, StateValue: "ALARM", StateReason: name}))
	r.arrives(fromTopic, `"Subject":"ALARM: \"errors\" in `)
}
