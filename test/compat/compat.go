// Package compat runs scenarios: calls of AWS operations written as data, with the answers and errors that AWS's API
// reference promises. The same scenario runs with several clients: this package's own signed HTTP requests, the Go SDK,
// the aws CLI, and libraries behind a Driver, such as boto3. The package knows the services only by the SDK's types,
// and never links the program's implementations.
//
// A file of scenarios is text:
//
//	# a comment
//	let NAME = JSON                          a value for the scenarios of this file
//	=== title of a scenario
//	--- name of a stage                        the following steps can run on their own: see Session
//	[WHO:] [LABEL =] SERVICE OPERATION [JSON]  a call; WHO is root by default
//	*N [WHO:] SERVICE OPERATION [JSON]         N calls, ${i} from 1; the expectation applies to each
//	await [WHO:] [LABEL =] SERVICE OPERATION [JSON]  a call that is repeated until it meets its expectation
//	  => JSON                                 the answer contains at least this
//	  == JSON                                 the answer is exactly this
//	  !> STATUS CODE MESSAGE                  the call fails with this error
//	[LABEL =] form SERVICE JSON               a request with exactly these parameters
//	LABEL = creds JSON                        a key that is not from an answer
//	LABEL = totp JSON                         the codes of a virtual MFA device for its seed and a time
//	LABEL = jwt JSON                          an identity token, signed with the key of the world's identity provider
//	LABEL = cert JSON                         a certificate with that CN, with its private key
//	oidc-keys JSON                            gives the provider with this URL the key that signs jwt
//	advance DURATION                          moves the clock forward
//
// A call without an expectation must succeed. In any string, ${name} stands for a value of let, and
// ${label.Path.0.Field} for a part of an answer. ${account}, ${other} (the second account's id) and ${region} are
// predefined. A string that consists of a single reference becomes the value itself, with its type. ${text*9} repeats
// a text nine times. ${label.Path/64#1} is the part with number 1 of a range of addresses that is cut into parts of 64
// bits. An object {"${*N}": X} is a list of N times X, with ${i}. If the API wants a text and an object
// or list is given, its JSON is sent. If an object is expected and a text arrives, the text is parsed as JSON, after
// URL-decoding if necessary. Blobs and streams are base64. The label of a call that EC2 denies has EncodedMessage.
//
// WHO is root, other (the root user of a second account), anonymous, or the label of an answer that has a key. In
// expected values, … in a text matches any text; null means that the member must be absent; "#N" matches a list of N
// elements; a list that begins with "…" may have more elements and any order; <time>, <id:AIDA> and <secret> match
// values of that kind.
package compat

import (
	"context"
	"crypto/rsa"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"
)

//go:embed scenarios/*.txt
var files embed.FS

// All returns the scenarios of this package, ordered by file and position.
func All() ([]Scenario, error) {
	names, err := fs.Glob(files, "scenarios/*.txt")
	if err != nil {
		return nil, err
	}
	var all []Scenario
	titles := map[string]string{}
	for _, name := range names {
		text, err := files.ReadFile(name)
		if err != nil {
			return nil, err
		}
		some, err := Parse(name, string(text))
		if err != nil {
			return nil, err
		}
		for _, s := range some {
			if where, twice := titles[s.Title]; twice {
				return nil, fmt.Errorf("%s: %q is a scenario of %s already", s.Where, s.Title, where)
			}
			titles[s.Title] = s.Where
		}
		all = append(all, some...)
	}
	return all, nil
}

// Scenario is a sequence of dependent calls that starts with an empty account.
type Scenario struct {
	Title string
	File  string // base name without its extension
	Where string // file:line
	Steps []Step
	lets  map[string]any
}

// NeedsClock tells whether the scenario moves the clock, which only some worlds support.
func (s *Scenario) NeedsClock() bool { return s.has("advance") }

// NeedsForms tells whether the scenario sends requests that no AWS client would send.
func (s *Scenario) NeedsForms() bool { return s.has("form") }

