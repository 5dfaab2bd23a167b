package network

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// flowLogRow is a flow log with its tags.
type flowLogRow struct {
	fsm.FlowLog
	region string
	tags   []fsm.Tag
}

func (r flowLogRow) status() string {
	if r.Failure != "" {
		return "FAILED"
	}
	return "SUCCESS"
}

func (r flowLogRow) kind() types.LogDestinationType {
	if r.Bucket != "" {
		return types.LogDestinationTypeS3
	}
	return types.LogDestinationTypeCloudWatchLogs
}

func (r flowLogRow) out() types.FlowLog {
	out := types.FlowLog{
		CreationTime: base.Time(r.Created), DeliverLogsStatus: aws.String(r.status()), FlowLogId: aws.String(string(r.ID)), FlowLogStatus: aws.String("ACTIVE"),
		LogDestinationType: r.kind(), LogFormat: aws.String(cmp.Or(r.Format, fsm.DefaultFlowFormat)), MaxAggregationInterval: aws.Int32(int32(r.Seconds)),
		ResourceId: aws.String(r.Resource), Tags: base.TagsOut(r.tags), TrafficType: types.TrafficType(r.Traffic),
	}
	if r.Failure != "" {
		out.DeliverLogsErrorMessage = aws.String(r.Failure)
	}
	if r.Role != "" {
		out.DeliverLogsPermissionArn = aws.String(r.Role)
	}
	if r.Bucket == "" {
		out.LogGroupName = aws.String(r.Group)
		out.LogDestination = aws.String("arn:aws:logs:" + r.region + ":" + string(r.Account) + ":log-group:" + r.Group)
		return out
	}
	out.LogDestination = aws.String(bucketPrefix + strings.TrimSuffix(r.Bucket+"/"+r.Folder, "/"))
	out.DestinationOptions = &types.DestinationOptionsResponse{
		FileFormat: types.DestinationFileFormatPlainText, HiveCompatiblePartitions: aws.Bool(r.Partitions), PerHourPartition: aws.Bool(r.Hourly),
	}
	return out
}

var flowLogFilters = operation.Filters[flowLogRow]{
	Names: map[string]func(flowLogRow) []string{
		"deliver-log-status":   func(r flowLogRow) []string { return base.One(r.status()) },
		"flow-log-id":          func(r flowLogRow) []string { return base.One(r.ID) },
		"log-destination-type": func(r flowLogRow) []string { return base.One(r.kind()) },
		"log-group-name":       func(r flowLogRow) []string { return base.One(r.Group) },
		"resource-id":          func(r flowLogRow) []string { return base.One(r.Resource) },
		"traffic-type":         func(r flowLogRow) []string { return base.One(r.Traffic) },
	},
	Tags: func(r flowLogRow) []fsm.Tag { return r.tags },
}

// DescribeFlowLogs lists flow logs. As in AWS, it leaves out ids that do not exist instead of refusing them.
func (s *Service) DescribeFlowLogs(ctx context.Context, c *principal.Caller, in *sdk.DescribeFlowLogsInput) (*sdk.DescribeFlowLogsOutput, error) {
	if err := base.CheckIDs("fl", in.FlowLogIds); err != nil {
		return nil, err
	}
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[flowLogRow]{
		Filters: flowLogFilters, Limits: operation.Limits{Least: 1, Most: 1000}, Key: func(r flowLogRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (out []flowLogRow, err error) {
			for _, x := range fsm.FlowLogs.By(v, fsm.ByAccount, c.Account) {
				if len(in.FlowLogIds) == 0 || slices.Contains(in.FlowLogIds, string(x.ID)) {
					out = append(out, flowLogRow{x, s.Region, fsm.TagsOf(v, string(x.ID))})
				}
			}
			return out, nil
		},
	})
	return &sdk.DescribeFlowLogsOutput{FlowLogs: operation.Each(rows, flowLogRow.out), NextToken: next}, err
}

const bucketPrefix = "arn:aws:s3:::"

// flowResources are the kinds of resources that can have flow logs, with the prefix of their ids.
var flowResources = map[types.FlowLogsResourceType]string{
	types.FlowLogsResourceTypeVpc: "vpc", types.FlowLogsResourceTypeSubnet: "subnet", types.FlowLogsResourceTypeNetworkInterface: "eni",
}

