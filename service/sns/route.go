package sns

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/match"
	"hive/service/kms/keystore"
	"hive/service/sns/snsfsm"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

// subscriber is a subscription as its deliveries need it.
type subscriber struct {
	snsfsm.Subscription
	secrets
	topic      *snsfsm.Topic
	filterSize int // of its filter policy
	policy     deliveryPolicy
}

// route is a topic with its confirmed subscribers, in the order of their IDs.
type route struct {
	topic       snsfsm.Topic
	subscribers []*subscriber
}

func (s *Service) newSubscriber(topic *snsfsm.Topic, x snsfsm.Subscription) (*subscriber, error) {
	to := &subscriber{Subscription: x, topic: topic}
	var errs [2]error
	to.secrets, errs[0] = s.open(&x)
	to.policy, errs[1] = effectiveDelivery(topic, &x)
	// Routes are cached, so they leave out what can be long.
	to.filterSize, to.Attributes = len(x.Attributes["FilterPolicy"]), maps.Clone(x.Attributes)
	delete(to.Attributes, "FilterPolicy")
	delete(to.Attributes, "DeliveryPolicy")
	return to, errors.Join(errs[:]...)
}

func newCache(*fsm.View) (*sync.Map, error) { return new(sync.Map), nil }

// routeOf returns the route of a topic with every subscription that has been acknowledged, or nil if it is deleted.
func (s *Service) routeOf(ctx context.Context, id sqsfsm.QueueID) (r *route, err error) {
	if err := s.steps.Group.ReadIndex(ctx); err != nil {
		return nil, err
	}
	cache, err := s.routes.Get(s.cfg.Control, newCache, snsfsm.Topics, snsfsm.Subscriptions)
	if err != nil {
		return nil, err
	}
	if cached, ok := cache.Load(id); ok {
		return cached.(*route), nil //nolint:forcetypeassert // nothing else is stored
	}
	err = s.cfg.Control.View(func(v *fsm.View) error {
		for _, topic := range snsfsm.Topics.By(v, fsm.ByID, string(id)) {
			r = &route{topic: topic}
			for _, x := range topic.Subscriptions(v) {
				to, err := s.newSubscriber(&r.topic, x)
				if err != nil {
					return err
				}
				if x.Asked == 0 {
					r.subscribers = append(r.subscribers, to)
				}
			}
			cache.Store(id, r)
		}
		return nil
	})
	return r, err
}

// subscriberOf returns a subscription, even a pending one, or nil if it has ended.
func (s *Service) subscriberOf(ctx context.Context, id sqsfsm.QueueID) (to *subscriber, standby bool, err error) {
	err = s.steps.Read(ctx, func(v *fsm.View) (err error) {
		standby = fsm.InStandby(v)
		for _, x := range snsfsm.Subscriptions.By(v, fsm.ByID, string(id)) {
			topic, _ := snsfsm.Topics.Get(v, snsfsm.TopicKey(x.Account, x.Topic))
			to, err = s.newSubscriber(&topic, x)
		}
		return err
	})
	return to, standby, err
}

// pending is a message that is being delivered.
type pending struct {
	*notification
	from *messages.Received
	// attributes and body are what filter policies see. The body is nil unless it is a JSON object.
	attributes, body func() map[string]any
}

func (m pending) is(other pending) bool { return m.from == other.from }

func newPending(from *messages.Received, n *notification) pending {
	return pending{
		notification: n, from: from,
		attributes: sync.OnceValue(func() map[string]any {
			all := map[string]any{}
			for name, a := range n.Attributes {
				if value, ok := a.filterValue(); ok {
					all[name] = value
				}
			}
			return all
		}),
		body: sync.OnceValue(func() (object map[string]any) {
			if json.Unmarshal([]byte(n.Message), &object) != nil {
				return nil
			}
			match.Nest(object)
			return object
		}),
	}
}

const (
	// leaseFor is how long the messages of an interrupted delivery wait for the next attempt. workFor ends well before.
	leaseFor = 45 * time.Second
	workFor  = 30 * time.Second
	// keepFor is the longest time for which AWS retries.
	keepFor = 23 * 24 * time.Hour
)

// take receives and reads the next messages of a queue.
func (s *Service) take(ctx context.Context, q messages.Owned, most int) ([]pending, error) {
	taken, err := s.cfg.Messages.Receive(ctx, messages.Request{Queue: q.Queue, Most: most, Visibility: leaseFor})
	if err != nil || len(taken) == 0 {
		return nil, err
	}
	all, err := messages.Decode(ctx, s.cfg.Messages.NewDecoder(q, nil), taken, newPending)
	if errors.Is(err, keystore.ErrDeleted) { // its account does not want it to be read any more
		return nil, s.dropWithoutKey(ctx, q, taken)
	}
	if err != nil {
		return nil, err
	}
	return all, s.cfg.Control.View(func(v *fsm.View) error {
		for _, m := range all {
			m.master = keyOf(v, m.from)
		}
		return nil
	})
}

// keyOf returns the customer managed key of a message, or nil.
func keyOf(v *fsm.View, m *messages.Received) *fsm.CustomerKey {
	if id, ok := fsm.KeyOf(m.Content.Key); ok {
		if key, ok := fsm.CustomerKeys.Get(v, id); ok && !key.PendingImport() {
			return &key
		}
	}
	return nil
}

func (s *Service) dropWithoutKey(ctx context.Context, q messages.Owned, taken []messages.Received) error {
	var lost []sqsfsm.MessageHandle
	err := s.cfg.Control.View(func(v *fsm.View) error {
		for i := range taken {
			if _, had := fsm.KeyOf(taken[i].Content.Key); had && keyOf(v, &taken[i]) == nil {
				lost = append(lost, taken[i].Message.Handle())
			}
		}
		return nil
	})
	return errors.Join(err, s.cfg.Messages.Drop(ctx, q.Queue, lost))
}

func handlesOf(all []pending) (handles []sqsfsm.MessageHandle) {
	for _, m := range all {
		handles = append(handles, m.from.Message.Handle())
	}
	return handles
}
