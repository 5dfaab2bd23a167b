package ec2

import (
	"context"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// Limits of a report, which goes into the log.
const (
	maxReported = 100  // instances
	maxReport   = 1000 // characters of the description
)

// ReportInstanceStatus tells the operators that something is wrong with instances. They find it in the log of this node, and in the audit trail,
// which has the whole request. It changes nothing that DescribeInstanceStatus tells.
func (s *Service) ReportInstanceStatus(ctx context.Context, c *principal.Caller, in *sdk.ReportInstanceStatusInput) (*sdk.ReportInstanceStatusOutput, error) {
	description := aws.ToString(in.Description) //lint:ignore SA1019 clients can still send it
	switch {
	case len(in.Instances) == 0:
		return nil, base.Missing("InstanceId")
	case len(in.Instances) > maxReported:
		return nil, base.Invalid("Invalid value '%d' for the number of instances. The maximum is %d.", len(in.Instances), maxReported)
	case utf8.RuneCountInString(description) > maxReport:
		return nil, base.Invalid("Value for parameter description is invalid. It can have at most %d characters.", maxReport)
	case in.StartTime != nil && in.EndTime != nil && in.EndTime.Before(*in.StartTime):
		return nil, base.Invalid("Value (%s) for parameter endTime is invalid. It is before startTime.", in.EndTime)
	}
	if err := base.CheckIDs("i", in.Instances); err != nil {
		return nil, err
	}
	err := s.Steps.Read(ctx, func(v *fsm.View) error {
		instances, err := ownInstances(v, base.Account(c), in.Instances)
		for _, i := range instances {
			if i.State != fsm.InstanceRunning {
				return base.Bad("IncorrectInstanceState", "The instance '%s' is not in the 'running' state.", i.ID)
			}
		}
		return err
	})
	if err == nil {
		err = operation.DryRun(in.DryRun)
	}
	if err != nil {
		return nil, err
	}
	s.Log.WarnContext(ctx, "instance status reported by a user", "instances", in.Instances, "status", in.Status, "reasons", in.ReasonCodes,
		"description", description, "since", in.StartTime, "until", in.EndTime, "account", c.Account, "by", c.ARN)
	return &sdk.ReportInstanceStatusOutput{}, nil
}
