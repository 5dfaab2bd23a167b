package snsfsm

import (
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

func TestGoldenBytesStay(t *testing.T) {
	tags := []fsm.Tag{{Key: "k", Value: "v"}}
	trusted := []fsm.Trusted{{ARN: "arn", ID: "AIDA1"}}
	attributes := map[string]string{"k": "v"}
	fsmtest.CheckBytes(t, Module, nil, map[string]any{
		Invitations.Name: Unanswered{Invitations: []Invitation{{1, 2, 3}}},
		Topics.Name: Topic{
			ID: "topic-1", Account: "1", Name: "n", Tags: tags, Policy: "{}", Trusted: trusted, Attributes: attributes,
		},
		Subscriptions.Name: Subscription{
			ID: "subscription-1", Account: "1", Topic: "n", Protocol: "p", Endpoint: "e", Sealed: []byte{6}, Asked: 7,
			Authenticated: true, Attributes: attributes, Principal: "arn",
		},
	})
}

func TestRecordsGoWithTheirAccount(t *testing.T) {
	fsmtest.CheckErasure(t, Module, func(d *fsm.Draft, account fsm.AccountID) {
		topic := Topic{ID: "topic-1", Account: account, Name: "t"}
		subscription := Subscription{ID: "subscription-1", Account: account, Topic: topic.Name}
		Invitations.Save(d, account, Unanswered{})
		Topics.Save(d, topic.Key(), topic)
		Subscriptions.Save(d, subscription.Key(), subscription)
	})
}
