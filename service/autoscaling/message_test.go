package autoscaling

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/sns/snsfsm"
)

func TestMessagesOfAGroupOutlastAnOutageAndTheGroup(t *testing.T) {
	r := newRig(t)
	ctx, web, role := t.Context(), aws.String("web"), "arn:aws:iam::"+string(ec2test.AliceID)+":role/hooks"
	topic := snsfsm.Topic{ID: "topic-1", Account: ec2test.AliceID, Name: "ops"}
	r.Must(&fsm.RaiseLevel{Level: fsm.Level}, snsfsm.Topics.Insertion(topic.Key(), topic))
	arn := snsfsm.TopicARN(ec2test.Region, topic.Account, topic.Name)
	var sent []string
	var token string
	var failure error = invalid("The topic refuses it.")
	r.scaling.cfg.Assume = func(_ context.Context, _ principal.Service, role, _ string) (*principal.Caller, error) {
		return &principal.Caller{ARN: role}, nil
	}
	r.scaling.cfg.Send = func(_ context.Context, c *principal.Caller, _, _, body string) error {
		if failure != nil {
			return failure
		}
		var m struct{ Event, LifecycleTransition, LifecycleActionToken string }
		err := json.Unmarshal([]byte(body), &m)
		sent, token = append(sent, fmt.Sprint(m.Event+m.LifecycleTransition, " ", c.ARN == role)), token+m.LifecycleActionToken
		return err
	}
	expect := func(want ...string) {
		t.Helper()
		r.settle()
		r.NoError(r.scaling.sendAll(ctx))
		if slices.Sort(sent); !slices.Equal(sent, want) {
			t.Fatalf("sent %q, want %q", sent, want)
		}
		sent = nil
	}

	r.create("web", 0, 2, 0)
	hook := &sdk.PutLifecycleHookInput{
		AutoScalingGroupName: web, LifecycleHookName: web, LifecycleTransition: aws.String(onLaunch), NotificationTargetARN: &arn, RoleARN: &role,
	}
	if _, err := r.client.PutLifecycleHook(ctx, hook); err == nil {
		t.Fatal("a hook whose test message is refused has been stored")
	}
	failure = nil
	_, err := r.client.PutLifecycleHook(ctx, hook)
	r.NoError(err)
	_, err = r.client.PutNotificationConfiguration(ctx, &sdk.PutNotificationConfigurationInput{
		AutoScalingGroupName: web, TopicARN: &arn, NotificationTypes: notificationTypes,
	})
	r.NoError(err)
	expect(testNotification+" false", testNotification+" true")

	failure = protocol.InDoubt()
	_, err = r.client.SetDesiredCapacity(ctx, &sdk.SetDesiredCapacityInput{AutoScalingGroupName: web, DesiredCapacity: aws.Int32(1)})
	r.NoError(err)
	if r.settle(); r.scaling.sendAll(ctx) == nil {
		t.Fatal("the outage is not reported")
	}
	failure = nil
	expect(onLaunch + " true")
	_, err = r.client.CompleteLifecycleAction(ctx, &sdk.CompleteLifecycleActionInput{
		AutoScalingGroupName: web, LifecycleHookName: web, LifecycleActionToken: &token, LifecycleActionResult: aws.String(proceed),
	})
	r.NoError(err)
	expect("autoscaling:EC2_INSTANCE_LAUNCH false")
	_, err = r.client.DeleteAutoScalingGroup(ctx, &sdk.DeleteAutoScalingGroupInput{AutoScalingGroupName: web, ForceDelete: aws.Bool(true)})
	r.NoError(err)
	expect("autoscaling:EC2_INSTANCE_TERMINATE false")
}