// flowLogAsked returns the log that a request describes, without its id and resource.
func (s *Service) flowLogAsked(c *principal.Caller, in *sdk.CreateFlowLogsInput) (fsm.FlowLog, error) {
	x := fsm.FlowLog{
		Account: base.Account(c), Traffic: string(in.TrafficType), Format: aws.ToString(in.LogFormat), Seconds: int(cmp.Or(aws.ToInt32(in.MaxAggregationInterval), 600)),
		Role: aws.ToString(in.DeliverLogsPermissionArn), Created: s.Now(),
	}
	if err := base.Constants(nil).Supports(in, "ClientToken", "DeliverLogsPermissionArn", "DestinationOptions", "LogDestination", "LogDestinationType", "LogFormat",
		"LogGroupName", "MaxAggregationInterval", "ResourceIds", "ResourceType", "TagSpecifications", "TrafficType"); err != nil {
		return x, err
	}
	prefix, ok := flowResources[in.ResourceType]
	switch {
	case !ok:
		return x, base.Bad(base.CodeUnsupported, "Flow logs of the resource type %s are not supported.", in.ResourceType)
	case len(in.ResourceIds) == 0:
		return x, base.Missing("resourceIds")
	case x.Traffic == "":
		return x, base.Missing("trafficType")
	case x.Seconds != 60 && x.Seconds != 600:
		return x, base.Bad(codeParameter, "Invalid Flow Log Max Aggregation Interval")
	}
	if err := base.CheckIDs(prefix, in.ResourceIds); err != nil {
		return x, err
	}
	if err := checkFormat(x.Format); err != nil {
		return x, err
	}
	return x, flowDestination(&x, in)
}

const codeParameter = "InvalidParameter"

var flowFormat = regexp.MustCompile(`^\$\{[a-z0-9-]+\}( \$\{[a-z0-9-]+\})*$`)

func checkFormat(format string) error {
	if format == "" {
		return nil
	}
	if !flowFormat.MatchString(format) {
		return base.Bad(codeParameter, "Invalid format: %s. Specify the fields in the form ${field-id}, separated by spaces.", format)
	}
	fields := (&fsm.FlowLog{Format: format}).Fields()
	if len(fields) > 2*len(fsm.FlowLogFields) { // every record would have them all
		return base.Bad(codeParameter, "Invalid format: too many fields (%d). "+
			"Specify the fields in the form ${field-id}, separated by spaces.", len(fields))
	}
	for _, f := range fields {
		if fsm.FlowLogFields[f] == 0 {
			return base.Bad(codeParameter, "Unknown fields provided: (%s)", f)
		}
	}
	return nil
}

// flowDestination reads where the records go: to a bucket, or as events to NATS in the place of CloudWatch Logs.
func flowDestination(x *fsm.FlowLog, in *sdk.CreateFlowLogsInput) error {
	to, group := aws.ToString(in.LogDestination), aws.ToString(in.LogGroupName)
	switch in.LogDestinationType {
	case types.LogDestinationTypeS3:
		rest, ok := strings.CutPrefix(to, bucketPrefix)
		switch {
		case group != "":
			return base.Bad(codeParameter, "LogGroupName is not applicable for LogDestinationType s3.")
		case to == "":
			return base.Bad(codeParameter, "LogDestination can't be empty if LogGroupName is not provided.")
		case !ok || rest == "":
			return base.Bad(codeParameter, "LogDestination: %s is not the ARN of an S3 bucket.", to)
		}
		x.Bucket, x.Folder, _ = strings.Cut(rest, "/")
		if x.Folder = strings.Trim(x.Folder, "/"); strings.HasPrefix(x.Folder+"/", "AWSLogs/") {
			return base.Bad(codeParameter, "LogDestination: AWSLogs cannot be the name of the subfolder.")
		}
		if o := in.DestinationOptions; o != nil {
			if o.FileFormat != "" && o.FileFormat != types.DestinationFileFormatPlainText {
				return base.Bad(base.CodeUnsupported, "Flow logs in the file format %s are not supported.", o.FileFormat)
			}
			x.Hourly, x.Partitions = aws.ToBool(o.PerHourPartition), aws.ToBool(o.HiveCompatiblePartitions)
		}
	case types.LogDestinationTypeCloudWatchLogs, "":
		if _, name, ok := strings.Cut(to, ":log-group:"); ok {
			group = strings.TrimSuffix(name, ":*")
		}
		switch {
		case group == "":
			return base.Bad(codeParameter, "LogDestination can't be empty if LogGroupName is not provided.")
		case !logGroupName.MatchString(group):
			return base.Bad(codeParameter, "The log group name is not valid.")
		case x.Role == "":
			return base.Bad(codeParameter, "DeliverLogsPermissionArn can't be empty if LogDestinationType is cloud-watch-logs.")
		case in.DestinationOptions != nil:
			return base.Bad(codeParameter, "DestinationOptions are not applicable for LogDestinationType cloud-watch-logs.")
		}
		x.Group = group
	default:
		return base.Bad(base.CodeUnsupported, "Flow logs to %s are not supported.", in.LogDestinationType)
	}
	return nil
}

