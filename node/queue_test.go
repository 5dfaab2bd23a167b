package node_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/cluster"
	"hive/node/testcluster"
	"hive/service/sqs/sqsfsm"
)

type attributes = map[string]string

func (r *accessRig) createQueue(name string, with attributes) (url, arn string) {
	r.t.Helper()
	out, err := sqs.NewFromConfig(r.root).CreateQueue(r.t.Context(), &sqs.CreateQueueInput{
		QueueName: &name, Attributes: with, Tags: map[string]string{"team": name},
	})
	r.ok(out, err)
	return *out.QueueUrl, sqsfsm.QueueARN(r.root.Region, fsm.AccountID(r.account), name)
}

func (r *accessRig) sendTo(who aws.Config, url string) (any, error) {
	return sqs.NewFromConfig(who).SendMessageBatch(r.t.Context(), &sqs.SendMessageBatchInput{
		QueueUrl: &url, Entries: []types.SendMessageBatchRequestEntry{{Id: aws.String("1"), MessageBody: aws.String("hunter2")}},
	})
}

func (r *accessRig) receiveFrom(who aws.Config, url string) (*sqs.ReceiveMessageOutput, error) {
	return sqs.NewFromConfig(who).ReceiveMessage(r.t.Context(), &sqs.ReceiveMessageInput{QueueUrl: &url, WaitTimeSeconds: 20})
}

func (r *accessRig) setQueue(who aws.Config, url, name, value string) (any, error) {
	return sqs.NewFromConfig(who).SetQueueAttributes(r.t.Context(), &sqs.SetQueueAttributesInput{
		QueueUrl: &url, Attributes: attributes{name: value},
	})
}

func TestPoliciesSeeAQueueHoweverARequestNamesIt(t *testing.T) {
	t.Parallel()
	r, send := startAccess(t), "sqs:SendMessage"
	url, _ := r.createQueue("jobs", nil)
	other, _ := r.createQueue("mail", nil)
	tagged := when("StringEquals", "aws:ResourceTag/team", "jobs")
	only, except := r.user(statement("Allow", send, tagged)), r.except(send, tagged)
	for _, name := range []string{url, url + "/", "jobs", "https://sqs.us-east-1.amazonaws.com/" + r.account + "/jobs"} {
		r.ok(r.sendTo(only, name))
		r.fails("AccessDenied")(r.sendTo(except, name))
	}
	r.fails("AccessDenied")(r.sendTo(only, other))
	r.fails("AWS.SimpleQueueService.NonExistentQueue")(r.sendTo(r.root, "/x/jobs"))

	reader := r.user(statement("Allow", "ec2:*"))
	who, err := sts.NewFromConfig(reader).GetCallerIdentity(t.Context(), nil)
	r.ok(who, err)
	r.fails("AccessDenied")(r.receiveFrom(reader, url))
	r.ok(r.setQueue(r.root, url, "Policy", *policyWith(statement("Allow", "SQS:ReceiveMessage", `"Principal":{"AWS":"`+*who.Arn+`"}`))))
	r.ok(r.receiveFrom(reader, url))
	r.ok(r.setQueue(r.root, url, "Policy", *policyWith(statement("Deny", "*", `"Principal":"*"`))))
	r.fails("AccessDenied")(r.sendTo(r.root, url))
	r.fails("AccessDenied")(r.setQueue(except, url, "Policy", ""))
	r.ok(r.setQueue(r.root, url, "Policy", ""))

	out, err := cloudtrail.NewFromConfig(r.root).LookupEvents(t.Context(), &cloudtrail.LookupEventsInput{})
	r.ok(out, err)
	recorded := map[string]bool{}
	for _, e := range out.Events {
		recorded[*e.EventName] = true
	}
	if !recorded["CreateQueue"] || recorded["SendMessageBatch"] || recorded["ReceiveMessage"] {
		t.Errorf("the trail has %v", recorded)
	}
}

