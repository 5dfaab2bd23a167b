package sns

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sns/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/sns/snsfsm"
	"hive/service/sqs/sqsfsm"
)

var topicName = regexp.MustCompile(`^[A-Za-z0-9_-]+(\.fifo)?$`)

const (
	maxName  = 256
	pageSize = 100
)

// CreateTopic creates a topic. It also succeeds if the topic exists with the given attributes.
func (s *Service) CreateTopic(
	ctx context.Context, c *principal.Caller, in *sdk.CreateTopicInput,
) (*sdk.CreateTopicOutput, error) {
	fresh, err := s.newTopic(c, in)
	if err != nil {
		return nil, err
	}
	if err := s.cfg.Keys.Create(ctx, fresh.Account); err != nil {
		return nil, translate(err)
	}
	if err := s.createSigner(ctx); err != nil {
		return nil, err
	}
	return &sdk.CreateTopicOutput{TopicArn: aws.String(s.arn(&fresh))}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x := fresh
		for _, name := range slices.Sorted(maps.Keys(in.Attributes)) {
			if err := s.setTopicAttribute(d.View(), &x, name, in.Attributes[name]); err != nil {
				return err
			}
		}
		if old, exists := snsfsm.Topics.Read(d, x.Key()); exists {
			return sameTopic(d.View(), &old, &x, in)
		}
		snsfsm.Topics.Save(d, x.Key(), x)
		return nil
	})
}

func (s *Service) newTopic(c *principal.Caller, in *sdk.CreateTopicInput) (x snsfsm.Topic, err error) {
	x = snsfsm.Topic{Account: fsm.AccountID(c.Account), Name: *in.Name}
	switch {
	case len(x.Name) > maxName || !topicName.MatchString(x.Name):
		return x, invalid("Topic Name", "")
	case x.FIFO() != strings.EqualFold(in.Attributes["FifoTopic"], "true"):
		return x, invalid("Topic Name", "A name ends with .fifo if and only if the attribute FifoTopic is true.")
	case aws.ToString(in.DataProtectionPolicy) != "":
		return x, invalid("DataProtectionPolicy", "Data protection policies are not supported.")
	}
	id, err := s.newUUID()
	if err != nil {
		return x, err
	}
	x.ID, x.Policy = sqsfsm.QueueID(snsfsm.TopicPrefix+"-"+id.String()), s.defaultPolicy(&x)
	x.Tags, err = s.steps.Retag(nil, adding(in.Tags))
	return x, err
}

func sameTopic(v *fsm.View, old, wanted *snsfsm.Topic, in *sdk.CreateTopicInput) error {
	for name := range in.Attributes {
		if old.Attributes[name] != wanted.Attributes[name] || name == "Policy" && old.PolicyNow(v) != wanted.Policy {
			return invalid("Attributes", "Topic already exists with different attributes")
		}
	}
	if len(in.Tags) > 0 && !slices.Equal(old.Tags, wanted.Tags) {
		return invalid("Tags", "Topic already exists with different tags")
	}
	return nil
}

// feedback matches the attributes of delivery status logging, which are only stored.
var feedback = regexp.MustCompile(
	`^(Application|Firehose|HTTP|Lambda|SQS)(SuccessFeedbackRoleArn|SuccessFeedbackSampleRate|FailureFeedbackRoleArn)$`)

const (
	maxDisplayName = 100
	maxAttribute   = 2048
)

