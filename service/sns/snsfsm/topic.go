package snsfsm

import (
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"strings"

	"hive/fsm"
	"hive/service/sqs/sqsfsm"
)

// Prefixes of the IDs of topics and subscriptions. Each has a queue with its ID, for the messages that are yet to be
// delivered.
const (
	TopicPrefix        = "topic"
	SubscriptionPrefix = "subscription"
)

// Topic is a topic of SNS.
type Topic struct {
	fsm.Meta
	ID      sqsfsm.QueueID `cbor:"1,keyasint"`
	Account fsm.AccountID  `cbor:"2,keyasint"`
	Name    string         `cbor:"3,keyasint"`
	Tags    []fsm.Tag      `cbor:"4,keyasint,omitempty"`
	Policy  string         `cbor:"5,keyasint"`
	Trusted []fsm.Trusted  `cbor:"6,keyasint,omitempty"` // the users and roles in Policy
	// Attributes has the others that have a value, by their names in the API.
	Attributes map[string]string `cbor:"7,keyasint,omitempty"`
}

// Subscription is an endpoint's subscription to a topic of the same account. Its times are Unix ms.
type Subscription struct {
	fsm.Meta
	ID       sqsfsm.QueueID `cbor:"1,keyasint"` // SubscriptionPrefix, a hyphen and the UUID in its ARN
	Account  fsm.AccountID  `cbor:"2,keyasint"`
	Topic    string         `cbor:"3,keyasint"`
	Protocol string         `cbor:"4,keyasint"`
	Endpoint string         `cbor:"5,keyasint"` // without a URL's password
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
	Topics = fsm.NewTable(fsm.Schema[string, Topic]{
		Name: "topic", Watch: dropSubscriptions,
		Owner: func(x *Topic) fsm.AccountID { return x.Account }, ID: func(x *Topic) string { return string(x.ID) },
		Is: fsm.Resource{Type: "topic", Prefix: TopicPrefix, Service: "sns", Quota: "topics", Limit: 1_000},
	})
	// Subscriptions has the subscriptions of all topics. The key is Subscription.Key.
	Subscriptions = fsm.NewTable(fsm.Schema[string, Subscription]{
		Name:  "subscription",
		Owner: func(x *Subscription) fsm.AccountID { return x.Account }, ID: func(x *Subscription) string { return string(x.ID) },
		Indexes: []fsm.TableIndex[Subscription]{{Name: fsm.ByEndpoint, Of: func(x *Subscription) []string { return fsm.Under(x.EndpointKey()) }}},
		Is: fsm.Resource{
			Type: "subscription", Prefix: SubscriptionPrefix, Service: "sns", Quota: "subscriptions", Limit: 5_000,
			Needs: []string{"topic"},
		},
	})
)

// TopicKey returns the key of an account's topic in Topics.
func TopicKey(account fsm.AccountID, name string) string { return fsm.Key(string(account), name) }

// Key returns the topic's key in Topics.
func (x *Topic) Key() string { return TopicKey(x.Account, x.Name) }

// FIFO reports whether the topic keeps the order within each message group.
func (x *Topic) FIFO() bool { return strings.HasSuffix(x.Name, ".fifo") }

// PolicyNow returns Policy with the present names of the users and roles in it: see Role.TrustNow.
func (x *Topic) PolicyNow(v *fsm.View) string { return fsm.WithCurrentNames(v, x.Policy, x.Trusted) }

// Subscriptions iterates over the topic's subscriptions.
func (x *Topic) Subscriptions(v *fsm.View) iter.Seq2[string, Subscription] {
	return Subscriptions.Scan(v, fsm.Key(x.Key(), ""))
}

// TopicARN returns the ARN of a topic.
func TopicARN(region string, account fsm.AccountID, name string) string {
	return "arn:aws:sns:" + region + ":" + string(account) + ":" + name
}

// TopicByARN returns an account's topic in a region.
func TopicByARN(v *fsm.View, region string, account fsm.AccountID, arn string) (Topic, bool) {
	name, ok := strings.CutPrefix(arn, TopicARN(region, account, ""))
	if !ok {
		return Topic{}, false
	}
	return Topics.Get(v, TopicKey(account, name))
}

// Key returns the subscription's key in Subscriptions.
func (x *Subscription) Key() string { return fsm.Key(TopicKey(x.Account, x.Topic), string(x.ID)) }

// EndpointKey is the same for all subscriptions of one endpoint to one topic.
func (x *Subscription) EndpointKey() string {
	sum := sha256.Sum256([]byte(x.Protocol + " " + x.Endpoint))
	return fsm.Key(TopicKey(x.Account, x.Topic), hex.EncodeToString(sum[:]))
}

// ARN returns the subscription's ARN.
func (x *Subscription) ARN(region string) string {
	return TopicARN(region, x.Account, x.Topic) + ":" + strings.TrimPrefix(string(x.ID), SubscriptionPrefix+"-")
}

// SealContext binds Sealed to the subscription.
func (x *Subscription) SealContext() string { return "subscription/" + string(x.ID) }

// SubscriptionByARN returns an account's subscription in a region.
func SubscriptionByARN(v *fsm.View, region string, account fsm.AccountID, arn string) (Subscription, bool) {
	rest, ok := strings.CutPrefix(arn, TopicARN(region, account, ""))
	if !ok {
		return Subscription{}, false
	}
	topic, id, _ := strings.Cut(rest, ":")
	return Subscriptions.Get(v, fsm.Key(TopicKey(account, topic), SubscriptionPrefix+"-"+id))
}

func dropSubscriptions(w *fsm.Writer, _ string, old, now *Topic) {
	if now == nil {
		for _, x := range fsm.Collect(old.Subscriptions(&w.View)) {
			Subscriptions.Delete(w, x.Key())
		}
	}
}

// HasTopicQueue reports whether the queue with an ID belongs to a topic or a subscription that exists.
func HasTopicQueue(v *fsm.View, id sqsfsm.QueueID) bool {
	h, ok := fsm.HolderByID(v, string(id))
	return ok && h.Service == Topics.Is.Service
}
