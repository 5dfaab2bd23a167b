package compat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"time"
)

// Run runs a scenario without stages. The error contains the step, the expected result and the actual one.
func Run(ctx context.Context, w *World, c Client, s *Scenario) error {
	session, err := Begin(ctx, w, c, s)
	if err != nil {
		return err
	}
	return session.Run(ctx, "")
}

// run is the state of a running scenario.
type run struct {
	world    *World
	client   Client
	scenario *Scenario
	accounts map[string]Account // by "root", "other"
	scope    scope
}

func (r *run) step(ctx context.Context, s *Step) error {
	if s.Await {
		return r.await(ctx, s)
	}
	if s.Times == 0 {
		return r.once(ctx, s, r.scope)
	}
	for i := range s.Times {
		if err := r.once(ctx, s, r.scope.with("i", strconv.Itoa(i+1))); err != nil {
			return fmt.Errorf("time %d: %w", i+1, err)
		}
	}
	return nil
}

// awaitLimit is generous, because tests also run on busy machines.
const awaitLimit = 2 * time.Minute

// await repeats a step until it meets its expectation.
func (r *run) await(ctx context.Context, s *Step) error {
	deadline := time.Now().Add(awaitLimit)
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		err := r.once(ctx, s, r.scope)
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("after %s: %w", awaitLimit, err)
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(pause):
		}
	}
}

var encodedMessage = regexp.MustCompile(`Encoded authorization failure message: ([\w=-]+)`)

func (r *run) once(ctx context.Context, s *Step, in scope) error {
	if s.Who == "other" || mentions(s, "other") {
		other, err := r.other(ctx)
		if err != nil {
			return err
		}
		in["other"] = other.ID
	}
	if s.Verb == "advance" {
		if r.world.Advance == nil {
			return errors.New("this world cannot let the time go on")
		}
		r.world.Advance(s.For)
		return nil
	}
	params, err := in.expand(s.Params)
	if err != nil {
		return err
	}
	object, ok := params.(map[string]any)
	if !ok && params != nil {
		return fmt.Errorf("the parameters are %s", short(params))
	}
	made, err := r.make(ctx, s, object)
	if errors.Is(err, ErrNotSent) && s.Want.Status == http.StatusBadRequest {
		return nil
	}
	var refused *Refusal
	if err != nil && !errors.As(err, &refused) {
		return err
	}
	if err := r.judge(s, in, made, refused); err != nil {
		return err
	}
	if refused != nil {
		if m := encodedMessage.FindStringSubmatch(refused.Message); m != nil {
			made = map[string]any{"EncodedMessage": m[1]}
		}
	}
	if s.Label != "" {
		r.scope[s.Label] = made
	}
	return nil
}

// mentions tells whether a step's parameters or expectation refer to the name.
func mentions(s *Step, name string) bool {
	raw, err := json.Marshal([]any{s.Params, s.Want.Answer, s.Want.Message})
	if err != nil {
		return true
	}
	for _, m := range reference.FindAllStringSubmatch(string(raw), -1) {
		if m[1] == name {
			return true
		}
	}
	return false
}

func (r *run) other(ctx context.Context) (Account, error) {
	if a, ok := r.accounts["other"]; ok {
		return a, nil
	}
	a, err := r.world.Account(ctx)
	if err != nil {
		return a, fmt.Errorf("a second account: %w", err)
	}
	r.accounts["other"] = a
	return a, nil
}

// make executes a step and returns the value for its label.
func (r *run) make(ctx context.Context, s *Step, params map[string]any) (any, error) {
	switch s.Verb {
	case "creds":
		return map[string]any{"Credentials": params}, nil
	case "totp":
		return totp(params, r.world.Clock())
	case "jwt":
		return identityToken(r.world.Provider, params, r.world.Clock())
	case "cert":
		return certificate(r.world.Provider, params, r.world.Clock())
	case "oidc-keys":
		return nil, r.oidcKeys(ctx, params)
	}
	as, err := r.who(s.Who)
	if err != nil {
		return nil, err
	}
	call := Call{Endpoint: r.world.Endpoint(), Region: r.world.Region, As: as, Service: s.Service, Op: s.Op, Params: params}
	if s.Verb == "form" {
		wire, ok := r.client.(*Wire)
		if !ok {
			return nil, errors.New("only Wire sends forms")
		}
		return wire.form(ctx, call)
	}
	op, err := operationOf(s.Service, s.Op)
	if err != nil {
		return nil, err
	}
	if params == nil {
		params = map[string]any{}
	}
	typed, err := asTyped(params, op.in)
	if err != nil {
		return nil, err
	}
	call.Params = typed.(map[string]any)
	return r.client.Do(ctx, call)
}

func (r *run) oidcKeys(ctx context.Context, params map[string]any) error {
	url, _ := params["Url"].(string)
	if r.world.OIDCKeys == nil {
		return errors.New("this world has no way to give a provider keys")
	}
	jwks, err := keySet(r.world.Provider)
	if err != nil {
		return err
	}
	return r.world.OIDCKeys(ctx, r.accounts["root"].ID, url, jwks)
}

// who returns a principal's key.
func (r *run) who(name string) (Credentials, error) {
	switch name {
	case "root", "other":
		return r.accounts[name].Root, nil
	case "anonymous":
		return Credentials{}, nil
	}
	answer, ok := r.scope[name].(map[string]any)
	if !ok {
		return Credentials{}, fmt.Errorf("%s is no principal", name)
	}
	for _, member := range []string{"AccessKey", "Credentials"} {
		if key, ok := answer[member].(map[string]any); ok {
			c := Credentials{}
			c.ID, _ = key["AccessKeyId"].(string)
			c.Secret, _ = key["SecretAccessKey"].(string)
			c.Token, _ = key["SessionToken"].(string)
			if c.ID == "" || c.Secret == "" {
				break
			}
			return c, nil
		}
	}
	return Credentials{}, fmt.Errorf("the answer %s has no key", name)
}

// judge compares the result with the expectation.
func (r *run) judge(s *Step, in scope, made any, refused *Refusal) error {
	if s.Want.Status == 0 {
		if refused != nil {
			return fmt.Errorf("it is refused: %w", refused)
		}
		if s.Want.Answer == nil {
			return nil
		}
		want, err := in.expand(s.Want.Answer)
		if err != nil {
			return err
		}
		if err := match(want, made, s.Want.Exact); err != nil {
			return fmt.Errorf("the answer%w", err)
		}
		return nil
	}
	message, err := in.text(s.Want.Message)
	if err != nil {
		return err
	}
	if refused == nil {
		return fmt.Errorf("it succeeds with %s, want %d %s %s", short(made), s.Want.Status, s.Want.Code, message)
	}
	statusDiffers := refused.Status != s.Want.Status && refused.Status != 0
	if statusDiffers || refused.Code != s.Want.Code || message != "" && !wildcard(message).MatchString(refused.Message) {
		return fmt.Errorf("it is refused:\n  got  %w\n  want %d %s %s", refused, s.Want.Status, s.Want.Code, message)
	}
	if r.world.Known == nil {
		return nil
	}
	return r.world.Known(s.Service, s.Want.Status, refused.Code, refused.Message)
}

// moment returns the current time, shifted by a parameter such as "At": "-30s".
func moment(params map[string]any, now time.Time) (time.Time, error) {
	at, ok := params["At"].(string)
	if !ok {
		return now, nil
	}
	d, err := time.ParseDuration(at)
	return now.Add(d), err
}