func TestAMessageNeedsItsKeyInEveryQueue(t *testing.T) {
	t.Parallel()
	r, ctx, queues := startAccess(t), t.Context(), statement("Allow", "sqs:*")
	dead, deadARN := r.createQueue("dead", attributes{"KmsMasterKeyId": *r.key})
	plain, plainARN := r.createQueue("plain", attributes{
		"SqsManagedSseEnabled": "false", "VisibilityTimeout": "0",
		"RedrivePolicy": fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":100}`, deadARN),
	})
	keyless, reader := r.user(queues), r.user(queues, statement("Allow", "kms:Decrypt",
		when("StringEquals", "kms:ViaService", "sqs."+r.root.Region+".amazonaws.com")))
	r.fails("KMS.AccessDeniedException")(r.sendTo(reader, dead))
	r.ok(r.sendTo(r.root, dead))
	r.fails("KMS.AccessDeniedException")(r.receiveFrom(keyless, dead))

	move := &sqs.StartMessageMoveTaskInput{SourceArn: &deadARN, DestinationArn: &plainARN}
	r.fails("AccessDenied")(sqs.NewFromConfig(r.except("sqs:SendMessage")).StartMessageMoveTask(ctx, move))
	r.ok(sqs.NewFromConfig(keyless).StartMessageMoveTask(ctx, move))
	r.fails("KMS.AccessDeniedException")(r.receiveFrom(keyless, plain))
	if out, err := r.receiveFrom(reader, plain); err != nil || len(out.Messages) != 1 {
		t.Errorf("%+v, %v", out, err)
	}
	r.ok(r.kms.DisableKey(ctx, &kms.DisableKeyInput{KeyId: r.key}))
	r.fails("KMS.DisabledException")(r.receiveFrom(r.root, plain))
	r.fails("KMS.DisabledException")(r.sendTo(r.root, dead))
}

func queueClient(n *testcluster.Node, user aws.CredentialsProvider) *sqs.Client {
	at := aws.String("http://" + net.JoinHostPort(n.IP, cluster.APIPort))
	return sqs.NewFromConfig(aws.Config{Region: testcluster.Region, BaseEndpoint: at, Credentials: user})
}

func TestMessagesAndLogsSurviveARotationAndARestore(t *testing.T) {
	t.Parallel()
	c, ctx := testcluster.Start(t, 1), t.Context()
	user := credentialsOf(t, c)
	client, bodies := queueClient(c.Nodes[0], user), []string{"small", strings.Repeat("large", 100_000)}
	url := must(client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: aws.String("jobs")})).QueueUrl
	for _, body := range bodies {
		must(client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: url, MessageBody: &body}))
	}
	createLog(t, logClient(c.Nodes[0], user), nil)
	key, dir := newKey(t, c), t.TempDir()
	rotate(t, c.Nodes[0], fsm.KeyStorage)
	made := takeBackup(t, c, admin.BackupRequest{To: &admin.BackupPlace{Directory: dir}, Data: true})
	from := must(archive.Open(ctx, must(archive.At(fsm.BackupPlace{Directory: dir}, "")), made.Name, key))
	c.Nodes[0].Stop()
	restored, _ := testcluster.Restore(t, 1, from)
	fill(t, restored.Nodes[0], from)
	out := must(queueClient(restored.Nodes[0], user).ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: url, MaxNumberOfMessages: 10}))
	if len(out.Messages) != 2 || *out.Messages[0].Body != bodies[0] || *out.Messages[1].Body != bodies[1] {
		t.Errorf("%d messages", len(out.Messages))
	}
	read := must(logClient(restored.Nodes[0], user).FilterLogEvents(ctx, &cloudwatchlogs.FilterLogEventsInput{LogGroupName: aws.String("app")}))
	if len(read.Events) != 1 || *read.Events[0].Message != "hunter2" {
		t.Errorf("%d log events", len(read.Events))
	}
}

func TestALongPollEndsWithAMessageThroughAnotherNodeOrWithItsNode(t *testing.T) {
	t.Parallel()
	c, ctx := testcluster.Start(t, 3), t.Context()
	user := credentialsOf(t, c)
	producer, consumer := queueClient(c.Nodes[0], user), queueClient(c.Nodes[2], user)
	url := must(producer.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: aws.String("jobs")})).QueueUrl
	received, began := make(chan int, 2), time.Now()
	for range 2 {
		go func() {
			out, err := consumer.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: url, WaitTimeSeconds: 20})
			if err != nil {
				t.Error(err)
				out = &sqs.ReceiveMessageOutput{}
			}
			received <- len(out.Messages)
		}()
	}
	must(producer.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: url, MessageBody: aws.String("a"), DelaySeconds: 2}))
	first := <-received
	c.Nodes[2].Stop()
	if second := <-received; first != 1 || second != 0 || time.Since(began) >= 20*time.Second {
		t.Errorf("%d and %d messages after %v", first, second, time.Since(began))
	}
}
