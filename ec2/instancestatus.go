package ec2

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/fsm"
)

// Events of the hypervisor that impair an instance, by QMP's names.
const (
	eventPanic = "GUEST_PANICKED"
	eventBlock = "BLOCK_IO_ERROR"
)

// statusRow is an instance with how it is.
type statusRow struct {
	fsm.Instance
	alive bool   // its node
	zone  string // its zone's id
}

// since is when one of the events was first seen since the guest began; 0: not.
func (r statusRow) since(codes ...string) int64 {
	for _, e := range r.Events {
		if e.Boot == r.Boot && slices.Contains(codes, e.Code) {
			return e.Time
		}
	}
	return 0
}

// impairedSince is when the instance itself began to fail its check; 0: it does not.
func (r statusRow) impairedSince() int64 {
	return cmp.Or(r.since(eventPanic, eventBlock), r.UnreachableSince())
}

// state is a status in the words of EC2: of a check that holds only while the instance runs.
func (r statusRow) state(impaired bool) types.SummaryStatus {
	switch {
	case r.State != fsm.InstanceRunning:
		return types.SummaryStatusNotApplicable
	case impaired:
		return types.SummaryStatusImpaired
	}
	return types.SummaryStatusOk
}

// system is how the instance's node is.
func (r statusRow) system() types.SummaryStatus { return r.state(!r.alive) }

// guest is how the instance itself is: nobody can tell while its node is lost.
func (r statusRow) guest() types.SummaryStatus {
	if r.State == fsm.InstanceRunning && !r.alive {
		return types.SummaryStatusInsufficientData
	}
	return r.state(r.impairedSince() != 0)
}

// storage is how the instance's volumes are.
func (r statusRow) storage() types.SummaryStatus {
	if r.State == fsm.InstanceRunning && !r.alive {
		return types.SummaryStatusInsufficientData
	}
	return r.state(r.since(eventBlock) != 0)
}

// reachability is the one check behind each status.
func reachability(s types.SummaryStatus) types.StatusType {
	switch s {
	case types.SummaryStatusOk:
		return types.StatusTypePassed
	case types.SummaryStatusImpaired:
		return types.StatusTypeFailed
	case types.SummaryStatusInsufficientData:
		return types.StatusTypeInsufficientData
	}
	return ""
}

var statusFilters = operation.Filters[statusRow]{Names: map[string]func(statusRow) []string{
	"application-status.status":    base.None[statusRow],
	"attached-ebs-status.status":   func(r statusRow) []string { return base.One(r.storage()) },
	"availability-zone":            func(r statusRow) []string { return base.One(r.Zone) },
	"availability-zone-id":         func(r statusRow) []string { return base.One(r.zone) },
	"event.code":                   base.None[statusRow],
	"event.description":            base.None[statusRow],
	"event.instance-event-id":      base.None[statusRow],
	"event.not-after":              base.None[statusRow],
	"event.not-before":             base.None[statusRow],
	"event.not-before-deadline":    base.None[statusRow],
	"instance-state-code":          func(r statusRow) []string { return base.Number(stateCodes[r.State]) },
	"instance-state-name":          func(r statusRow) []string { return base.One(r.State) },
	"instance-status.reachability": func(r statusRow) []string { return base.One(reachability(r.guest())) },
	"instance-status.status":       func(r statusRow) []string { return base.One(r.guest()) },
	"operator.managed":             func(statusRow) []string { return base.YesNo(false) },
	"operator.principal":           base.None[statusRow],
	"system-status.reachability":   func(r statusRow) []string { return base.One(reachability(r.system())) },
	"system-status.status":         func(r statusRow) []string { return base.One(r.system()) },
}}

// DescribeInstanceStatus tells how running instances are; with IncludeAllInstances also those that do not run.
func (s *Service) DescribeInstanceStatus(ctx context.Context, c *principal.Caller, in *sdk.DescribeInstanceStatusInput) (*sdk.DescribeInstanceStatusOutput, error) {
	if err := base.CheckIDs("i", in.InstanceIds); err != nil {
		return nil, err
	}
	if len(in.InstanceIds) > 0 && in.MaxResults != nil {
		return nil, base.Bad(base.CodeCombination, "The parameter instancesSet cannot be used with the parameter maxResults")
	}
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[statusRow]{
		Filters: statusFilters, Key: func(r statusRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) ([]statusRow, error) {
			all, err := instanceRows(v, base.Account(c), in.InstanceIds)
			var out []statusRow
			for _, r := range all {
				if r.State == fsm.InstanceRunning || aws.ToBool(in.IncludeAllInstances) {
					out = append(out, statusRow{r.Instance, s.cluster().Node(r.Node).Healthy(v), s.ZoneID(r.Zone)})
				}
			}
			return out, err
		},
	})
	if err != nil {
		return nil, err
	}
	out := &sdk.DescribeInstanceStatusOutput{NextToken: next, InstanceStatuses: make([]types.InstanceStatus, 0, len(rows))}
	for _, r := range rows {
		out.InstanceStatuses = append(out.InstanceStatuses, r.out())
	}
	return out, nil
}

