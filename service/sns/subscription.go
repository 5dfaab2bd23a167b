package sns

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sns/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/sns/snsfsm"
	"hive/service/sqs/sqsfsm"
)

// Subscribe subscribes an endpoint to a topic. A queue is confirmed at once, and any other endpoint is asked to confirm.
func (s *Service) Subscribe(ctx context.Context, c *principal.Caller, in *sdk.SubscribeInput) (*sdk.SubscribeOutput, error) {
	var x snsfsm.Subscription
	asks := false
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		topic, err := s.find(d.View(), c.Account, *in.TopicArn)
		if err != nil {
			return err
		}
		snsfsm.Topics.Read(d, topic.Key()) // so that it is not deleted meanwhile
		if x, err = s.newSubscription(d.View(), c, &topic, in); err != nil {
			return err
		}
		old, exists := sameEndpoint(d, &x)
		if exists && len(in.Attributes) > 0 && !maps.Equal(old.Attributes, x.Attributes) {
			return invalid("Attributes", "Subscription already exists with different attributes")
		}
		if asks = x.Asked != 0 && (!exists || old.Asked != 0 && x.Asked-old.Asked >= askEvery); exists && !asks {
			x = old
			return nil
		}
		if exists { // the new token and password replace the old ones
			if err := s.takeOver(&x, &old); err != nil {
				return err
			}
		}
		if err := checkFilterCount(d.View(), &x); err != nil {
			return err
		}
		snsfsm.Subscriptions.Save(d, x.Key(), x)
		return invite(d, &x)
	})
	if err == nil && asks {
		err = s.askToConfirm(ctx, &x)
	}
	if x.Asked != 0 && !in.ReturnSubscriptionArn {
		return &sdk.SubscribeOutput{SubscriptionArn: aws.String("pending confirmation")}, err
	}
	return &sdk.SubscribeOutput{SubscriptionArn: aws.String(x.ARN(s.cfg.Region))}, err
}

func sameEndpoint(d *fsm.Draft, x *snsfsm.Subscription) (snsfsm.Subscription, bool) {
	for _, other := range snsfsm.Subscriptions.ReadBy(d, fsm.ByEndpoint, x.EndpointKey()) {
		return other, true
	}
	return snsfsm.Subscription{}, false
}

func (s *Service) newSubscription(
	v *fsm.View, c *principal.Caller, topic *snsfsm.Topic, in *sdk.SubscribeInput,
) (x snsfsm.Subscription, err error) {
	id, err := s.newUUID()
	if err != nil {
		return x, err
	}
	x = snsfsm.Subscription{
		ID: sqsfsm.QueueID(snsfsm.SubscriptionPrefix + "-" + id.String()), Account: topic.Account, Topic: topic.Name,
		Protocol: *in.Protocol, Principal: c.ARN,
	}
	if err := s.setEndpoint(&x, aws.ToString(in.Endpoint)); err != nil {
		return x, err
	}
	for _, name := range slices.Sorted(maps.Keys(in.Attributes)) {
		if err := s.setSubscriptionAttribute(v, &x, name, in.Attributes[name]); err != nil {
			return x, err
		}
	}
	return x, checkFilter(&x)
}

// Values of the attribute FilterPolicyScope.
const (
	scopeAttributes = "MessageAttributes"
	scopeBody       = "MessageBody"
)

func (s *Service) setSubscriptionAttribute(v *fsm.View, x *snsfsm.Subscription, name, value string) (err error) {
	valid := true
	switch name {
	case "RawMessageDelivery":
		if value, valid = readSwitch(value); value != "" && isMail(x.Protocol) {
			return invalid("Attributes", "Delivery protocol ["+x.Protocol+"] does not support raw message delivery.")
		}
	case "FilterPolicy": // the caller checks it together with its scope
		if strings.TrimSpace(value) == "{}" {
			value = ""
		}
	case "FilterPolicyScope":
		if valid = value == "" || value == scopeAttributes || value == scopeBody; value == scopeAttributes {
			value = ""
		}
	case "DeliveryPolicy":
		if _, err = readDelivery(value); value != "" && !isHTTP(x.Protocol) {
			return invalid(name, "Only HTTP and HTTPS subscriptions have a delivery policy.")
		}
	case "RedrivePolicy":
		err = s.checkRedrive(v, x, value)
	case "ReplayPolicy", "SubscriptionRoleArn":
		if value != "" {
			return invalid(name, "The attribute is not supported.")
		}
	default:
		return invalid("AttributeName", "")
	}
	if !valid {
		return invalid(name, "The value is not valid.")
	}
	set(&x.Attributes, name, value)
	return err
}

// deadLetterQueue returns the ARN in a redrive policy, or "" if there is none.
func deadLetterQueue(redrivePolicy string) string {
	var p struct {
		Target string `json:"deadLetterTargetArn"`
	}
	if len(redrivePolicy) > maxAttribute || json.Unmarshal([]byte(redrivePolicy), &p) != nil {
		return ""
	}
	return p.Target
}

func (s *Service) checkRedrive(v *fsm.View, x *snsfsm.Subscription, text string) error {
	if text == "" {
		return nil
	}
	q, ok := sqsfsm.QueueByARN(v, s.cfg.Region, x.Account, deadLetterQueue(text))
	if !ok || q.FIFO() != strings.HasSuffix(x.Endpoint, ".fifo") && x.Protocol == "sqs" || q.FIFO() && x.Protocol != "sqs" {
		return invalid("RedrivePolicy", "deadLetterTargetArn must be the ARN of a queue of the account, of the subscriber's type.")
	}
	return nil
}