var logGroupName = regexp.MustCompile(`^[.\-_/#A-Za-z0-9]{1,512}$`)

// CreateFlowLogs has the traffic of VPCs, subnets or interfaces recorded.
func (s *Service) CreateFlowLogs(ctx context.Context, c *principal.Caller, in *sdk.CreateFlowLogsInput) (*sdk.CreateFlowLogsOutput, error) {
	asked, err := s.flowLogAsked(c, in)
	if err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeVpcFlowLog)
	if err != nil {
		return nil, err
	}
	token, err := s.Steps.Once(c, in, s.Clock())
	if err != nil {
		return nil, err
	}
	out := &sdk.CreateFlowLogsOutput{ClientToken: in.ClientToken}
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		ids, err := s.Steps.Made(d.View(), token)
		if out.FlowLogIds, out.Unsuccessful = ids, []types.UnsuccessfulItem{}; err != nil || ids != nil {
			return err
		}
		for _, id := range in.ResourceIds {
			if !fsm.ResourceExists(d.View(), asked.Account, id) {
				return base.NotFound(id)
			}
			if why := refusedFlowLog(d, asked, id); why != "" {
				out.Unsuccessful = append(out.Unsuccessful, types.UnsuccessfulItem{
					ResourceId: aws.String(id), Error: &types.UnsuccessfulItemError{Code: aws.String("400"), Message: &why},
				})
				continue
			}
			x := asked
			name, err := s.NewID("fl")
			if err != nil {
				return err
			}
			x.ID, x.Resource = fsm.FlowLogID(name), id
			x.AsRole = x.Bucket == "" && fsm.LevelReached(d.View(), 3)
			fsm.FlowLogs.Save(d, x.ID, x)
			d.Tag(x.Account, name, tags[types.ResourceTypeVpcFlowLog])
			out.FlowLogIds = append(out.FlowLogIds, name)
		}
		d.Once(token, out.FlowLogIds...)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "flow logs created", "logs", joined(out.FlowLogIds), "resources", joined(in.ResourceIds))
	return out, nil
}

// refusedFlowLog says why a resource cannot have this log, or nothing.
func refusedFlowLog(d *fsm.Draft, x fsm.FlowLog, resource string) string {
	if x.Bucket != "" {
		if b, ok := fsm.Buckets.Get(d.View(), fsm.BucketName(x.Bucket)); !ok || b.Owner != x.Account {
			return "LogDestination: " + x.Bucket + " does not exist"
		}
	}
	for _, other := range fsm.FlowLogs.ReadBy(d, fsm.ByAccount, string(x.Account)) {
		if other.Resource == resource && other.Traffic == x.Traffic && other.Bucket == x.Bucket && other.Folder == x.Folder && other.Group == x.Group {
			return "FlowLogAlreadyExists. There is an existing Flow Log with the same configuration and log destination: " + string(other.ID)
		}
	}
	return ""
}

// DeleteFlowLogs ends flow logs. What they have written stays.
func (s *Service) DeleteFlowLogs(ctx context.Context, c *principal.Caller, in *sdk.DeleteFlowLogsInput) (*sdk.DeleteFlowLogsOutput, error) {
	if len(in.FlowLogIds) == 0 {
		return nil, base.Missing("flowLogIds")
	}
	if err := base.CheckIDs("fl", in.FlowLogIds); err != nil {
		return nil, err
	}
	err := s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		var missing []string
		for _, id := range in.FlowLogIds {
			if _, err := owned(d, c, fsm.FlowLogs, fsm.FlowLogID(id)); err != nil {
				missing = append(missing, id)
				continue
			}
			fsm.FlowLogs.Remove(d, fsm.FlowLogID(id))
		}
		if missing != nil {
			return base.NotFound(missing...)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "flow logs deleted", "logs", joined(in.FlowLogIds))
	return &sdk.DeleteFlowLogsOutput{Unsuccessful: []types.UnsuccessfulItem{}}, nil
}
