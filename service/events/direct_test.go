package events_test

import (
	"slices"
	"testing"
	"time"

	"hive/fsm"
	"hive/service/events"
)

func TestADirectEventReachesItsAccountAlone(t *testing.T) {
	r := newRig(t)
	a, b, _ := r.three()
	clients := map[fsm.AccountID]*client{alice: r.subscriber(alice, b), bob: r.subscriber(bob, b)}
	// A direct event is lost when the servers do not know of the subscriber yet, so it is sent until it arrives.
	send := func(id fsm.AccountID) {
		err := a.bridge.Send(t.Context(), events.Direct{
			Account: id, Source: "aws.ec2", DetailType: "VPC Flow Log Records", Time: time.Unix(1, 0), Name: "to " + string(id), Resources: []string{"arn"},
			Detail: map[string]any{"to": string(id)},
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for id, c := range clients {
		var got []events.Event
		eventually(t, "the event", func() bool {
			send(id)
			got = slices.DeleteFunc(c.firsts(), func(e events.Event) bool { return e.DetailType != "VPC Flow Log Records" })
			return len(got) > 0
		})
		if len(got) != 1 || got[0].Detail["to"] != string(id) || got[0].Account != string(id) {
			t.Errorf("%s got %+v", id, got)
		}
	}
}
