package autoscaling

import (
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
	"hive/service/sns/snsfsm"
)

const testNotification = "autoscaling:TEST_NOTIFICATION"

var notificationTypes = []string{
	"autoscaling:EC2_INSTANCE_LAUNCH", "autoscaling:EC2_INSTANCE_LAUNCH_ERROR", "autoscaling:EC2_INSTANCE_TERMINATE", "autoscaling:EC2_INSTANCE_TERMINATE_ERROR", testNotification,
}

// PutNotificationConfiguration has a group send events to a topic. Nothing is sent while the topic does not exist.
func (s *Service) PutNotificationConfiguration(
	ctx context.Context, c *principal.Caller, in *sdk.PutNotificationConfigurationInput,
) (*sdk.PutNotificationConfigurationOutput, error) {
	names, err := chosen(in.NotificationTypes, notificationTypes, "notification type")
	if err != nil {
		return nil, err
	}
	return &sdk.PutNotificationConfigurationOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		g, err := s.group(d, c, *in.AutoScalingGroupName)
		if err == nil {
			_, err = s.put(d, &g, scalingfsm.ScalingNotice, *in.TopicARN, names)
		}
		if err != nil {
			return err
		}
		id, err := s.newID()
		s.publish(d, &g, id, *in.TopicARN, `Auto Scaling: test notification for group "`+g.Name+`"`, s.testFields(&g, id))
		return err
	})
}

// DeleteNotificationConfiguration deletes what PutNotificationConfiguration has recorded.
func (s *Service) DeleteNotificationConfiguration(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteNotificationConfigurationInput,
) (*sdk.DeleteNotificationConfigurationOutput, error) {
	return &sdk.DeleteNotificationConfigurationOutput{}, s.remove(ctx, c, *in.AutoScalingGroupName, scalingfsm.ScalingNotice, *in.TopicARN, "Notification configuration not found: %s")
}

// DescribeNotificationConfigurations returns a row for each type of each recorded configuration.
func (s *Service) DescribeNotificationConfigurations(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeNotificationConfigurationsInput,
) (*sdk.DescribeNotificationConfigurationsOutput, error) {
	rows, next, err := operation.List(ctx, s.steps, in, operation.Listing[types.NotificationConfiguration]{
		Limits: pages, Key: func(x types.NotificationConfiguration) string {
			return fsm.Key(*x.AutoScalingGroupName, *x.TopicARN, *x.NotificationType)
		},
		Rows: func(v *fsm.View) (rows []types.NotificationConfiguration, err error) {
			for _, g := range scalingfsm.ScalingGroups.Scan(v, scalingfsm.ScalingGroupKey(account(c), "")) {
				if !among(in.AutoScalingGroupNames, g.Name) {
					continue
				}
				for _, p := range partsOf(v, &g, scalingfsm.ScalingNotice) {
					names, err := read[[]string](&p)
					if err != nil {
						return nil, err
					}
					for _, name := range names {
						rows = append(rows, types.NotificationConfiguration{AutoScalingGroupName: &g.Name, TopicARN: aws.String(p.Name), NotificationType: &name})
					}
				}
			}
			return rows, nil
		},
	})
	return &sdk.DescribeNotificationConfigurationsOutput{NextToken: next, NotificationConfigurations: operation.Each(rows, func(x types.NotificationConfiguration) types.NotificationConfiguration { return x })}, err
}

// topicsOf returns the notification types that each topic of a group gets.
func topicsOf(v *fsm.View, g *scalingfsm.ScalingGroup) (topics map[string][]string, err error) {
	topics = map[string][]string{}
	for _, p := range partsOf(v, g, scalingfsm.ScalingNotice) {
		if topics[p.Name], err = read[[]string](&p); err != nil {
			return nil, err
		}
	}
	return topics, nil
}

// publish records a message for a topic of the group's account, if that exists.
func (s *Service) publish(d *fsm.Draft, g *scalingfsm.ScalingGroup, id, topic, subject string, fields map[string]string) {
	if _, exists := snsfsm.TopicByARN(d.View(), s.cfg.Region, g.Account, topic); exists {
		s.post(d, g, id, scalingfsm.ScalingMessage{Destination: topic, Role: defaultRoleARN(g.Account), Subject: subject, Fields: fields})
	}
}

// announce notifies the group's topics of a launch or a termination that has ended.
func (l *look) announce(a *scalingfsm.ScalingActivity) {
	event, what := "autoscaling:EC2_INSTANCE_LAUNCH", "launch"
	if strings.HasPrefix(a.Description, "Terminating") {
		event, what = "autoscaling:EC2_INSTANCE_TERMINATE", "termination"
	} else if !strings.HasPrefix(a.Description, "Launching") {
		return
	}
	if a.Status != scalingfsm.ActivitySuccessful {
		event, what = event+"_ERROR", "failed "+what
	}
	for topic, wanted := range l.topics {
		if !slices.Contains(wanted, event) {
			continue
		}
		l.publish(l.d, &l.ScalingGroup, a.ID, topic, "Auto Scaling: "+what+` for group "`+l.Name+`"`, map[string]string{
			"Event": event, "AutoScalingGroupARN": l.ARN(l.cfg.Region), "ActivityId": a.ID, "RequestId": a.ID,
			"Description": a.Description, "Cause": a.Cause, "Details": a.Details, "EC2InstanceId": string(a.Instance),
			"StartTime": messageTime(a.Began), "EndTime": messageTime(a.Ended),
			"StatusCode": a.Status, "StatusMessage": a.Message,
		})
	}
}
