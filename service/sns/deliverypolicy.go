package sns

import (
	"cmp"
	"encoding/json"
	"math"
	"mime"
	"slices"
	"time"

	"hive/service/sns/snsfsm"
)

// retryPolicy is AWS's healthyRetryPolicy. Its delays are in seconds.
type retryPolicy struct {
	MinDelay        int    `json:"minDelayTarget"`
	MaxDelay        int    `json:"maxDelayTarget"`
	Retries         int    `json:"numRetries"`
	MaxDelayRetries int    `json:"numMaxDelayRetries"`
	NoDelayRetries  int    `json:"numNoDelayRetries"`
	MinDelayRetries int    `json:"numMinDelayRetries"`
	Backoff         string `json:"backoffFunction"`
}

// The policies of the protocols. Source: "Amazon SNS message delivery retries", Amazon SNS Developer Guide.
var (
	httpRetries  = retryPolicy{MinDelay: 20, MaxDelay: 20, Retries: 3, Backoff: "linear"}
	mailRetries  = retryPolicy{MinDelay: 10, MaxDelay: 600, Retries: 50, MinDelayRetries: 2, MaxDelayRetries: 38, Backoff: "exponential"}
	queueRetries = retryPolicy{
		MinDelay: 1, MaxDelay: 20, Retries: 100_015, NoDelayRetries: 3, MinDelayRetries: 2, MaxDelayRetries: 100_000, Backoff: "exponential",
	}
)

// delay returns the wait after a number of failed attempts, and false if there is no further one.
func (p *retryPolicy) delay(failed int) (time.Duration, bool) {
	steps := p.Retries - p.NoDelayRetries - p.MinDelayRetries - p.MaxDelayRetries
	step := failed - p.NoDelayRetries - p.MinDelayRetries - 1
	least, most := float64(p.MinDelay), float64(p.MaxDelay)
	share := min(max(float64(step), 0)/max(float64(steps-1), 1), 1)
	seconds := least + (most-least)*share
	switch {
	case failed <= p.NoDelayRetries:
		seconds = 0
	case step >= steps:
		seconds = most
	case p.Backoff == "arithmetic":
		seconds = least + (most-least)*share*share
	case p.Backoff == "geometric", p.Backoff == "exponential":
		seconds = least * math.Pow(most/least, share)
	}
	return time.Duration(seconds * float64(time.Second)), failed <= p.Retries
}

func (p *retryPolicy) valid() bool {
	p.Backoff = cmp.Or(p.Backoff, "linear")
	phases := []int{p.Retries, p.NoDelayRetries, p.MinDelayRetries, p.MaxDelayRetries}
	return 1 <= p.MinDelay && p.MinDelay <= p.MaxDelay && p.MaxDelay <= 3600 && slices.Min(phases) >= 0 && slices.Max(phases) <= 100 &&
		p.NoDelayRetries+p.MinDelayRetries+p.MaxDelayRetries <= p.Retries &&
		slices.Contains([]string{"linear", "arithmetic", "geometric", "exponential"}, p.Backoff)
}

// UnmarshalJSON gives absent members their defaults.
func (p *retryPolicy) UnmarshalJSON(text []byte) error {
	type plain retryPolicy
	*p = httpRetries
	return json.Unmarshal(text, (*plain)(p))
}

type throttlePolicy struct {
	PerSecond int `json:"maxReceivesPerSecond"`
}

type requestPolicy struct {
	ContentType string `json:"headerContentType"`
}

// deliveryPolicy is that of an HTTP subscription.
type deliveryPolicy struct {
	Retry    *retryPolicy    `json:"healthyRetryPolicy"`
	Throttle *throttlePolicy `json:"throttlePolicy"`
	Request  *requestPolicy  `json:"requestPolicy"`
}

// topicDelivery is the default for a topic's HTTP subscriptions.
type topicDelivery struct {
	HTTP struct {
		Retry    *retryPolicy    `json:"defaultHealthyRetryPolicy"`
		Fixed    bool            `json:"disableSubscriptionOverrides"`
		Throttle *throttlePolicy `json:"defaultThrottlePolicy,omitempty"`
		Request  *requestPolicy  `json:"defaultRequestPolicy"`
	} `json:"http"`
}

func readPolicy(text string, into any) error {
	if len(text) > maxAttribute || json.Unmarshal([]byte(cmp.Or(text, "{}")), into) != nil {
		return invalid("DeliveryPolicy", "It must be a JSON object in the documented format.")
	}
	return nil
}

func (p *deliveryPolicy) check() error {
	if p.Retry != nil && !p.Retry.valid() {
		return invalid("DeliveryPolicy", "Delays must be from 1 to 3600 seconds, and there can be up to 100 retries.")
	}
	if p.Throttle != nil && p.Throttle.PerSecond < 0 {
		return invalid("DeliveryPolicy", "maxReceivesPerSecond must be positive.")
	}
	if p.Request != nil && p.Request.ContentType != "" {
		if _, _, err := mime.ParseMediaType(p.Request.ContentType); err != nil {
			return invalid("DeliveryPolicy", "headerContentType is not a media type.")
		}
	}
	return nil
}

func readDelivery(text string) (p deliveryPolicy, err error) {
	if err := readPolicy(text, &p); err != nil {
		return p, err
	}
	return p, p.check()
}

// readTopicDelivery completes a topic's policy with AWS's defaults.
func readTopicDelivery(text string) (t topicDelivery, err error) {
	if err := readPolicy(text, &t); err != nil {
		return t, err
	}
	usual := httpRetries
	t.HTTP.Retry, t.HTTP.Request = cmp.Or(t.HTTP.Retry, &usual), cmp.Or(t.HTTP.Request, &requestPolicy{defaultContentType})
	return t, (&deliveryPolicy{t.HTTP.Retry, t.HTTP.Throttle, t.HTTP.Request}).check()
}

const defaultContentType = "text/plain; charset=UTF-8"

// effectiveDelivery returns the policy of a subscription of any protocol. Only its Throttle can be nil.
func effectiveDelivery(topic *snsfsm.Topic, x *snsfsm.Subscription) (deliveryPolicy, error) {
	switch {
	case isMail(x.Protocol):
		return deliveryPolicy{&mailRetries, &throttlePolicy{10}, &requestPolicy{}}, nil
	case !isHTTP(x.Protocol):
		return deliveryPolicy{&queueRetries, nil, &requestPolicy{}}, nil
	}
	t, err := readTopicDelivery(topic.Attributes["DeliveryPolicy"])
	var own deliveryPolicy
	if err == nil && !t.HTTP.Fixed {
		own, err = readDelivery(x.Attributes["DeliveryPolicy"])
	}
	return deliveryPolicy{cmp.Or(own.Retry, t.HTTP.Retry), cmp.Or(own.Throttle, t.HTTP.Throttle), cmp.Or(own.Request, t.HTTP.Request)}, err
}

func textOf[Policy any](p Policy, err error) (string, error) {
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(p)
	return string(text), err
}

func effectiveTopicDelivery(x *snsfsm.Topic) (string, error) {
	return textOf(readTopicDelivery(x.Attributes["DeliveryPolicy"]))
}

func effectiveDeliveryText(topic *snsfsm.Topic, x *snsfsm.Subscription) (string, error) {
	return textOf(effectiveDelivery(topic, x))
}
