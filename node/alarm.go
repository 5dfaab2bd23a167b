package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsec2 "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/auth/principal"
	"hive/ec2"
	"hive/fsm"
)

// alarmActions implements cloudwatch.Actions.
type alarmActions struct{ n *Node }

// Tell sends a message to a notification target from this node.
func (a alarmActions) Tell(ctx context.Context, target fsm.NotificationTarget, body []byte) error {
	worker := a.n.notify.now.Load()
	if worker == nil {
		return errors.New("the services of this node do not run yet")
	}
	return worker.Send(ctx, target, body)
}

// Instance stops, terminates or reboots an instance as CloudWatch's service-linked role, or recovers it.
func (a alarmActions) Instance(ctx context.Context, account fsm.AccountID, id, what string) (done bool, err error) {
	var i fsm.Instance
	if err := a.n.control.View(func(v *fsm.View) error { i, _ = fsm.Instances.Get(v, fsm.InstanceID(id)); return nil }); err != nil {
		return false, err
	}
	if i.Account != account || i.State == fsm.InstanceTerminated || i.State == fsm.InstanceShuttingDown {
		return true, fmt.Errorf("the instance %s is gone", id)
	}
	if what == "recover" {
		return a.recoverInstance(ctx, &i)
	}
	by := principal.Service{Name: principal.AlarmService, SourceAccount: string(account)}
	c, err := a.n.assumeLinkedRole(ctx, by, principal.LinkedRoleARN(by.SourceAccount, by.Name), "CloudWatchAlarm")
	if err != nil {
		return false, err
	}
	switch ids := []string{id}; what {
	case "terminate":
		in := &awsec2.TerminateInstancesInput{InstanceIds: ids}
		err = allowed(ctx, a.n, c, in, "TerminateInstances", (*ec2.Service).TerminateInstances)
	case "reboot":
		in := &awsec2.RebootInstancesInput{InstanceIds: ids}
		err = allowed(ctx, a.n, c, in, "RebootInstances", (*ec2.Service).RebootInstances)
	default:
		in := &awsec2.StopInstancesInput{InstanceIds: ids}
		err = allowed(ctx, a.n, c, in, "StopInstances", (*ec2.Service).StopInstances)
	}
	return err == nil, err
}

// recoverInstance stops an instance, also on a lost node, and starts it again. As in AWS, that is EC2's own work for
// the account: the service-linked role may not start instances.
func (a alarmActions) recoverInstance(ctx context.Context, i *fsm.Instance) (done bool, err error) {
	owner, ids := principal.RootOf(string(i.Account), a.n.cfg.Region), []string{string(i.ID)}
	switch i.State {
	case fsm.InstanceStopped:
		in := &awsec2.StartInstancesInput{InstanceIds: ids}
		err = allowed(ctx, a.n, owner, in, "StartInstances", (*ec2.Service).StartInstances)
		return err == nil, err
	case fsm.InstanceRunning:
		in := &awsec2.StopInstancesInput{InstanceIds: ids, Force: aws.Bool(true)}
		return false, allowed(ctx, a.n, owner, in, "StopInstances", (*ec2.Service).StopInstances)
	}
	return false, nil // it is being stopped
}
