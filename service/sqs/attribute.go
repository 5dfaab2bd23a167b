package sqs

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/sqs/sqsfsm"
)

// AWS's limits, in seconds and bytes.
const (
	maxDelay      = 15 * 60
	maxVisibility = 12 * 60 * 60
	maxWait       = 20
	maxSize       = 1 << 20
)

var defaultSettings = sqsfsm.QueueSettings{
	MaxSize: maxSize, Retention: 4 * 24 * 60 * 60, Visibility: 30, ManagedEncryption: true, KeyReuse: 300,
}

// numberAttribute is an attribute with a range.
type numberAttribute struct {
	value       *int64
	least, most int64
}

func numberAttributes(x *sqsfsm.Queue) map[string]numberAttribute {
	return map[string]numberAttribute{
		"DelaySeconds":                  {&x.Delay, 0, maxDelay},
		"MaximumMessageSize":            {&x.MaxSize, 1024, maxSize},
		"MessageRetentionPeriod":        {&x.Retention, 60, 14 * 24 * 60 * 60},
		"ReceiveMessageWaitTimeSeconds": {&x.Wait, 0, maxWait},
		"VisibilityTimeout":             {&x.Visibility, 0, maxVisibility},
		"KmsDataKeyReusePeriodSeconds":  {&x.KeyReuse, 60, 24 * 60 * 60},
	}
}

// switchAttribute is an attribute with two values.
type switchAttribute struct {
	value   *bool
	off, on string
}

func switchAttributes(x *sqsfsm.Queue) map[string]switchAttribute {
	all := map[string]switchAttribute{"SqsManagedSseEnabled": {&x.ManagedEncryption, "false", "true"}}
	if x.FIFO() {
		all["ContentBasedDeduplication"] = switchAttribute{&x.ContentDeduplication, "false", "true"}
		all["DeduplicationScope"] = switchAttribute{&x.GroupDeduplication, "queue", "messageGroup"}
		all["FifoThroughputLimit"] = switchAttribute{&x.GroupThroughput, "perQueue", "perMessageGroupId"}
	}
	return all
}

func unknownAttribute(name string) error {
	return bad("InvalidAttributeName", "Unknown Attribute %.100s.", name)
}

func invalidAttribute(name, reason string) error {
	return bad("InvalidAttributeValue", "Invalid value for the parameter %s. Reason: %s", name, reason)
}

func (s *Service) setAttributes(v *fsm.View, x *sqsfsm.Queue, values map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if err := s.setAttribute(v, x, name, values[name]); err != nil {
			return err
		}
	}
	switch managed := strings.EqualFold(values["SqsManagedSseEnabled"], "true"); {
	case managed && values["KmsMasterKeyId"] != "":
		return bad("InvalidAttributeName",
			"You can use one type of server-side encryption (SSE) at one time. You can either enable KMS SSE or SQS SSE.")
	case managed:
		x.KeyName = ""
	case x.KeyName != "":
		x.ManagedEncryption = false
	}
	if x.GroupThroughput && !x.GroupDeduplication {
		return invalidAttribute("FifoThroughputLimit",
			"To set FifoThroughputLimit to perMessageGroupId, the DeduplicationScope must be messageGroup.")
	}
	return nil
}

const maxKeyName = 2048

func (s *Service) setAttribute(v *fsm.View, x *sqsfsm.Queue, name, text string) error {
	if a, ok := numberAttributes(x)[name]; ok {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < a.least || n > a.most {
			return invalidAttribute(name, "It must be an integer from "+decimal(a.least)+" to "+decimal(a.most)+".")
		}
		*a.value = n
		return nil
	}
	if a, ok := switchAttributes(x)[name]; ok {
		if *a.value = strings.EqualFold(text, a.on); !*a.value && !strings.EqualFold(text, a.off) {
			return invalidAttribute(name, "It must be "+a.on+" or "+a.off+".")
		}
		return nil
	}
	switch name {
	case "FifoQueue":
		if !strings.EqualFold(text, strconv.FormatBool(x.FIFO())) {
			return invalidAttribute(name, "Modifying queue type is not supported.")
		}
	case "KmsMasterKeyId":
		if x.KeyName = text; len(text) > maxKeyName {
			return invalidAttribute(name, "It must be the ID, the ARN or an alias of a key.")
		}
	case "Policy":
		return setPolicy(v, x, text)
	case "RedrivePolicy":
		return s.setRedrivePolicy(v, x, text)
	case "RedriveAllowPolicy":
		return setRedriveAllowPolicy(x, text)
	default:
		return unknownAttribute(name)
	}
	return nil
}

