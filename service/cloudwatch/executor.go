package cloudwatch

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service"
)

// Executor implements Actions.
type Executor struct {
	service.Env
	EC2       service.Client
	Send      func(ctx context.Context, target fsm.NotificationTarget, body []byte) error
	Messenger *service.Messenger
}

// Publish implements Actions.
func (a Executor) Publish(ctx context.Context, alarm, topic, subject string, body []byte) error {
	by := principal.Service{Name: principal.MetricService, SourceARN: alarm, SourceAccount: principal.AccountOf(alarm)}
	return a.Messenger.Send(ctx, by.Caller(a.Region), topic, subject, string(body))
}

// Tell implements Actions.
func (a Executor) Tell(ctx context.Context, target fsm.NotificationTarget, body []byte) error {
	return a.Send(ctx, target, body)
}

// Instance stops, terminates or reboots an instance as CloudWatch's service-linked role, or recovers it.
func (a Executor) Instance(ctx context.Context, account fsm.AccountID, id, what string) (done bool, err error) {
	var i fsm.Instance
	if err := a.Control.View(func(v *fsm.View) error {
		i, _ = fsm.Instances.Get(v, fsm.InstanceID(id))
		return nil
	}); err != nil {
		return false, err
	}
	if i.Account != account || i.State == fsm.InstanceTerminated || i.State == fsm.InstanceShuttingDown {
		return true, fmt.Errorf("the instance %s no longer exists", id)
	}
	if what == "recover" {
		return a.recoverInstance(ctx, &i)
	}
	by := principal.Service{Name: principal.AlarmService, SourceAccount: string(account)}
	c, err := a.AssumeLinked(ctx, by, principal.LinkedRoleARN(by.SourceAccount, by.Name), "CloudWatchAlarm")
	if err != nil {
		return false, err
	}
	switch ids := []string{id}; what {
	case "terminate":
		_, err = a.EC2.Call(ctx, c, "TerminateInstances", &ec2.TerminateInstancesInput{InstanceIds: ids})
	case "reboot":
		_, err = a.EC2.Call(ctx, c, "RebootInstances", &ec2.RebootInstancesInput{InstanceIds: ids})
	default:
		_, err = a.EC2.Call(ctx, c, "StopInstances", &ec2.StopInstancesInput{InstanceIds: ids})
	}
	return err == nil, err
}

// recoverInstance stops an instance, also on a lost node, and starts it again. As in AWS, that is EC2's own work for
// the account: the service-linked role may not start instances.
func (a Executor) recoverInstance(ctx context.Context, i *fsm.Instance) (done bool, err error) {
	owner, ids := principal.RootOf(string(i.Account), a.Region), []string{string(i.ID)}
	switch i.State {
	case fsm.InstanceStopped:
		_, err = a.EC2.Call(ctx, owner, "StartInstances", &ec2.StartInstancesInput{InstanceIds: ids})
		return err == nil, err
	case fsm.InstanceRunning:
		_, err = a.EC2.Call(ctx, owner, "StopInstances", &ec2.StopInstancesInput{InstanceIds: ids, Force: aws.Bool(true)})
	}
	return false, err // it is stopping
}
