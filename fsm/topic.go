package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"strings"
)

// Prefixes of the IDs of topics and subscriptions. Each has a queue with its ID, for the messages that are yet to be
// delivered.
const (
	TopicPrefix        = "topic"
	SubscriptionPrefix = "subscription"
)

// Topic is a topic of SNS.
type Topic struct {
	Meta
	ID      QueueID   `cbor:"1,keyasint"`
	Account AccountID `cbor:"2,keyasint"`
	Name    string    `cbor:"3,keyasint"`
	Tags    []Tag     `cbor:"4,keyasint,omitempty"`
	Policy  string    `cbor:"5,keyasint"`
	Trusted []Trusted `cbor:"6,keyasint,omitempty"` // the users and roles in Policy
	// Attributes has the others that have a value, by their names in the API.
	Attributes map[string]string `cbor:"7,keyasint,omitempty"`
}

// Subscription is an endpoint's subscription to a topic of the same account. Its times are Unix ms.
type Subscription struct {
	Meta
	ID       QueueID   `cbor:"1,keyasint"` // SubscriptionPrefix, a hyphen and the UUID in its ARN
	Account  AccountID `cbor:"2,keyasint"`
	Topic    string    `cbor:"3,keyasint"`
	Protocol string    `cbor:"4,keyasint"`
	Endpoint string    `cbor:"5,keyasint"` // without a URL's password
	// Sealed has the token that confirms or ends it, and a URL's password.
	Sealed []byte `cbor:"6,keyasint,omitempty"` // sealed with SealContext
	// Asked is when its endpoint was last asked to confirm it. It is 0 once it is confirmed.
	Asked int64 `cbor:"7,keyasint,omitempty"`
	// Authenticated is set if only a signed request can end it.
	Authenticated bool              `cbor:"8,keyasint,omitempty"`
	Attributes    map[string]string `cbor:"9,keyasint,omitempty"` // those that have a value, by their names in the API
	Principal     string            `cbor:"10,keyasint"`          // ARN of its creator
}

var (
	// Topics has the topics of all accounts. The key is Topic.Key.
	Topics = NewTable(Schema[string, Topic]{
		Name: "topic", Watch: dropSubscriptions,
		Owner: func(x *Topic) AccountID { return x.Account }, ID: func(x *Topic) string { return string(x.ID) },
		Is: Resource{Type: "topic", Prefix: TopicPrefix, Service: "sns", Quota: "topics", Limit: 1_000},
	})
	// Subscriptions has the subscriptions of all topics. The key is Subscription.Key.
	Subscriptions = NewTable(Schema[string, Subscription]{
		Name:  "subscription",
		Owner: func(x *Subscription) AccountID { return x.Account }, ID: func(x *Subscription) string { return string(x.ID) },
		Indexes: []TableIndex[Subscription]{{ByEndpoint, func(x *Subscription) []string { return under(x.EndpointKey()) }}},
		Is: Resource{
			Type: "subscription", Prefix: SubscriptionPrefix, Service: "sns", Quota: "subscriptions", Limit: 5_000,
			Needs: []string{"topic"},
		},
	})
)

// TopicKey returns the key of an account's topic in Topics.
func TopicKey(account AccountID, name string) string { return Key(string(account), name) }

// Key returns the topic's key in Topics.
func (x *Topic) Key() string { return TopicKey(x.Account, x.Name) }

// FIFO reports whether the topic keeps the order within each message group.
func (x *Topic) FIFO() bool { return strings.HasSuffix(x.Name, ".fifo") }

// PolicyNow returns Policy with the present names of the users and roles in it: see Role.TrustNow.
func (x *Topic) PolicyNow(v *View) string { return calledNow(v, x.Policy, x.Trusted) }

// Subscriptions iterates over the topic's subscriptions.
func (x *Topic) Subscriptions(v *View) iter.Seq2[string, Subscription] {
	return Subscriptions.Scan(v, Key(x.Key(), ""))
}

// TopicARN returns the ARN of a topic.
func TopicARN(region string, account AccountID, name string) string {
	return "arn:aws:sns:" + region + ":" + string(account) + ":" + name
}

// TopicByARN returns an account's topic in a region.
func TopicByARN(v *View, region string, account AccountID, arn string) (Topic, bool) {
	name, ok := strings.CutPrefix(arn, TopicARN(region, account, ""))
	if !ok {
		return Topic{}, false
	}
	return Topics.Get(v, TopicKey(account, name))
}

// Key returns the subscription's key in Subscriptions.
func (x *Subscription) Key() string { return Key(TopicKey(x.Account, x.Topic), string(x.ID)) }

// EndpointKey is the same for all subscriptions of one endpoint to one topic.
func (x *Subscription) EndpointKey() string {
	sum := sha256.Sum256([]byte(x.Protocol + " " + x.Endpoint))
	return Key(TopicKey(x.Account, x.Topic), hex.EncodeToString(sum[:]))
}

// ARN returns the subscription's ARN.
func (x *Subscription) ARN(region string) string {
	return TopicARN(region, x.Account, x.Topic) + ":" + strings.TrimPrefix(string(x.ID), SubscriptionPrefix+"-")
}

// SealContext binds Sealed to the subscription.
func (x *Subscription) SealContext() string { return "subscription/" + string(x.ID) }

// SubscriptionByARN returns an account's subscription in a region.
func SubscriptionByARN(v *View, region string, account AccountID, arn string) (Subscription, bool) {
	rest, ok := strings.CutPrefix(arn, TopicARN(region, account, ""))
	if !ok {
		return Subscription{}, false
	}
	topic, id, _ := strings.Cut(rest, ":")
	return Subscriptions.Get(v, Key(TopicKey(account, topic), SubscriptionPrefix+"-"+id))
}

func dropSubscriptions(w *Writer, _ string, old, now *Topic) {
	if now == nil {
		for _, x := range records(old.Subscriptions(&w.View)) {
			Subscriptions.Delete(w, x.Key())
		}
	}
}

// HasTopicQueue reports whether the queue with an ID belongs to a topic or a subscription that exists.
func HasTopicQueue(v *View, id QueueID) bool {
	return Topics.raw.ownerOf(v, string(id)) != "" || Subscriptions.raw.ownerOf(v, string(id)) != ""
}

// HasDestination reports whether an ARN is that of an account's queue or topic.
func HasDestination(v *View, region string, account AccountID, arn string) bool {
	if _, ok := QueueByARN(v, region, account, arn); ok {
		return true
	}
	_, ok := TopicByARN(v, region, account, arn)
	return ok
}
