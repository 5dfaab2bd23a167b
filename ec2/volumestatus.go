package ec2

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// Stalled is which volumes' I/O does not go on now: as long as a disk has no room for more, or does not answer.
type Stalled struct {
	Volumes map[fsm.VolumeID]Stall
	Unknown []fsm.NodeID // that did not answer: nothing is known of the volumes that they serve
}

// Stall is why a volume's I/O does not go on, in a sentence for its owner, and since when.
type Stall struct {
	Since  time.Time
	Reason string
}

// status is what AWS calls the state of a volume: one whose I/O stands still is impaired.
func (n Stalled) status(r volumeRow) types.VolumeStatusInfoStatus {
	if _, ok := n.Volumes[r.ID]; ok {
		return types.VolumeStatusInfoStatusImpaired
	}
	if r.Attachment != nil && slices.Contains(n.Unknown, r.Owner) {
		return types.VolumeStatusInfoStatusInsufficientData
	}
	return types.VolumeStatusInfoStatusOk
}

// performance is the detail that goes with the status.
func (n Stalled) performance(r volumeRow) string {
	switch n.status(r) {
	case types.VolumeStatusInfoStatusImpaired:
		return "stalled"
	case types.VolumeStatusInfoStatusInsufficientData:
		return "insufficient-data"
	default:
		return "not-applicable"
	}
}

// events are what AWS has for people to read: one while the volume is impaired.
func (n Stalled) events(r volumeRow) []types.VolumeStatusEvent {
	stall, ok := n.Volumes[r.ID]
	if !ok {
		return []types.VolumeStatusEvent{}
	}
	return []types.VolumeStatusEvent{{
		EventId: aws.String("evol-" + strings.TrimPrefix(string(r.ID), "vol-")), EventType: aws.String("io-stalled"),
		Description: &stall.Reason, NotBefore: &stall.Since,
	}}
}

func (n Stalled) filters() operation.Filters[volumeRow] {
	event := func(field func(types.VolumeStatusEvent) string) func(volumeRow) []string {
		return func(r volumeRow) (out []string) {
			for _, e := range n.events(r) {
				out = append(out, field(e))
			}
			return out
		}
	}
	return operation.Filters[volumeRow]{Names: map[string]func(volumeRow) []string{
		"availability-zone":  func(r volumeRow) []string { return base.One(r.Zone) },
		"action.code":        func(volumeRow) []string { return nil },
		"action.description": func(volumeRow) []string { return nil },
		"action.event-id":    func(volumeRow) []string { return nil },
		"event.description":  event(func(e types.VolumeStatusEvent) string { return *e.Description }),
		"event.event-id":     event(func(e types.VolumeStatusEvent) string { return *e.EventId }),
		"event.event-type":   event(func(e types.VolumeStatusEvent) string { return *e.EventType }),
		"event.not-after":    func(volumeRow) []string { return nil },
		"event.not-before": func(r volumeRow) []string {
			if stall, ok := n.Volumes[r.ID]; ok {
				return base.Moment(stall.Since.UnixMilli())
			}
			return nil
		},
		"volume-status.status": func(r volumeRow) []string { return base.One(n.status(r)) },
		"volume-status.details-name": func(volumeRow) []string {
			return []string{string(types.VolumeStatusNameIoEnabled), string(types.VolumeStatusNameIoPerformance)}
		},
		"volume-status.details-status": func(r volumeRow) []string { return []string{"passed", n.performance(r)} },
	}}
}

// DescribeVolumeStatus tells whether volumes' I/O goes on.
func (s *Service) DescribeVolumeStatus(ctx context.Context, c *principal.Caller, in *ec2.DescribeVolumeStatusInput) (*ec2.DescribeVolumeStatusOutput, error) {
	var now Stalled
	if s.cfg.Stalled != nil {
		now = s.cfg.Stalled(ctx)
	}
	rows, next, err := s.listVolumes(ctx, c, in, in.VolumeIds, now.filters())
	if err != nil {
		return nil, err
	}
	out := &ec2.DescribeVolumeStatusOutput{VolumeStatuses: make([]types.VolumeStatusItem, 0, len(rows)), NextToken: next}
	for _, r := range rows {
		out.VolumeStatuses = append(out.VolumeStatuses, types.VolumeStatusItem{
			VolumeId: aws.String(string(r.ID)), AvailabilityZone: aws.String(r.Zone),
			Actions: []types.VolumeStatusAction{}, Events: now.events(r), AttachmentStatuses: []types.VolumeStatusAttachmentStatus{},
			VolumeStatus: &types.VolumeStatusInfo{Status: now.status(r), Details: []types.VolumeStatusDetails{
				{Name: types.VolumeStatusNameIoEnabled, Status: aws.String("passed")},
				{Name: types.VolumeStatusNameIoPerformance, Status: aws.String(now.performance(r))},
			}},
		})
	}
	return out, nil
}
