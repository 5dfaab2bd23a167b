package sqs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"

	"hive/index/indextest"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

func redrive(target string, receives int) string {
	return fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":"%d"}`, target, receives)
}

// kill sends messages and lets them fail until they are dead letters.
func (q testQueue) kill(bodies ...string) {
	q.T.Helper()
	q.send(bodies...)
	q.expect(10, bodies...)
	q.wait(30 * time.Second)
	q.expect(10)
}

func (q testQueue) startMove(in sdk.StartMessageMoveTaskInput) (*sdk.StartMessageMoveTaskOutput, error) {
	in.SourceArn = aws.String(q.arn())
	return q.StartMessageMoveTask(q.T.Context(), &in)
}

// advance runs one interval of the queue's task, and checks "STATUS MOVED FAILURE".
func (q testQueue) advance(want string) {
	q.T.Helper()
	q.NoError(q.service.advance(q.T.Context(), q.record()))
	out, err := q.ListMessageMoveTasks(q.T.Context(), &sdk.ListMessageMoveTasksInput{SourceArn: aws.String(q.arn())})
	q.NoError(err)
	task := out.Results[0]
	q.equal(strings.TrimSpace(fmt.Sprint(*task.Status, " ", task.ApproximateNumberOfMessagesMoved, " ", aws.ToString(task.FailureReason))), want)
}

func TestDeadLettersReturnToTheirSourcesInOrder(t *testing.T) {
	r := newRig(t)
	dead, large := r.create("dead.fifo"), strings.Repeat("a", 9000)
	r.fails("InvalidParameterValue")(dead.startMove(sdk.StartMessageMoveTaskInput{}))
	one, two := r.create("1.fifo", "RedrivePolicy", redrive(dead.arn(), 1)), r.create("2.fifo", "RedrivePolicy", redrive(dead.arn(), 1))
	one.kill("a1", large)
	two.kill("a3")
	one.counts("0 0 0")
	got := dead.expect(1, "a1")[0]
	r.equal(got.Attributes["DeadLetterQueueSourceArn"]+" "+got.Attributes["ApproximateReceiveCount"], one.arn()+" 2")
	r.ok(dead.hide(got, 0))

	r.ok(dead.startMove(sdk.StartMessageMoveTaskInput{MaxNumberOfMessagesPerSecond: aws.Int32(2)}))
	r.fails("UnsupportedOperation")(dead.startMove(sdk.StartMessageMoveTaskInput{}))
	dead.advance("RUNNING 2")
	dead.advance("COMPLETED 3")
	back := one.expect(10, "a1", large)[0]
	if *back.MessageId == *got.MessageId || back.Attributes["ApproximateReceiveCount"] != "1" {
		t.Errorf("it is not a new message: %+v", back.Attributes)
	}
	two.expect(10, "a3")
	dead.counts("0 0 0")
}

func TestAMoveFailsForAMessageWithoutASourceAndCanBeCancelled(t *testing.T) {
	r := newRig(t)
	dead, other := r.create("dead"), r.create("other")
	r.create("jobs", "RedrivePolicy", redrive(dead.arn(), 1))
	dead.send("a", "b")
	r.ok(dead.startMove(sdk.StartMessageMoveTaskInput{}))
	dead.advance("FAILED 0 CouldNotDetermineMessageSource")
	r.wait(moveVisibility)
	task, err := dead.startMove(sdk.StartMessageMoveTaskInput{DestinationArn: aws.String(other.arn()), MaxNumberOfMessagesPerSecond: aws.Int32(1)})
	r.NoError(err)
	dead.advance("RUNNING 1")
	cancel := &sdk.CancelMessageMoveTaskInput{TaskHandle: task.TaskHandle}
	r.ok(r.CancelMessageMoveTask(t.Context(), cancel))
	r.fails("ResourceNotFoundException")(r.CancelMessageMoveTask(t.Context(), cancel))
	other.counts("1 0 0")
	dead.counts("1 0 0")
}

func TestADeadLetterIsNeitherLostNorDoubledWhenItsMoveIsInterrupted(t *testing.T) {
	r, ctx := newRigAt(t, (*indextest.Index).Elsewhere), t.Context()
	q, dead := r.create("a"), r.create("b")
	if q.record().ID > dead.record().ID {
		q, dead = dead, q
	}
	r.ok(q.set("RedrivePolicy", redrive(dead.arn(), 1)))
	deadGroup := r.index.Split(sqsfsm.QueueObject(dead.record().ID))
	r.index.SetUnreachable(deadGroup, true)
	q.kill("a")
	q.counts("0 1 0")
	r.index.SetUnreachable(deadGroup, false)
	r.wait(30 * time.Second)

	taken, err := r.service.cfg.Messages.Receive(ctx, messages.Request{Queue: q.record().ID, Most: 1})
	r.NoError(err)
	all, err := r.service.newDecoder(q.record(), nil).decodeAll(ctx, taken)
	r.NoError(err)
	for range 2 { // as after a failure between the two writes
		r.NoError(r.service.transfer(ctx, q.record(), dead.record(), all, true))
	}
	q.counts("0 0 0")
	dead.expect(10, "a")
}

func TestMessagesStayWhileTheDeadLetterQueueIsGone(t *testing.T) {
	r := newRig(t)
	dead := r.create("dead")
	q := r.create("jobs", "RedrivePolicy", redrive(dead.arn(), 1))
	r.ok(r.DeleteQueue(t.Context(), &sdk.DeleteQueueInput{QueueUrl: dead.url}))
	q.send("a")
	for range 3 {
		q.expect(1, "a")
		r.wait(30 * time.Second)
	}
}
