package service

import (
	"context"
	"strings"
	"unicode"

	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"hive/awsd/auth/principal"
)

// Messenger sends the notifications of services to accounts' queues and topics.
type Messenger struct{ SQS, SNS Client }

// maxSubject is the longest subject that SNS takes, in characters.
const maxSubject = 99

// Send sends a message to the queue or topic with an ARN. Only a topic gets the subject.
func (m *Messenger) Send(ctx context.Context, c *principal.Caller, arn, subject, body string) (err error) {
	if to, _ := principal.ParseARN(arn); to.Service == "sqs" && to.Region == c.Region {
		url := "/" + to.Account + "/" + to.Resource
		_, err = m.SQS.Call(ctx, c, "SendMessage", &sqs.SendMessageInput{QueueUrl: &url, MessageBody: &body})
		return err
	}
	short := []rune(strings.Join(strings.FieldsFunc(subject, unicode.IsControl), " "))
	subject = string(short[:min(len(short), maxSubject)])
	_, err = m.SNS.Call(ctx, c, "Publish", &sns.PublishInput{TopicArn: &arn, Subject: &subject, Message: &body})
	return err
}