func (r statusRow) out() types.InstanceStatus {
	out := types.InstanceStatus{
		AvailabilityZone: aws.String(r.Zone), AvailabilityZoneId: aws.String(r.zone), InstanceId: aws.String(string(r.ID)), InstanceState: stateOut(r.State),
		Events: []types.InstanceStatusEvent{}, InstanceStatus: summary(r.guest(), r.impairedSince()),
		SystemStatus: summary(r.system(), 0),
	}
	if status := r.storage(); status != types.SummaryStatusNotApplicable {
		out.AttachedEbsStatus = &types.EbsStatusSummary{Status: status, Details: []types.EbsStatusDetails{
			{Name: types.StatusNameReachability, Status: reachability(status), ImpairedSince: base.Unless0(r.since(eventBlock))},
		}}
	}
	return out
}

func summary(status types.SummaryStatus, since int64) *types.InstanceStatusSummary {
	out := &types.InstanceStatusSummary{Status: status, Details: []types.InstanceStatusDetails{}}
	if check := reachability(status); check != "" {
		out.Details = append(out.Details, types.InstanceStatusDetails{
			Name: types.StatusNameReachability, Status: check, ImpairedSince: base.Unless0(since),
		})
	}
	return out
}

// GetConsoleOutput answers the last output of an instance's serial console, base64 as the API has it.
func (s *Service) GetConsoleOutput(ctx context.Context, c *principal.Caller, in *sdk.GetConsoleOutputInput) (*sdk.GetConsoleOutputOutput, error) {
	text, at, err := s.console(ctx, c, in.InstanceId, in.DryRun)
	if err != nil {
		return nil, err
	}
	out := &sdk.GetConsoleOutputOutput{InstanceId: in.InstanceId}
	if !at.IsZero() {
		out.Timestamp, out.Output = aws.Time(at.UTC()), aws.String(base64.StdEncoding.EncodeToString(text))
	}
	return out, nil
}

// passwordMark finds the administrator's password on the serial console of a Windows instance. The launch agent in Amazon's images encrypts
// it with the key pair's public key and writes it there.
var passwordMark = regexp.MustCompile(`(?s)<Password>(.*?)</Password>`)

// GetPasswordData answers the encrypted password of a Windows instance. It is empty if the guest has not written one.
func (s *Service) GetPasswordData(ctx context.Context, c *principal.Caller, in *sdk.GetPasswordDataInput) (*sdk.GetPasswordDataOutput, error) {
	text, at, err := s.console(ctx, c, in.InstanceId, in.DryRun)
	if err != nil {
		return nil, err
	}
	out := &sdk.GetPasswordDataOutput{InstanceId: in.InstanceId, PasswordData: aws.String("")}
	if !at.IsZero() {
		out.Timestamp = aws.Time(at.UTC())
	}
	if found := passwordMark.FindAllSubmatch(text, -1); found != nil {
		out.PasswordData = aws.String(strings.Join(strings.Fields(string(found[len(found)-1][1])), ""))
	}
	return out, nil
}

// GetConsoleScreenshot answers a picture of an instance's screen: JPEG, base64 as the API has it.
func (s *Service) GetConsoleScreenshot(
	ctx context.Context, c *principal.Caller, in *sdk.GetConsoleScreenshotInput,
) (*sdk.GetConsoleScreenshotOutput, error) {
	i, err := s.watched(ctx, c, in.InstanceId, in.DryRun)
	if err != nil {
		return nil, err
	}
	if i.Arch == base.ArchARM {
		return nil, base.Bad(base.CodeUnsupported, "The instance '%s' has no screen: arm64 instances have only a serial console.", i.ID)
	}
	notRunning := base.Bad("IncorrectInstanceState", "The instance '%s' has no screen, because it is not running.", i.ID)
	if i.State != fsm.InstanceRunning {
		return nil, notRunning
	}
	picture, err := s.cfg.Screen(ctx, i, aws.ToBool(in.WakeUp))
	if errors.Is(err, ErrNoScreen) {
		return nil, errors.Join(notRunning, err)
	}
	if err != nil {
		return nil, errors.Join(untold(i.ID), err)
	}
	return &sdk.GetConsoleScreenshotOutput{InstanceId: in.InstanceId, ImageData: aws.String(base64.StdEncoding.EncodeToString(picture))}, nil
}

// console returns the last output of an instance's serial console, and when it was written. The time is zero if there was none.
func (s *Service) console(ctx context.Context, c *principal.Caller, instance *string, dry *bool) (text []byte, at time.Time, err error) {
	i, err := s.watched(ctx, c, instance, dry)
	if err != nil {
		return nil, at, err
	}
	if text, at, err = s.cfg.Console(ctx, i); err != nil {
		err = errors.Join(untold(i.ID), err)
	}
	return text, at, err
}

func untold(id fsm.InstanceID) error {
	return protocol.Errorf(http.StatusServiceUnavailable, "Unavailable", "The node of instance '%s' did not return the console output. Try again.", id)
}

// watched returns the caller's instance whose console or screen is asked for.
func (s *Service) watched(ctx context.Context, c *principal.Caller, instance *string, dry *bool) (i fsm.Instance, err error) {
	id, err := base.RequiredID("i", "InstanceId", instance)
	if err != nil {
		return i, err
	}
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		own, err := ownInstances(v, base.Account(c), []string{id})
		if err == nil {
			i = own[0]
		}
		return err
	})
	if err == nil {
		err = operation.DryRun(dry)
	}
	return i, err
}
