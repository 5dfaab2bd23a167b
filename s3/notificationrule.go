package s3

import (
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
	"hive/s3/notify"
)

const (
	maxDestinations = 100 // of a bucket, as in AWS
	maxFilterValue  = 1024
)

// destination is a configuration for a queue, a topic or a function. Unless the account has that queue or topic, it names
// a notification target.
type destination struct {
	kind   destinationKind
	arn    string
	id     **string
	events []types.Event
	filter *types.NotificationConfigurationFilter
	target string // the name of the target, once it is known to exist
	own    bool   // the account has the queue or topic
}

type destinationKind struct {
	element string // of the ARN in the request
	service string // in the ARN
	prefix  string // of the name in the ARN
	noun    string // in AWS's messages
	tested  bool   // it gets a test message
}

var (
	queueKind    = destinationKind{element: "Queue", service: "sqs", noun: "queue", tested: true}
	topicKind    = destinationKind{element: "Topic", service: "sns", noun: "topic", tested: true}
	functionKind = destinationKind{element: "CloudFunction", service: "lambda", prefix: "function:", noun: "Lambda"}
)

// destinations returns all configurations of a bucket. Their ids can be changed.
func destinations(c *types.NotificationConfiguration) (out []destination) {
	for i := range c.TopicConfigurations {
		x := &c.TopicConfigurations[i]
		out = append(out, destination{kind: topicKind, arn: aws.ToString(x.TopicArn), id: &x.Id, events: x.Events, filter: x.Filter})
	}
	for i := range c.QueueConfigurations {
		x := &c.QueueConfigurations[i]
		out = append(out, destination{kind: queueKind, arn: aws.ToString(x.QueueArn), id: &x.Id, events: x.Events, filter: x.Filter})
	}
	for i := range c.LambdaFunctionConfigurations {
		x := &c.LambdaFunctionConfigurations[i]
		out = append(out, destination{kind: functionKind, arn: aws.ToString(x.LambdaFunctionArn), id: &x.Id, events: x.Events, filter: x.Filter})
	}
	return out
}

// nameDestinations gives a random ID to the configurations without one.
func (s *Service) nameDestinations(all []destination) error {
	for _, d := range all {
		if aws.ToString(*d.id) != "" {
			continue
		}
		var random [16]byte
		if _, err := io.ReadFull(s.cfg.Rand, random[:]); err != nil {
			return fmt.Errorf("generate notification ID: %w", err)
		}
		*d.id = aws.String(hex.EncodeToString(random[:]))
	}
	return nil
}

// name returns the name of the notification target in an ARN, and whether the ARN has MinIO's form
// (arn:minio:sqs:REGION:NAME:KIND). The name is "" if the ARN is not well formed.
func (d *destination) name() (name string, minIO bool) {
	parts := strings.SplitN(d.arn, ":", 6)
	if len(parts) != 6 || parts[0] != "arn" {
		return "", false
	}
	if parts[1] == "minio" && parts[2] == "sqs" {
		return parts[4], true
	}
	rest, ok := strings.CutPrefix(parts[5], d.kind.prefix)
	if parts[1] != "aws" || parts[2] != d.kind.service || parts[3] == "" || !ok || strings.Contains(rest, ":") {
		return "", false
	}
	return rest, false
}

// filtered returns the value of a filter rule, or "".
func (d *destination) filtered(name string) string {
	if d.filter != nil && d.filter.Key != nil {
		for _, r := range d.filter.Key.FilterRules {
			if strings.EqualFold(string(r.Name), name) {
				return aws.ToString(r.Value)
			}
		}
	}
	return ""
}

// checkDestinations refuses invalid configurations, and finds the targets of the others. Source: "Amazon S3 Event Notifications", Amazon S3
// User Guide.
func (s *Service) checkDestinations(owner fsm.AccountID, all []destination, anyTarget bool) error {
	if len(all) > maxDestinations {
		return invalidRequest.says("A bucket can have at most 100 event notification configurations.")
	}
	ids := map[string]bool{}
	for i := range all {
		d := &all[i]
		if err := d.check(s.cfg.Region); err != nil {
			return err
		}
		if id := **d.id; ids[id] {
			return invalidArgument.says("Same ID used for multiple configurations. IDs must be unique.", "ArgumentName", "Id", "ArgumentValue", id)
		}
		ids[**d.id] = true
		for j := range all[:i] {
			if err := d.overlaps(&all[j]); err != nil {
				return err
			}
		}
	}
	return s.findTargets(owner, all, anyTarget)
}

