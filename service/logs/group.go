package logs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"
	"github.com/google/uuid"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/index"
	"hive/internal/supervise"
	"hive/service/logs/logsfsm"
)

const pageSize = 50

// CreateLogGroup creates a log group.
func (s *Service) CreateLogGroup(
	ctx context.Context, c *principal.Caller, in *sdk.CreateLogGroupInput,
) (*sdk.CreateLogGroupOutput, error) {
	id, err := uuid.NewRandomFromReader(s.cfg.Rand)
	if err != nil {
		return nil, fmt.Errorf("generate an ID: %w", err)
	}
	x := logsfsm.LogGroup{
		ID: logsfsm.LogGroupID(logsfsm.LogGroupPrefix + "-" + id.String()), Account: fsm.AccountID(c.Account), Name: *in.LogGroupName,
		Created: s.now(), Class: string(cmp.Or(in.LogGroupClass, types.LogGroupClassStandard)), Protected: aws.ToBool(in.DeletionProtectionEnabled),
	}
	if in.LogGroupClass == types.LogGroupClassDelivery {
		return nil, invalid("The log group class DELIVERY is not supported.")
	}
	if x.Tags, err = s.steps.Retag(nil, adding(in.Tags)); err != nil {
		return nil, err
	}
	if x.KMSKey, err = s.chooseKey(ctx, &x, aws.ToString(in.KmsKeyId)); err != nil {
		return nil, err
	}
	if err := s.cfg.Keys.Create(ctx, x.Account); err != nil {
		return nil, translate(err)
	}
	return &sdk.CreateLogGroupOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		if _, exists := logsfsm.LogGroups.Read(d, x.Key()); exists {
			return bad("ResourceAlreadyExistsException", "The specified log group already exists")
		}
		logsfsm.LogGroups.Save(d, x.Key(), x)
		return nil
	})
}

// DeleteLogGroup deletes a log group. The sweeper deletes its streams and events.
func (s *Service) DeleteLogGroup(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteLogGroupInput,
) (*sdk.DeleteLogGroupOutput, error) {
	return &sdk.DeleteLogGroupOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.find(d.View(), c, *in.LogGroupName)
		if err := cmp.Or(err, checkUnprotected(&x)); err != nil {
			return err
		}
		logsfsm.LogGroups.Remove(d, x.Key())
		return nil
	})
}

func checkUnprotected(x *logsfsm.LogGroup) error {
	if x.Protected {
		return bad("ValidationException", "The log group has deletion protection. Disable it with PutLogGroupDeletionProtection first.")
	}
	return nil
}

// PutLogGroupDeletionProtection protects a group and its streams from deletion, or ends that.
func (s *Service) PutLogGroupDeletionProtection(
	ctx context.Context, c *principal.Caller, in *sdk.PutLogGroupDeletionProtectionInput,
) (*sdk.PutLogGroupDeletionProtectionOutput, error) {
	return &sdk.PutLogGroupDeletionProtectionOutput{}, s.update(ctx, c, *in.LogGroupIdentifier, func(x *logsfsm.LogGroup) error {
		x.Protected = *in.DeletionProtectionEnabled
		return nil
	})
}

var retentions = []int32{1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1096, 1827, 2192, 2557, 2922, 3288, 3653}

const day = 24 * 3_600_000 // ms

// retainedFrom returns the time of the oldest event that a group keeps.
func (s *Service) retainedFrom(x *logsfsm.LogGroup) int64 {
	if x.Retention == 0 {
		return 0
	}
	return s.cfg.ExpiryClock().UnixMilli() - int64(x.Retention)*day
}

// PutRetentionPolicy sets how long a group keeps its events.
func (s *Service) PutRetentionPolicy(
	ctx context.Context, c *principal.Caller, in *sdk.PutRetentionPolicyInput,
) (*sdk.PutRetentionPolicyOutput, error) {
	if !slices.Contains(retentions, *in.RetentionInDays) {
		return nil, invalid("Invalid retention value. Valid values are: %s", strings.ReplaceAll(fmt.Sprint(retentions), " ", ", "))
	}
	return &sdk.PutRetentionPolicyOutput{}, s.setRetention(ctx, c, *in.LogGroupName, *in.RetentionInDays)
}

// DeleteRetentionPolicy has a group keep its events forever.
func (s *Service) DeleteRetentionPolicy(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteRetentionPolicyInput,
) (*sdk.DeleteRetentionPolicyOutput, error) {
	return &sdk.DeleteRetentionPolicyOutput{}, s.setRetention(ctx, c, *in.LogGroupName, 0)
}

func (s *Service) setRetention(ctx context.Context, c *principal.Caller, name string, days int32) error {
	return s.update(ctx, c, name, func(x *logsfsm.LogGroup) error { x.Retention = days; return nil })
}

// groupListing selects a page of the caller's groups.
type groupListing struct {
	token  *string
	limit  *int32
	prefix string
	class  types.LogGroupClass
	wants  func(*logsfsm.LogGroup) bool
}

