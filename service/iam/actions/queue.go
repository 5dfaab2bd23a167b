package actions

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"

	"hive/fsm"
)

func queueByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	x, ok := fsm.Queues.Get(v, fsm.QueueKey(owner, arn[strings.LastIndexByte(arn, ':')+1:]))
	return record{tags: x.Tags}, ok
}

func (r *request) queue(account fsm.AccountID, name string) target {
	x := target{kind: r.needs.kind("sqs", "queue"), arn: fsm.QueueARN(r.needs.region, account, name)}
	if r.view != nil && account == r.account() {
		x.record, x.found = queueByARN(r.view, account, x.arn)
	}
	return x
}

func (r *request) queueAt(url *string) target {
	account, name := fsm.ParseQueueURL(aws.ToString(url), r.account())
	if len(account) != len(r.account()) || strings.Trim(string(account), "0123456789") != "" {
		account = r.account() // the handler finds no queue
	}
	return r.queue(account, name)
}

// queueNamed returns the queue that an ARN names. The handlers accept no other spelling of it.
func (r *request) queueNamed(arn *string) target {
	if name, ok := strings.CutPrefix(aws.ToString(arn), fsm.QueueARN(r.needs.region, r.account(), "")); ok {
		return r.queue(r.account(), name)
	}
	return target{kind: r.needs.kind("sqs", "queue"), arn: aws.ToString(arn)}
}

// onQueue is the rule of an operation on the queue in its member QueueUrl. A batch needs the action of its entries.
func onQueue[In any]() rule {
	url, _ := reflect.TypeFor[In]().FieldByName("QueueUrl")
	return rule{reflect.TypeFor[In](), func(r *request, in any) {
		given, _ := reflect.ValueOf(in).Elem().FieldByIndex(url.Index).Interface().(*string)
		r.needAction(strings.TrimSuffix(r.action, "Batch"), r.queueAt(given))
	}}
}

func mappedTags(tags map[string]string) (out []fact) {
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		out = append(out, requestTag(name, tags[name])...)
	}
	return out
}

func createQueue(r *request, in *sdk.CreateQueueInput) {
	x, tags := r.queue(r.account(), aws.ToString(in.QueueName)), mappedTags(in.Tags)
	if !x.found { // as in AWS, a new queue already has its tags
		for name, value := range in.Tags {
			x.tags = append(x.tags, fsm.Tag{Key: name, Value: value})
		}
	}
	if r.need(x, tags); len(tags) > 0 {
		r.needAction("sqs:TagQueue", x, tags)
	}
}

func getQueueURL(r *request, in *sdk.GetQueueUrlInput) {
	r.need(r.queueAt(aws.String(aws.ToString(in.QueueOwnerAWSAccountId) + "/" + aws.ToString(in.QueueName))))
}

func listQueues(r *request, _ *sdk.ListQueuesInput) { r.need(r.queue(r.account(), "")) }

func tagQueue(r *request, in *sdk.TagQueueInput) { r.need(r.queueAt(in.QueueUrl), mappedTags(in.Tags)) }

func untagQueue(r *request, in *sdk.UntagQueueInput) {
	r.need(r.queueAt(in.QueueUrl), key("aws:tagkeys", in.TagKeys...))
}

// needToMove adds what a task needs on its dead-letter queue. The handler authorizes its destinations.
func (r *request) needToMove(x target) {
	r.need(x)
	for _, action := range []string{"sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:GetQueueAttributes"} {
		r.needAction(action, x)
	}
}

func startMove(r *request, in *sdk.StartMessageMoveTaskInput) {
	r.needToMove(r.queueNamed(in.SourceArn))
}

func cancelMove(r *request, in *sdk.CancelMessageMoveTaskInput) {
	name, _ := fsm.ParseMoveTaskHandle(aws.ToString(in.TaskHandle))
	r.needToMove(r.queue(r.account(), name))
}

func listMoves(r *request, in *sdk.ListMessageMoveTasksInput) {
	x := r.queueNamed(in.SourceArn)
	r.need(x)
	r.needAction("sqs:GetQueueAttributes", x)
}
