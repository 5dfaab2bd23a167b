package sqs

import (
	"reflect"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"

	"hive/fsm"
	"hive/service/iam/actions"
	"hive/service/sqs/sqsfsm"
)

// permissions completes the rows of service/iam/actions/data/sqs.txt.
var permissions = &actions.Rules{
	Service: "sqs",
	ByARN:   func(r *actions.Request, arn string) actions.Target { return queueNamed(r, &arn) },
	Finders: map[string]actions.Finder{
		"queue": {ARN: queueByARN},
	},
	Operations: map[string]actions.Rule{
		"AddPermission":                onQueue[sdk.AddPermissionInput](),
		"CancelMessageMoveTask":        actions.RuleOf(cancelMove),
		"ChangeMessageVisibility":      onQueue[sdk.ChangeMessageVisibilityInput](),
		"ChangeMessageVisibilityBatch": onQueue[sdk.ChangeMessageVisibilityBatchInput](),
		"CreateQueue":                  actions.RuleOf(createQueue),
		"DeleteMessage":                onQueue[sdk.DeleteMessageInput](),
		"DeleteMessageBatch":           onQueue[sdk.DeleteMessageBatchInput](),
		"DeleteQueue":                  onQueue[sdk.DeleteQueueInput](),
		"GetQueueAttributes":           onQueue[sdk.GetQueueAttributesInput](),
		"GetQueueUrl":                  actions.RuleOf(getQueueURL),
		"ListDeadLetterSourceQueues":   onQueue[sdk.ListDeadLetterSourceQueuesInput](),
		"ListMessageMoveTasks":         actions.RuleOf(listMoves),
		"ListQueueTags":                onQueue[sdk.ListQueueTagsInput](),
		"ListQueues":                   actions.RuleOf(listQueues),
		"PurgeQueue":                   onQueue[sdk.PurgeQueueInput](),
		"ReceiveMessage":               onQueue[sdk.ReceiveMessageInput](),
		"RemovePermission":             onQueue[sdk.RemovePermissionInput](),
		"SendMessage":                  onQueue[sdk.SendMessageInput](),
		"SendMessageBatch":             onQueue[sdk.SendMessageBatchInput](),
		"SetQueueAttributes":           onQueue[sdk.SetQueueAttributesInput](),
		"StartMessageMoveTask":         actions.RuleOf(startMove),
		"TagQueue":                     actions.RuleOf(tagQueue),
		"UntagQueue":                   actions.RuleOf(untagQueue),
	},
}

func queueByARN(v *fsm.View, owner fsm.AccountID, arn string) (actions.Record, bool) {
	x, ok := sqsfsm.Queues.Get(v, sqsfsm.QueueKey(owner, arn[strings.LastIndexByte(arn, ':')+1:]))
	return actions.Record{Tags: x.Tags}, ok
}

func queueTarget(r *actions.Request, account fsm.AccountID, name string) actions.Target {
	x := actions.Target{Kind: r.Kind("sqs", "queue"), ARN: sqsfsm.QueueARN(r.Region(), account, name)}
	if r.View != nil && account == r.Account() {
		x.Record, x.Found = queueByARN(r.View, account, x.ARN)
	}
	return x
}

func queueAt(r *actions.Request, url *string) actions.Target {
	account, name := sqsfsm.ParseQueueURL(aws.ToString(url), r.Account())
	if len(account) != len(r.Account()) || strings.Trim(string(account), "0123456789") != "" {
		account = r.Account() // the handler finds no queue
	}
	return queueTarget(r, account, name)
}

// queueNamed returns the queue that an ARN names. The handlers accept no other spelling of it.
func queueNamed(r *actions.Request, arn *string) actions.Target {
	if name, ok := strings.CutPrefix(aws.ToString(arn), sqsfsm.QueueARN(r.Region(), r.Account(), "")); ok {
		return queueTarget(r, r.Account(), name)
	}
	return actions.Target{Kind: r.Kind("sqs", "queue"), ARN: aws.ToString(arn)}
}

// onQueue is the rule of an operation on the queue in its member QueueUrl. A batch needs the action of its entries.
func onQueue[In any]() actions.Rule {
	url, _ := reflect.TypeFor[In]().FieldByName("QueueUrl")
	return actions.RuleOf(func(r *actions.Request, in *In) {
		given, _ := reflect.ValueOf(in).Elem().FieldByIndex(url.Index).Interface().(*string)
		r.NeedAction(strings.TrimSuffix(r.Action, "Batch"), queueAt(r, given))
	})
}

func createQueue(r *actions.Request, in *sdk.CreateQueueInput) {
	x, tags := queueTarget(r, r.Account(), aws.ToString(in.QueueName)), actions.MappedTags(in.Tags)
	if !x.Found { // as in AWS, a new queue already has its tags
		for name, value := range in.Tags {
			x.Tags = append(x.Tags, fsm.Tag{Key: name, Value: value})
		}
	}
	if r.Need(x, tags); len(tags) > 0 {
		r.NeedAction("sqs:TagQueue", x, tags)
	}
}

func getQueueURL(r *actions.Request, in *sdk.GetQueueUrlInput) {
	r.Need(queueAt(r, aws.String(aws.ToString(in.QueueOwnerAWSAccountId)+"/"+aws.ToString(in.QueueName))))
}

func listQueues(r *actions.Request, _ *sdk.ListQueuesInput) { r.Need(queueTarget(r, r.Account(), "")) }

func tagQueue(r *actions.Request, in *sdk.TagQueueInput) {
	r.Need(queueAt(r, in.QueueUrl), actions.MappedTags(in.Tags))
}

func untagQueue(r *actions.Request, in *sdk.UntagQueueInput) {
	r.Need(queueAt(r, in.QueueUrl), actions.Key("aws:tagkeys", in.TagKeys...))
}

// needToMove adds what a task needs on its dead-letter queue. The handler authorizes its destinations.
func needToMove(r *actions.Request, x actions.Target) {
	r.Need(x)
	for _, action := range []string{"sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:GetQueueAttributes"} {
		r.NeedAction(action, x)
	}
}

func startMove(r *actions.Request, in *sdk.StartMessageMoveTaskInput) {
	needToMove(r, queueNamed(r, in.SourceArn))
}

func cancelMove(r *actions.Request, in *sdk.CancelMessageMoveTaskInput) {
	name, _ := sqsfsm.ParseMoveTaskHandle(aws.ToString(in.TaskHandle))
	needToMove(r, queueTarget(r, r.Account(), name))
}

func listMoves(r *actions.Request, in *sdk.ListMessageMoveTasksInput) {
	x := queueNamed(r, in.SourceArn)
	r.Need(x)
	r.NeedAction("sqs:GetQueueAttributes", x)
}
