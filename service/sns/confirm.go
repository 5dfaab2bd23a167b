package sns

import (
	"context"
	"crypto/subtle"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sns"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/sns/snsfsm"
	"hive/service/sqs/sqsfsm"
)

// These are in ms. Subscribe asks an endpoint again only after askEvery, so that it cannot flood a mailbox.
const (
	askEvery   = int64(time.Minute / time.Millisecond)
	confirmFor = int64(48 * time.Hour / time.Millisecond)
)

// takeOver makes a new pending subscription the next version of an old one. The old token stays valid.
func (s *Service) takeOver(x, old *snsfsm.Subscription) error {
	now, err := s.open(x)
	if err != nil {
		return err
	}
	before, err := s.open(old)
	if err != nil {
		return err
	}
	x.ID, x.Attributes, now.Token = old.ID, old.Attributes, before.Token
	return s.seal(x, now)
}

func (s *Service) askToConfirm(ctx context.Context, x *snsfsm.Subscription) error {
	id, err := s.newUUID()
	if err != nil {
		return err
	}
	topic := snsfsm.TopicARN(s.cfg.Region, x.Account, x.Topic)
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	return translate(s.postpone(ctx, x, []*notification{{
		ID: sqsfsm.MessageID(id), Time: s.now(), Confirmation: true,
		Message: "You have chosen to subscribe to the topic " + topic +
			".\nTo confirm the subscription, visit the SubscribeURL included in this message.",
	}}))
}

func (s *Service) link(query url.Values) string { return s.cfg.Endpoint() + "/?" + query.Encode() }

func (s *Service) subscribeURL(topic, token string) string {
	return s.link(url.Values{"Action": {"ConfirmSubscription"}, "TopicArn": {topic}, "Token": {token}})
}

// unsubscribeURL has the token after the ARN. In AWS the ARN alone is enough, although anybody who may list has it.
func (s *Service) unsubscribeURL(x *snsfsm.Subscription, token string) string {
	arn := x.ARN(s.cfg.Region)
	if !x.Authenticated {
		arn += "/" + token
	}
	return s.link(url.Values{"Action": {"Unsubscribe"}, "SubscriptionArn": {arn}})
}

func (s *Service) hasToken(x *snsfsm.Subscription, token string) (bool, error) {
	plain, err := s.open(x)
	return plain.Token != "" && subtle.ConstantTimeCompare([]byte(plain.Token), []byte(token)) == 1, err
}

// accountFor returns the account of a resource that a request may act on. A link needs no signature, because its token
// proves who follows it.
func accountFor(c *principal.Caller, arn string) string {
	if c.Anonymous {
		return principal.AccountOf(arn)
	}
	return c.Account
}

// ConfirmSubscription confirms the subscription whose endpoint has received a token.
func (s *Service) ConfirmSubscription(
	ctx context.Context, c *principal.Caller, in *sdk.ConfirmSubscriptionInput,
) (*sdk.ConfirmSubscriptionOutput, error) {
	out := &sdk.ConfirmSubscriptionOutput{}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		topic, err := s.find(d.View(), accountFor(c, *in.TopicArn), *in.TopicArn)
		if err != nil && !c.Anonymous { // a stranger does not learn which topics exist
			return err
		}
		for _, x := range topic.Subscriptions(d.View()) {
			if has, err := s.hasToken(&x, *in.Token); err != nil {
				return err
			} else if !has || x.Asked != 0 && s.expired(&x) {
				continue
			}
			if out.SubscriptionArn = aws.String(x.ARN(s.cfg.Region)); x.Asked != 0 {
				x.Asked, x.Authenticated = 0, !c.Anonymous && strings.EqualFold(aws.ToString(in.AuthenticateOnUnsubscribe), "true")
				snsfsm.Subscriptions.Save(d, x.Key(), x)
				answered(d, &x)
			}
			return nil
		}
		return invalid("Token", "")
	})
}

func (s *Service) expired(x *snsfsm.Subscription) bool {
	return x.Asked != 0 && x.Asked+confirmFor < s.cfg.ExpiryClock().UnixMilli()
}

// Unsubscribe ends a subscription. For a signed request it also succeeds if there is none, as in AWS.
func (s *Service) Unsubscribe(ctx context.Context, c *principal.Caller, in *sdk.UnsubscribeInput) (*sdk.UnsubscribeOutput, error) {
	arn, token := *in.SubscriptionArn, ""
	if c.Anonymous {
		arn, token, _ = strings.Cut(arn, "/")
	}
	return &sdk.UnsubscribeOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.findSubscription(d.View(), accountFor(c, arn), arn)
		if c.Anonymous {
			if has, err := s.hasToken(&x, token); err != nil {
				return err
			} else if !has || x.Authenticated {
				return protocol.Errorf(http.StatusForbidden, "AuthorizationError",
					"The subscription does not exist, or only a signed request can end it.")
			}
		}
		if errors.Is(err, errNoSubscription) {
			return nil
		}
		if err == nil {
			snsfsm.Subscriptions.Remove(d, x.Key())
		}
		return err
	})
}