func (s *Service) findSubscription(v *fsm.View, account, arn string) (snsfsm.Subscription, error) {
	x, ok := snsfsm.SubscriptionByARN(v, s.cfg.Region, fsm.AccountID(account), arn)
	switch {
	case ok:
		return x, nil
	case !strings.HasPrefix(arn, "arn:aws:sns:") || strings.Count(arn, ":") != 6:
		return x, invalid("SubscriptionArn", "")
	}
	return x, errNoSubscription
}

// SetSubscriptionAttributes changes an attribute of a subscription. It applies to the next message.
func (s *Service) SetSubscriptionAttributes(
	ctx context.Context, c *principal.Caller, in *sdk.SetSubscriptionAttributesInput,
) (*sdk.SetSubscriptionAttributesOutput, error) {
	return &sdk.SetSubscriptionAttributesOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.findSubscription(d.View(), c.Account, *in.SubscriptionArn)
		if err != nil {
			return err
		}
		if err := s.setSubscriptionAttribute(d.View(), &x, *in.AttributeName, aws.ToString(in.AttributeValue)); err != nil {
			return err
		}
		if strings.HasPrefix(*in.AttributeName, "FilterPolicy") {
			err = cmp.Or(checkFilter(&x), checkFilterCount(d.View(), &x))
		}
		if err == nil {
			snsfsm.Subscriptions.Save(d, x.Key(), x)
		}
		return err
	})
}

// GetSubscriptionAttributes returns the attributes of a subscription.
func (s *Service) GetSubscriptionAttributes(
	ctx context.Context, c *principal.Caller, in *sdk.GetSubscriptionAttributesInput,
) (*sdk.GetSubscriptionAttributesOutput, error) {
	out := &sdk.GetSubscriptionAttributesOutput{}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		x, err := s.findSubscription(v, c.Account, *in.SubscriptionArn)
		if err != nil {
			return err
		}
		topic, _ := snsfsm.Topics.Get(v, snsfsm.TopicKey(x.Account, x.Topic))
		out.Attributes = map[string]string{
			"SubscriptionArn": x.ARN(s.cfg.Region), "TopicArn": s.arn(&topic), "Owner": c.Account, "Protocol": x.Protocol,
			"Endpoint": x.Endpoint, "SubscriptionPrincipal": x.Principal, "RawMessageDelivery": "false",
			"PendingConfirmation": strconv.FormatBool(x.Asked != 0), "ConfirmationWasAuthenticated": strconv.FormatBool(x.Authenticated),
		}
		if maps.Copy(out.Attributes, x.Attributes); x.Attributes["FilterPolicy"] != "" {
			out.Attributes["FilterPolicyScope"] = cmp.Or(x.Attributes["FilterPolicyScope"], scopeAttributes)
		}
		if isHTTP(x.Protocol) {
			out.Attributes["EffectiveDeliveryPolicy"], err = effectiveDeliveryText(&topic, &x)
		}
		return err
	})
}

// listSubscriptions returns a page of the subscriptions whose keys have the prefix that under returns.
func (s *Service) listSubscriptions(
	ctx context.Context, token *string, under func(*fsm.View) (string, error),
) (rows []types.Subscription, next *string, err error) {
	page, err := s.steps.Page(token, nil, pageSize)
	if err != nil {
		return nil, nil, err
	}
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		prefix, err := under(v)
		if err != nil {
			return err
		}
		var all []snsfsm.Subscription
		for key, x := range snsfsm.Subscriptions.From(v, max(prefix, page.After)) {
			if !strings.HasPrefix(key, prefix) || len(all) > pageSize+1 {
				break
			}
			all = append(all, x)
		}
		all, next = operation.Cut(page, all, func(x snsfsm.Subscription) string { return x.Key() })
		rows = operation.Each(all, s.subscriptionOut)
		return nil
	})
	return rows, next, err
}

func (s *Service) subscriptionOut(x snsfsm.Subscription) types.Subscription {
	arn := x.ARN(s.cfg.Region)
	if x.Asked != 0 {
		arn = "PendingConfirmation"
	}
	return types.Subscription{
		SubscriptionArn: &arn, TopicArn: aws.String(snsfsm.TopicARN(s.cfg.Region, x.Account, x.Topic)),
		Owner: aws.String(string(x.Account)), Protocol: &x.Protocol, Endpoint: &x.Endpoint,
	}
}

// ListSubscriptions lists the account's subscriptions.
func (s *Service) ListSubscriptions(
	ctx context.Context, c *principal.Caller, in *sdk.ListSubscriptionsInput,
) (*sdk.ListSubscriptionsOutput, error) {
	rows, next, err := s.listSubscriptions(ctx, in.NextToken, func(*fsm.View) (string, error) { return fsm.Key(c.Account, ""), nil })
	return &sdk.ListSubscriptionsOutput{Subscriptions: rows, NextToken: next}, err
}

// ListSubscriptionsByTopic lists the subscriptions of a topic.
func (s *Service) ListSubscriptionsByTopic(
	ctx context.Context, c *principal.Caller, in *sdk.ListSubscriptionsByTopicInput,
) (*sdk.ListSubscriptionsByTopicOutput, error) {
	rows, next, err := s.listSubscriptions(ctx, in.NextToken, func(v *fsm.View) (string, error) {
		topic, err := s.find(v, c.Account, *in.TopicArn)
		return fsm.Key(topic.Key(), ""), err
	})
	return &sdk.ListSubscriptionsByTopicOutput{Subscriptions: rows, NextToken: next}, err
}