func (s *Service) listGroups(ctx context.Context, c *principal.Caller, l groupListing) (all []logsfsm.LogGroup, next *string, err error) {
	page, err := s.steps.Page(l.token, l.limit, pageSize)
	if err != nil {
		return nil, nil, err
	}
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		all = nil
		prefix := logsfsm.LogGroupKey(fsm.AccountID(c.Account), l.prefix)
		for key, x := range logsfsm.LogGroups.From(v, max(prefix, page.After+"\x00")) {
			if !strings.HasPrefix(key, prefix) || len(all) > page.Max {
				break
			}
			if (l.class == "" || x.Class == string(l.class)) && l.wants(&x) {
				all = append(all, x)
			}
		}
		return nil
	})
	all, next = operation.Cut(page, all, func(x logsfsm.LogGroup) string { return x.Key() })
	return all, next, err
}

var usageQuery = index.NewQuery("logs.usage", func(v *fsm.View, id logsfsm.LogGroupID) (logsfsm.LogUsage, error) {
	return logsfsm.LogUsageOf(v, id), nil
})

// DescribeLogGroups describes the caller's groups, by name.
func (s *Service) DescribeLogGroups(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeLogGroupsInput,
) (*sdk.DescribeLogGroupsOutput, error) {
	if in.LogGroupNamePrefix != nil && in.LogGroupNamePattern != nil {
		return nil, invalid("LogGroup name prefix and LogGroup name pattern are mutually exclusive parameters.")
	}
	all, next, err := s.listGroups(ctx, c, groupListing{
		in.NextToken, in.Limit, aws.ToString(in.LogGroupNamePrefix), in.LogGroupClass, func(x *logsfsm.LogGroup) bool {
			named := slices.Contains(in.LogGroupIdentifiers, x.Name) || slices.Contains(in.LogGroupIdentifiers, s.arn(x))
			return strings.Contains(x.Name, aws.ToString(in.LogGroupNamePattern)) && (named || len(in.LogGroupIdentifiers) == 0)
		},
	})
	if err != nil {
		return nil, err
	}
	out := &sdk.DescribeLogGroupsOutput{LogGroups: make([]types.LogGroup, len(all)), NextToken: next}
	asking := supervise.NewGroup()
	for i, x := range all {
		asking.Go(func() error {
			usage, err := ask(ctx, s, x.ID, usageQuery, x.ID)
			out.LogGroups[i] = s.groupOut(&x, usage)
			return err
		})
	}
	return out, translate(asking.Wait())
}

func (s *Service) groupOut(x *logsfsm.LogGroup, usage logsfsm.LogUsage) types.LogGroup {
	out := types.LogGroup{
		LogGroupName: &x.Name, LogGroupArn: aws.String(s.arn(x)), Arn: aws.String(s.arn(x) + ":*"), CreationTime: &x.Created,
		LogGroupClass: types.LogGroupClass(x.Class), DeletionProtectionEnabled: &x.Protected, StoredBytes: &usage.Bytes,
		MetricFilterCount: aws.Int32(int32(len(x.Filters))),
	}
	if x.Retention != 0 {
		out.RetentionInDays = &x.Retention
	}
	if x.KMSKey != "" {
		out.KmsKeyId = aws.String(s.keyScope(x).ARN("key/" + string(x.KMSKey)))
	}
	return out
}

// ListLogGroups lists the caller's groups. Its pattern has alternatives, each a part of a name or, after ^, a prefix.
func (s *Service) ListLogGroups(
	ctx context.Context, c *principal.Caller, in *sdk.ListLogGroupsInput,
) (*sdk.ListLogGroupsOutput, error) {
	if len(in.DataSources)+len(in.FieldIndexNames) > 0 {
		return nil, unsupported("dataSources or fieldIndexNames")
	}
	parts := strings.Split(aws.ToString(in.LogGroupNamePattern), "|")
	all, next, err := s.listGroups(ctx, c, groupListing{in.NextToken, in.Limit, "", in.LogGroupClass, func(x *logsfsm.LogGroup) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains("^"+x.Name, part) }) && hasTags(x, in)
	}})
	return &sdk.ListLogGroupsOutput{NextToken: next, LogGroups: operation.Each(all, func(x logsfsm.LogGroup) types.LogGroupSummary {
		return types.LogGroupSummary{LogGroupName: &x.Name, LogGroupArn: aws.String(s.arn(&x)), LogGroupClass: types.LogGroupClass(x.Class)}
	})}, err
}

func hasTags(x *logsfsm.LogGroup, in *sdk.ListLogGroupsInput) bool {
	for _, want := range in.LogGroupTags {
		if !slices.ContainsFunc(x.Tags, func(t fsm.Tag) bool {
			return t.Key == *want.Key && (len(want.Values) == 0 || slices.Contains(want.Values, t.Value))
		}) {
			return false
		}
	}
	return true
}
