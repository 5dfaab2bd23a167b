package actions_test

import (
	"compress/gzip"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hive/awsd/auth/policy"
	"hive/awsd/protocol"
	"hive/node"
	"hive/service/iam/actions"
)

// TestEveryDocumentedConditionKeyIsEvaluated calls each operation of each service with inputs that name existing
// resources. For every key that the reference lists for an action and a resource type, a policy must see a value in one
// of the requests, or testdata/unevaluated.txt must give the reason.
func TestEveryDocumentedConditionKeyIsEvaluated(t *testing.T) {
	reference, reasons, checked := readReference(t), readReasons(t), 0
	requests := everyRequest(t)
	for _, action := range slices.Sorted(maps.Keys(requests)) {
		if reference[action] == nil && !reasons.cover(action+" - -") {
			t.Errorf("%s is not in testdata/reference.txt.gz: add its service", action)
		}
		for _, row := range reference[action] {
			for _, key := range row[1:] {
				kind := row[0]
				if kind != "*" && !actions.HasType(kind) {
					continue
				}
				if evaluated(t, requests[action], kind, key) {
					checked++
				} else if what := action + " " + kind + " " + key; !reasons.cover(what) {
					t.Errorf("not evaluated: %s", what)
				}
			}
		}
	}
	for _, r := range reasons {
		if !r.used {
			t.Errorf("testdata/unevaluated.txt: remove %s", r.pattern)
		}
	}
	t.Logf("%d keys of %d actions are evaluated", checked, len(requests))
}

func TestPoliciesCanNameEveryKeyThatRequestsHave(t *testing.T) {
	keys := map[string][]string{}
	for _, list := range everyRequest(t) {
		for _, need := range list {
			maps.Copy(keys, need.Context)
		}
	}
	for key := range keys {
		allowIfPresent(t, key)
	}
}

// everyRequest returns by action what the operations of the node's services need.
func everyRequest(t *testing.T) map[string][]protocol.Access {
	needs, out := actions.NewWorld(t), map[string][]protocol.Access{}
	call := func(service, row string, op *protocol.Operation) {
		for _, in := range actions.Inputs(service, op.InputType()) {
			for _, need := range needs.Of(service, row)(actions.Caller(), in) {
				out[need.Action] = append(out[need.Action], need)
			}
		}
	}
	for _, s := range node.Services() {
		for op := range s.Handlers {
			call(s.API.Service.Name, op, s.API.Operation(op))
		}
		if s.Control != nil {
			for op := range s.Control.Handlers {
				call(s.API.Service.Name, actions.ControlRow(op), s.Control.API.Operation(op))
			}
		}
	}
	return out
}

func allowIfPresent(t *testing.T, key string) *policy.Policies {
	t.Helper()
	doc, err := policy.Parse([]byte(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*",
		"Condition":{"Null":{"`+key+`":"false"}}}}`), policy.Identity)
	if err != nil {
		t.Errorf("a policy cannot name %s: %v", key, err)
		return &policy.Policies{}
	}
	return &policy.Policies{Identity: []*policy.Document{doc}}
}

// evaluated tells whether a policy sees a key in a request for a type of resource. A key that ends in * is a prefix.
func evaluated(t *testing.T, requests []protocol.Access, kind, key string) bool {
	prefix, open := strings.CutSuffix(strings.ToLower(key), "*")
	for _, need := range requests {
		if kind != "*" && kind != typeOf(need.Resource) {
			continue
		}
		name := strings.Replace(key, "*", "Env", 1)
		for have := range need.Context {
			if open && strings.HasPrefix(have, prefix) {
				name = have
			}
		}
		asks := allowIfPresent(t, name)
		request := policy.Request{Action: need.Action, Resource: need.Resource, Caller: actions.Caller(), Context: need.Context}
		if need.ObjectTags && asks.AskForObjectTags() || policy.Decide(asks, &request).Effect == policy.Allow {
			return true
		}
	}
	return false
}

func typeOf(arn string) string {
	if path, ok := strings.CutPrefix(arn, "arn:aws:s3:::"); ok {
		if strings.Contains(path, "/") {
			return "object"
		}
		return "bucket"
	}
	if strings.Contains(arn, ":log-stream:") && !strings.HasSuffix(arn, ":") {
		return "log-stream"
	} else if strings.HasPrefix(arn, "arn:aws:logs:") {
		return "log-group"
	}
	if strings.HasPrefix(arn, "arn:aws:sns:") {
		return "topic"
	}
	if strings.HasPrefix(arn, "arn:aws:sqs:") {
		return "queue"
	}
	parts := strings.Split(arn, ":")
	kind, _, _ := strings.Cut(parts[min(5, len(parts)-1)], "/")
	return kind
}

// readReference returns for each action its resource types, each followed by its condition keys.
func readReference(t *testing.T) map[string][][]string {
	raw, err := os.ReadFile("testdata/reference.txt.gz")
	if err != nil {
		t.Fatal(err)
	}
	zipped, err := gzip.NewReader(strings.NewReader(string(raw)))
	if err == nil {
		raw, err = io.ReadAll(zipped)
	}
	if err != nil {
		t.Fatal(err)
	}
	out := map[string][][]string{}
	for line := range strings.Lines(string(raw)) {
		if f := strings.Fields(line); f[0] != "#" {
			out[f[0]] = append(out[f[0]], f[1:])
		}
	}
	return out
}

type reason struct {
	pattern *regexp.Regexp
	used    bool
}

type reasons []*reason

func (all reasons) cover(what string) bool {
	at := slices.IndexFunc(all, func(r *reason) bool { return r.pattern.MatchString(what) })
	if at >= 0 {
		all[at].used = true
	}
	return at >= 0
}

func readReasons(t *testing.T) (out reasons) {
	files, err := filepath.Glob("../../*/testdata/unevaluated.txt") // of the services
	var raw []byte
	for _, name := range append(files, "testdata/unevaluated.txt") {
		text, failed := os.ReadFile(name)
		raw, err = append(raw, text...), errors.Join(err, failed)
	}
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(raw)) {
		if f := strings.Fields(line); len(f) > 0 && f[0] != "#" {
			pattern := strings.ReplaceAll("^("+strings.Join(f, ") (")+")$", "*", `\S*`)
			out = append(out, &reason{pattern: regexp.MustCompile(pattern)})
		}
	}
	return out
}