func (d *destination) check(region string) error {
	if len(d.events) == 0 {
		return malformedXML.with()
	}
	for _, e := range d.events {
		if !slices.Contains(e.Values(), e) {
			return invalidArgument.says("The event is not supported for notifications", "ArgumentName", "Event", "ArgumentValue", string(e))
		}
	}
	name, minIO := d.name()
	if name == "" {
		return invalidArgument.says("The ARN is not well formed", "ArgumentName", d.kind.element, "ArgumentValue", d.arn)
	}
	if at := strings.Split(d.arn, ":")[3]; at != region && (!minIO || at != "") {
		return invalidArgument.says("The notification destination service region is not valid for the bucket location constraint",
			"ArgumentName", d.kind.element, "ArgumentValue", d.arn)
	}
	if d.filter == nil || d.filter.Key == nil {
		return nil
	}
	seen := map[string]bool{}
	for i := range d.filter.Key.FilterRules {
		r := &d.filter.Key.FilterRules[i]
		name := strings.ToLower(string(r.Name))
		switch {
		case name == "" || r.Value == nil:
			return malformedXML.with()
		case name != "prefix" && name != "suffix":
			return invalidArgument.says("filter rule name must be either prefix or suffix", "ArgumentName", "FilterRule.Name", "ArgumentValue", string(r.Name))
		case seen[name]:
			return invalidArgument.says("Cannot specify more than one "+name+" rule in a filter.", "ArgumentName", "FilterRule.Name", "ArgumentValue", string(r.Name))
		case len(*r.Value) > maxFilterValue:
			return invalidArgument.says("Size of filter rule value cannot exceed 1024 bytes in UTF-8 representation", "ArgumentName", "FilterRule.Value")
		}
		seen[name], r.Name = true, types.FilterRuleName(name) // clients write it in both cases
	}
	return nil
}

// overlaps refuses two configurations that ask for the same event.
func (d *destination) overlaps(o *destination) error {
	shared := slices.ContainsFunc(d.events, func(a types.Event) bool {
		return slices.ContainsFunc(o.events, func(b types.Event) bool {
			return a == b || notify.Covers(string(a), string(b)) || notify.Covers(string(b), string(a))
		})
	})
	p, q := notify.Unescape(d.filtered("prefix")), notify.Unescape(o.filtered("prefix"))
	x, y := notify.Unescape(d.filtered("suffix")), notify.Unescape(o.filtered("suffix"))
	switch {
	case !shared || !strings.HasPrefix(p, q) && !strings.HasPrefix(q, p) || !strings.HasSuffix(x, y) && !strings.HasSuffix(y, x):
		return nil
	case p+q+x+y == "":
		return invalidArgument.says("Configurations overlap. Configurations on the same bucket cannot share a common event type.")
	default:
		return invalidArgument.says("Configuration is ambiguously defined. Cannot have overlapping suffixes in two rules if the prefixes are overlapping for the same event type.")
	}
}

// findTargets refuses destinations that an account does not have, unless anyTarget is set.
func (s *Service) findTargets(owner fsm.AccountID, all []destination, anyTarget bool) error {
	var missing []string
	err := s.local(s.cfg.Control, func(v *fsm.View) error { // current, because the bucket has just been read
		missing = nil
		for i := range all {
			d := &all[i]
			if d.own = fsm.HasDestination(v, s.cfg.Region, owner, d.arn); d.own {
				continue
			}
			name, minIO := d.name()
			t, ok := fsm.NotificationTargets.Get(v, name)
			parts := strings.SplitN(d.arn, ":", 6)
			if ok && (t.Account == "" || t.Account == owner) && (minIO && parts[5] == t.Kind || !minIO && parts[4] == string(owner)) {
				d.target = name
				continue
			}
			n := strconv.Itoa(len(missing)/4 + 1)
			missing = append(missing, "ArgumentName"+n, d.arn, "ArgumentValue"+n, "The destination "+d.kind.noun+" does not exist")
		}
		return nil
	})
	if err == nil && len(missing) > 0 && !anyTarget {
		return invalidArgument.says("Unable to validate the following destination configurations", missing...)
	}
	return err
}