func (s *Service) setTopicAttribute(v *fsm.View, x *snsfsm.Topic, name, value string) (err error) {
	valid := len(value) <= maxAttribute
	switch oneOf := func(values ...string) bool { return value == "" || slices.Contains(values, value) }; name {
	case "Policy":
		return setPolicy(v, x, value)
	case "FifoTopic":
		if !strings.EqualFold(value, strconv.FormatBool(x.FIFO())) {
			return invalid(name, "The type of a topic cannot be changed.")
		}
		return nil
	case "ContentBasedDeduplication":
		value, valid = readSwitch(value)
		valid = valid && (x.FIFO() || value == "")
	case "FifoThroughputScope":
		valid = x.FIFO() && oneOf("Topic", "MessageGroup")
	case "DeliveryPolicy":
		_, err = readTopicDelivery(value)
	case "DisplayName":
		valid = utf8.RuneCountInString(value) <= maxDisplayName && !strings.ContainsFunc(value, unicode.IsControl)
	case "SignatureVersion":
		valid = oneOf("1", "2")
	case "TracingConfig":
		valid = oneOf("PassThrough", "Active")
	case "KmsMasterKeyId":
	case "ArchivePolicy":
		if !oneOf("{}") {
			return invalid(name, "Message archiving and replay are not supported.")
		}
		return nil
	default:
		if !feedback.MatchString(name) {
			return invalid("AttributeName", "")
		}
	}
	if !valid || !utf8.ValidString(value) {
		return invalid(name, "The value is not valid for this topic.")
	}
	set(&x.Attributes, name, value)
	return err
}

// readSwitch returns "true", or "" for false.
func readSwitch(value string) (stored string, valid bool) {
	if strings.EqualFold(value, "true") {
		return "true", true
	}
	return "", strings.EqualFold(value, "false")
}

// SetTopicAttributes changes an attribute of a topic.
func (s *Service) SetTopicAttributes(
	ctx context.Context, c *principal.Caller, in *sdk.SetTopicAttributesInput,
) (*sdk.SetTopicAttributesOutput, error) {
	return &sdk.SetTopicAttributesOutput{}, s.update(ctx, c, *in.TopicArn, func(v *fsm.View, x *snsfsm.Topic) error {
		return s.setTopicAttribute(v, x, *in.AttributeName, aws.ToString(in.AttributeValue))
	})
}

// GetTopicAttributes returns the attributes of a topic.
func (s *Service) GetTopicAttributes(
	ctx context.Context, c *principal.Caller, in *sdk.GetTopicAttributesInput,
) (*sdk.GetTopicAttributesOutput, error) {
	out := &sdk.GetTopicAttributesOutput{}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		x, err := s.find(v, c.Account, *in.TopicArn)
		if err != nil {
			return err
		}
		pending := map[bool]int{}
		for _, sub := range x.Subscriptions(v) {
			pending[sub.Asked != 0]++
		}
		delivery, err := effectiveTopicDelivery(&x)
		out.Attributes = map[string]string{
			"TopicArn": s.arn(&x), "Owner": c.Account, "Policy": x.PolicyNow(v), "DisplayName": "", "EffectiveDeliveryPolicy": delivery,
			"SubscriptionsConfirmed": strconv.Itoa(pending[false]), "SubscriptionsPending": strconv.Itoa(pending[true]),
			"SubscriptionsDeleted": "0",
		}
		if maps.Copy(out.Attributes, x.Attributes); x.FIFO() {
			out.Attributes["FifoTopic"] = "true"
			out.Attributes["ContentBasedDeduplication"] = cmp.Or(x.Attributes["ContentBasedDeduplication"], "false")
		}
		return err
	})
}

// DeleteTopic deletes a topic with its subscriptions. As in AWS, it also succeeds if there is none.
func (s *Service) DeleteTopic(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteTopicInput,
) (*sdk.DeleteTopicOutput, error) {
	return &sdk.DeleteTopicOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.find(d.View(), c.Account, *in.TopicArn)
		if errors.Is(err, errNoTopic) {
			return nil
		}
		if err == nil {
			snsfsm.Topics.Remove(d, x.Key())
		}
		return err
	})
}

// ListTopics lists the account's topics by name.
func (s *Service) ListTopics(
	ctx context.Context, c *principal.Caller, in *sdk.ListTopicsInput,
) (*sdk.ListTopicsOutput, error) {
	page, err := s.steps.Page(in.NextToken, nil, pageSize)
	if err != nil {
		return nil, err
	}
	out := &sdk.ListTopicsOutput{}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		var arns []string
		s.ListTagged(v, fsm.AccountID(c.Account), func(arn string, _ []fsm.Tag) { arns = append(arns, arn) })
		arns, out.NextToken = operation.Cut(page, arns, func(arn string) string { return arn })
		out.Topics = operation.Each(arns, func(arn string) types.Topic { return types.Topic{TopicArn: &arn} })
		return nil
	})
}