// NeedsREST tells whether the scenario calls a service without the query protocol, which Wire does not support.
func (s *Scenario) NeedsREST() bool {
	for _, step := range s.Steps {
		if step.Verb == "call" && services()[step.Service].version == "" {
			return true
		}
	}
	return false
}

// Large tells whether the scenario makes so many calls that it needs a fast world, for example to create all users
// that an account may have.
func (s *Scenario) Large() bool {
	calls := 0
	for _, step := range s.Steps {
		calls += max(1, step.Times)
	}
	return calls > 120
}

// Knows tells whether a client with a limited set of operations can run the scenario.
func (s *Scenario) Knows(has func(service, op string) bool) bool {
	for _, step := range s.Steps {
		if step.Verb == "call" && !has(step.Service, step.Op) {
			return false
		}
	}
	return true
}

// Launches tells whether the scenario calls EC2. The image ami-0123456789abcdef0 exists only in worlds within one
// process, and only the SDKs write EC2's request format here.
func (s *Scenario) Launches() bool {
	return slices.ContainsFunc(s.Steps, func(step Step) bool { return step.Service == "ec2" })
}

func (s *Scenario) has(verb string) bool {
	for _, step := range s.Steps {
		if step.Verb == verb {
			return true
		}
	}
	return false
}

// Step is one call or another verb.
type Step struct {
	Where   string
	Stage   string
	Verb    string // "call", "form", "creds", "totp", "jwt", "cert", "oidc-keys", "advance"
	Who     string
	Label   string
	Service string // a key of services
	Op      string
	Params  any  // decoded JSON; numbers are json.Number
	Times   int  // number of calls; 0 means one, without ${i}
	Await   bool // repeat the call until it meets the expectation
	For     time.Duration
	Want    Want
}

// Want is the expected result of a call. The zero Want accepts any success.
type Want struct {
	Answer  any // decoded JSON
	Exact   bool
	Status  int // of an error; 0 expects success
	Code    string
	Message string
}

// Credentials sign requests. With the zero Credentials, requests are unsigned.
type Credentials struct{ ID, Secret, Token string }

// Account is an account and its root user's key.
type Account struct {
	ID   string
	Root Credentials
}

// World is an environment for scenarios. Its functions are safe for concurrent use if scenarios run concurrently.
type World struct {
	Region   string
	Account  func(ctx context.Context) (Account, error) // creates an account
	Clock    func() time.Time
	Advance  func(time.Duration) // nil: the clock cannot be moved
	Endpoint func() string       // returns the endpoint for the next call
	Provider *rsa.PrivateKey     // signs identity tokens and certificates; nil: not supported
	// OIDCKeys records the keys (a JSON Web Key Set) of an account's OpenID Connect provider, identified by its URL.
	OIDCKeys func(ctx context.Context, account, url string, jwks []byte) error
	// Values returns additional values for ${} in a scenario of the account. nil: none.
	Values func(account string) (map[string]any, error)
	// Known checks a refusal beyond a scenario's expectation and returns an error if it is wrong. nil: no check.
	Known func(service string, status int, code, message string) error
}

// Call is one request to be sent.
type Call struct {
	Endpoint, Region string
	As               Credentials
	Service, Op      string
	Params           map[string]any // strings, bools, json.Numbers, []any, map[string]any; *os.File for a stream
}

// Client sends calls and decodes the answers: maps by member name, lists, strings, bools and json.Numbers. Times are
// RFC 3339, and blobs are base64. An AWS error is returned as a *Refusal. Any other error means that there was no
// valid answer.
type Client interface {
	Do(ctx context.Context, c Call) (map[string]any, error)
}

// ErrNotSent means that a client's own validation has rejected the input. This satisfies a step that expects status
// 400. SDK, Boto and Wire do not validate, so they test the server's error.
var ErrNotSent = errors.New("invalid input, request not sent")

// Refusal is an AWS error.
type Refusal struct {
	Status        int // HTTP status; 0 if the client does not report it
	Code, Message string
}

func (r *Refusal) Error() string { return fmt.Sprintf("%d %s %s", r.Status, r.Code, r.Message) }
