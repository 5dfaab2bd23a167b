package autoscaling

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service/autoscaling/scalingfsm"
)

func messageTime(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }

func (s *Service) testFields(g *scalingfsm.ScalingGroup, id string) map[string]string {
	return map[string]string{"Event": testNotification, "AutoScalingGroupARN": g.ARN(s.cfg.Region), "RequestId": id}
}

// from completes a message with what all messages of a group have.
func (s *Service) from(g *scalingfsm.ScalingGroup, m scalingfsm.ScalingMessage) scalingfsm.ScalingMessage {
	m.Account, m.Source, m.Time = g.Account, g.ARN(s.cfg.Region), s.cfg.Clock().UnixMilli()
	m.Fields["Service"], m.Fields["Time"] = "AWS Auto Scaling", messageTime(m.Time)
	m.Fields["AccountId"], m.Fields["AutoScalingGroupName"] = string(g.Account), g.Name
	return m
}

// post records a message in the decision that causes it, so that a change of the leader cannot lose it.
func (s *Service) post(d *fsm.Draft, g *scalingfsm.ScalingGroup, id string, m scalingfsm.ScalingMessage) {
	m = s.from(g, m)
	scalingfsm.ScalingMessages.Save(d, fsm.Key(string(g.Account), fmt.Sprintf("%016x", m.Time), id, m.Destination), m)
}

// send sends a message as its role.
func (s *Service) send(ctx context.Context, m *scalingfsm.ScalingMessage) error {
	members := map[string]any{}
	for name, value := range m.Fields {
		members[name] = value
	}
	if details, ofActivity := m.Fields["Details"]; ofActivity {
		members["Details"], members["Progress"] = json.RawMessage(cmp.Or(details, "{}")), 100
	}
	body, err := json.Marshal(members)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	by := principal.Service{Name: principal.ScalingService, SourceARN: m.Source, SourceAccount: string(m.Account)}
	c, err := s.cfg.AssumeLinked(ctx, by, m.Role, "AutoScaling")
	if err != nil {
		return err
	}
	return s.cfg.Send(ctx, c, m.Destination, m.Subject, string(body))
}

// keepMessages is how long a message is retried: the longest heartbeat timeout of a hook.
const keepMessages = 2 * time.Hour

// Sender returns the loop that sends the groups' messages.
func (s *Service) Sender() reconcile.Loop {
	return s.cfg.Controller("auto-scaling-messages", s.sendAll, scalingfsm.ScalingMessages)
}

func (s *Service) sendAll(ctx context.Context) error {
	var keys []string
	var all []scalingfsm.ScalingMessage
	failure := s.cfg.Control.View(func(v *fsm.View) error {
		for key, m := range scalingfsm.ScalingMessages.Scan(v, "") {
			keys, all = append(keys, key), append(all, m)
		}
		return nil
	})
	stuck := map[string]bool{} // destinations
	for i, m := range all {
		late := s.cfg.ExpiryClock().Sub(time.UnixMilli(m.Time)) > keepMessages
		if stuck[m.Destination] && !late {
			continue
		}
		if err := s.send(ctx, &m); err != nil && !late && !protocol.IsFinal(err) {
			stuck[m.Destination], failure = true, errors.Join(failure, err)
			continue
		} else if err != nil {
			s.cfg.Log.Info("message of an Auto Scaling group dropped", "group", m.Source, "to", m.Destination, "err", err)
		}
		if err := s.steps.Change(ctx, func(d *fsm.Draft) error { scalingfsm.ScalingMessages.Remove(d, keys[i]); return nil }); err != nil {
			return err
		}
	}
	return failure
}