func decimal(n int64) string { return strconv.FormatInt(n, 10) }

// settingsOf returns the attributes that can be set. Those without a value are "".
func (s *Service) settingsOf(v *fsm.View, x *sqsfsm.Queue) map[string]string {
	all := map[string]string{
		"KmsMasterKeyId": x.KeyName, "Policy": x.PolicyNow(v),
		"RedrivePolicy": s.redrivePolicyOf(x), "RedriveAllowPolicy": redriveAllowPolicyOf(x),
	}
	for name, a := range numberAttributes(x) {
		all[name] = decimal(*a.value)
	}
	for name, a := range switchAttributes(x) {
		if all[name] = a.off; *a.value {
			all[name] = a.on
		}
	}
	if x.KeyName == "" {
		all["KmsDataKeyReusePeriodSeconds"] = ""
	}
	if x.FIFO() {
		all["FifoQueue"] = "true"
	}
	return all
}

// SetQueueAttributes changes attributes of a queue.
func (s *Service) SetQueueAttributes(
	ctx context.Context, c *principal.Caller, in *sdk.SetQueueAttributesInput,
) (*sdk.SetQueueAttributesOutput, error) {
	return &sdk.SetQueueAttributesOutput{}, s.update(ctx, c, *in.QueueUrl, func(v *fsm.View, x *sqsfsm.Queue) error {
		x.Changed = s.now()
		return s.setAttributes(v, x, in.Attributes)
	})
}

const (
	allAttributes = "All"
	countPrefix   = "ApproximateNumberOfMessages"
)

// GetQueueAttributes returns attributes of a queue. It asks the queue's index group only for the numbers of messages.
func (s *Service) GetQueueAttributes(
	ctx context.Context, c *principal.Caller, in *sdk.GetQueueAttributesInput,
) (*sdk.GetQueueAttributesOutput, error) {
	var x sqsfsm.Queue
	var all map[string]string
	err := s.cfg.Control.View(func(v *fsm.View) (err error) {
		x, err = find(v, c, *in.QueueUrl)
		all = s.settingsOf(v, &x)
		return err
	})
	if err != nil {
		return nil, err
	}
	all["QueueArn"] = s.arn(&x)
	all["CreatedTimestamp"], all["LastModifiedTimestamp"] = decimal(x.Created/1000), decimal(x.Changed/1000)
	names := texts(in.AttributeNames)
	if slices.ContainsFunc(names, func(name string) bool { return name == allAttributes || strings.HasPrefix(name, countPrefix) }) {
		if err := s.addCounts(ctx, &x, all); err != nil {
			return nil, err
		}
	}
	for _, name := range names {
		if _, known := all[name]; !known && name != allAttributes {
			return nil, unknownAttribute(name)
		}
	}
	maps.DeleteFunc(all, func(name, value string) bool {
		return value == "" || !slices.Contains(names, allAttributes) && !slices.Contains(names, name)
	})
	if len(all) == 0 {
		all = nil
	}
	return &sdk.GetQueueAttributesOutput{Attributes: all}, nil
}

func (s *Service) addCounts(ctx context.Context, x *sqsfsm.Queue, all map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	stats, err := s.cfg.Messages.Stats(ctx, x.ID)
	all[countPrefix] = decimal(stats.Visible())
	all[countPrefix+"NotVisible"], all[countPrefix+"Delayed"] = decimal(stats.InFlight), decimal(stats.Delayed)
	return translate(err)
}

func texts[T ~string](values []T) []string {
	return operation.Each(values, func(value T) string { return string(value) })
}
