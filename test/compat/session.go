package compat

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// Session runs the stages of a scenario in one account, in any order and any number of times.
type Session struct{ run run }

// Begin creates the account of a Session.
func Begin(ctx context.Context, w *World, c Client, s *Scenario) (*Session, error) {
	mine, err := w.Account(ctx)
	if err != nil {
		return nil, fmt.Errorf("an account: %w", err)
	}
	r := &run{world: w, client: c, scenario: s, accounts: map[string]Account{"root": mine}, scope: scope{"account": mine.ID, "region": w.Region}}
	if w.Values != nil {
		values, err := w.Values(mine.ID)
		if err != nil {
			return nil, err
		}
		maps.Copy(r.scope, values)
	}
	for name, v := range s.lets {
		r.scope[name] = let{v}
	}
	return &Session{*r}, nil
}

// Account returns the ID of the session's account.
func (s *Session) Account() string { return s.run.accounts["root"].ID }

// Round returns a session in the same account that has its own labels from now on, and a number as ${i}.
func (s *Session) Round(i int) *Session {
	round := *s
	round.run.scope = s.run.scope.with("i", strconv.Itoa(i))
	return &round
}

// Stage returns the steps of a stage.
func (s *Scenario) Stage(name string) []Step {
	return slices.DeleteFunc(slices.Clone(s.Steps), func(step Step) bool { return step.Stage != name })
}

// Run runs a stage. An unexpected AWS error is a *Refusal.
func (s *Session) Run(ctx context.Context, stage string) error {
	for _, step := range s.run.scenario.Stage(stage) {
		if err := s.run.step(ctx, &step); err != nil {
			return fmt.Errorf("%s: %s %s: %w", step.Where, step.Verb, step.Op, err)
		}
	}
	return nil
}

// Intrude has another account try each step of a stage once. It returns those that have met their expectation.
func (s *Session) Intrude(ctx context.Context, stage string) (passed []Step, err error) {
	if _, err := s.run.other(ctx); err != nil {
		return nil, err
	}
	for _, step := range s.run.scenario.Stage(stage) {
		if step.Who, step.Label = "other", ""; s.run.once(ctx, &step, s.run.scope) == nil {
			passed = append(passed, step)
		}
	}
	return passed, nil
}
