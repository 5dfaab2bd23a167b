package autoscaling

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// limits are how many parts of a kind a group can have. Source: "Quotas for Auto Scaling resources and groups".
var limits = map[string]int{scalingfsm.ScalingHook: 50, scalingfsm.ScalingPolicy: 50, scalingfsm.ScalingSchedule: 125, scalingfsm.ScalingNotice: 10, scalingfsm.ScalingWarmPool: 1}

// encode returns what a part was asked for as its record has it.
func encode(in any) ([]byte, error) {
	raw, err := json.Marshal(in)
	if e := (*json.UnsupportedValueError)(nil); errors.As(err, &e) {
		return nil, invalid("Numbers must be finite: %s is not.", e.Str)
	}
	return raw, err
}

// read reads a part's definition. The SDK's types for requests and for answers have the same members.
func read[T any](p *scalingfsm.ScalingPart) (out T, err error) {
	if err := json.Unmarshal(p.Definition, &out); err != nil {
		return out, fmt.Errorf("%s %s of the Auto Scaling group %s: %w", p.Kind, p.Name, p.GroupName, err)
	}
	return out, nil
}

// partsOf returns the parts of a group of one kind, in order of name.
func partsOf(v *fsm.View, g *scalingfsm.ScalingGroup, kind string) (out []scalingfsm.ScalingPart) {
	for _, p := range scalingfsm.ScalingParts.Scan(v, scalingfsm.ScalingPartKey(g.Account, g.Name, kind, "")) {
		out = append(out, p)
	}
	return out
}

// put records a part of a group, and replaces one of the same name.
func (s *Service) put(d *fsm.Draft, g *scalingfsm.ScalingGroup, kind, name string, in any) (scalingfsm.ScalingPart, error) {
	p, exists := scalingfsm.ScalingParts.Read(d, scalingfsm.ScalingPartKey(g.Account, g.Name, kind, name))
	if !exists {
		if most := limits[kind]; len(partsOf(d.View(), g, kind)) >= most {
			return p, bad("LimitExceeded", "The maximum number of resources of this type per Auto Scaling group has already been reached: %d.", most)
		}
		id, err := s.newID()
		if err != nil {
			return p, err
		}
		p = scalingfsm.ScalingPart{Kind: kind, Group: g.ID, Account: g.Account, GroupName: g.Name, Name: name, ID: id}
	}
	var err error
	p.Definition, err = encode(in)
	scalingfsm.ScalingParts.Save(d, p.Key(), p)
	return p, err
}

// group reads a group for a decision about one of its parts.
func (s *Service) group(d *fsm.Draft, c *principal.Caller, name string) (scalingfsm.ScalingGroup, error) {
	g, ok := scalingfsm.ScalingGroups.Read(d, scalingfsm.ScalingGroupKey(account(c), name))
	if !ok || g.Ending {
		return g, invalid("AutoScalingGroup name not found - %s", name)
	}
	return g, nil
}

// remove deletes a part of a group.
func (s *Service) remove(ctx context.Context, c *principal.Caller, group, kind, name, missing string) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		g, err := s.group(d, c, group)
		if err != nil {
			return err
		}
		key := scalingfsm.ScalingPartKey(g.Account, g.Name, kind, name)
		if _, ok := scalingfsm.ScalingParts.Read(d, key); !ok {
			return invalid(missing, name)
		}
		scalingfsm.ScalingParts.Remove(d, key)
		return nil
	})
}

// parts lists the parts of a kind: those of a group or of all groups, with one of the names if there are any.
func (s *Service) parts(ctx context.Context, c *principal.Caller, in any, kind string, group *string, names []string) ([]scalingfsm.ScalingPart, *string, error) {
	return operation.List(ctx, s.steps, in, operation.Listing[scalingfsm.ScalingPart]{
		Limits: pages, Key: func(p scalingfsm.ScalingPart) string { return fsm.Key(p.GroupName, p.Name) },
		Rows: func(v *fsm.View) (rows []scalingfsm.ScalingPart, err error) {
			if group != nil {
				if _, err := s.groupOf(v, account(c), *group); err != nil {
					return nil, err
				}
			}
			for _, g := range scalingfsm.ScalingGroups.Scan(v, scalingfsm.ScalingGroupKey(account(c), "")) {
				if group != nil && g.Name != *group {
					continue
				}
				for _, p := range partsOf(v, &g, kind) {
					if len(names) == 0 || slices.Contains(names, p.Name) || slices.Contains(names, p.ARN(s.cfg.Region)) {
						rows = append(rows, p)
					}
				}
			}
			return rows, nil
		},
	})
}

// describe returns parts as answers have them.
func describe[T any](parts []scalingfsm.ScalingPart, complete func(*scalingfsm.ScalingPart, *T)) ([]T, error) {
	out := make([]T, 0, len(parts))
	for _, p := range parts {
		x, err := read[T](&p)
		if err != nil {
			return nil, err
		}
		complete(&p, &x)
		out = append(out, x)
	}
	return out, nil
}
