//go:build system

package test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"hive/test/compat"
	"hive/test/rig"
)

// isolationCalls is a table of calls with at least one line for each operation that has a handler. A line has a
// service, an operation and its input as JSON. In the input, $Name stands for a resource of an account (see tenantOf)
// and $name for a value that is the same for all accounts. The indented lines after it are exceptions. They list
// results other than a refusal that are correct when Name belongs to another account:
//
//	answers Name: why       an answer that reveals nothing of the other account
//	tells Name: why         an answer that does, as AWS's
//	refuses Name with Code: why   a code that is not one of foreignCodes
//	refuses all with Code: why    an operation that always fails
//
// A service can have such a file in its own folder, with further kinds of lines:
//
//	codes service REGEXP          its foreignCodes
//	names Name...                 names that differ between the accounts
//	create service Operation JSON [-> Name=Path...]   a step that runs after those of tenantOf
const isolationCalls = "testdata/isolation.txt"

// foreignCodes has the errors for resources that an account does not have or may not access.
var foreignCodes = map[string]*regexp.Regexp{
	"s3":          regexp.MustCompile(`^(AccessDenied|NoSuchUpload|Forbidden)$`),
	"s3control":   regexp.MustCompile(`^(AccessDenied|NoSuchJobException)$`),
	"iam":         regexp.MustCompile(`^(NoSuchEntity|AccessDenied)$`),
	"sts":         regexp.MustCompile(`^(AccessDenied|InvalidAuthorizationMessageException)$`),
	"ec2":         regexp.MustCompile(`^(Invalid\w+\.NotFound|InvalidConversionTaskId|NatGatewayNotFound|InvalidPlacementGroup\.Unknown)$`),
	"ebs":         regexp.MustCompile(`^(ResourceNotFoundException|AccessDeniedException)$`),
	"route53":     regexp.MustCompile(`^(NoSuch(HostedZone|Change|HealthCheck|DelegationSet)|InvalidVPCId)$`),
	"kms":         regexp.MustCompile(`^(NotFoundException|AccessDeniedException)$`),
	"autoscaling": regexp.MustCompile(`^ValidationError$`),
	"rbin":        regexp.MustCompile(`^(ResourceNotFoundException|AccessDeniedException)$`),
	"tagging":     regexp.MustCompile(`^AccessDeniedException$`), "cloudtrail": regexp.MustCompile(`^$`),
	"elasticloadbalancing": regexp.MustCompile(`^(AccessDenied|(LoadBalancer|Listener|Rule|TargetGroup|Subnet|Certificate|TrustStore|CaCertificatesBundle|RevocationContent)NotFound)$`),
	"ec2-instance-connect": regexp.MustCompile(`^EC2InstanceNotFoundException$`),
}

// probe is a line of the table.
type probe struct {
	service, op, input string
	names              []string // names of an account's resources in the input
	may                map[string]allowed
	codes              *regexp.Regexp
}

// allowed is an exception for one name.
type allowed struct{ answer, tell, code, why string }

func (p probe) String() string { return p.service + " " + p.op + " " + p.input }

var (
	placeholder = regexp.MustCompile(`\$[A-Za-z]\w*`)
	exception   = regexp.MustCompile(`^\t(answers|tells|refuses) (\w+)(?: with ([\w.]+))?: (.+)$`)
)

// isolationTable is the content of all files.
type isolationTable struct {
	codes map[string]*regexp.Regexp
	names []string
	steps []step
	calls []string
}

func readIsolation(t *testing.T) *isolationTable {
	files, err := filepath.Glob("../service/*/" + isolationCalls)
	must(t, err)
	table := &isolationTable{codes: maps.Clone(foreignCodes)}
	for _, name := range append([]string{isolationCalls}, files...) {
		raw, err := os.ReadFile(name)
		must(t, err)
		for line := range strings.SplitSeq(string(raw), "\n") {
			switch words := strings.SplitN(line, " ", 4); words[0] {
			case "", "#":
			case "codes":
				table.codes[words[1]] = regexp.MustCompile(words[2])
			case "names":
				table.names = append(table.names, strings.Fields(line)[1:]...)
			case "create":
				input, keep, _ := strings.Cut(words[3], " -> ")
				table.steps = append(table.steps, step{words[1], words[2], input, keep})
			default:
				table.calls = append(table.calls, line)
			}
		}
	}
	return table
}

func (table *isolationTable) probes(t *testing.T) (all []probe) {
	t.Helper()
	for _, line := range table.calls {
		if m := exception.FindStringSubmatch(line); m != nil {
			p := all[len(all)-1]
			if m[2] == "all" {
				m[2] = ""
			} else if !slices.Contains(p.names, m[2]) {
				t.Errorf("%s has no $%s", p, m[2])
			}
			a := allowed{code: m[3], why: m[4]}
			switch m[1] {
			case "answers":
				a.answer = m[1]
			case "tells":
				a.answer, a.tell = m[1], m[1]
			}
			p.may[m[2]] = a
			continue
		}
		words := strings.SplitN(line, " ", 3)
		if len(words) != 3 || !json.Valid([]byte(words[2])) {
			t.Fatalf("%s: %q is no call", isolationCalls, line)
		}
		p := probe{service: words[0], op: words[1], input: words[2], may: map[string]allowed{}, codes: table.codes[words[0]]}
		for _, name := range placeholder.FindAllString(p.input, -1) {
			if name = name[1:]; name[0] < 'a' && !slices.Contains(p.names, name) {
				p.names = append(p.names, name)
			}
		}
		all = append(all, p)
	}
	return all
}

// answeredOps returns the operations with a handler, as "service Operation".
func answeredOps(t *testing.T) []string {
	t.Helper()
	ops, err := compat.Answered("../docs/api.md")
	must(t, err)
	return ops
}

// reads tells whether an operation changes nothing.
func reads(op string) bool {
	return slices.ContainsFunc([]string{"Get", "List", "Describe", "Head", "Lookup", "Simulate", "Decode"}, func(verb string) bool { return strings.HasPrefix(op, verb) })
}

// isolated checks that no call by one account reveals or changes anything of another.
func isolated(t *testing.T, c *rig.Cluster) {
	table := readIsolation(t)
	probes := table.probes(t)
	for _, op := range answeredOps(t) {
		if !slices.ContainsFunc(probes, func(p probe) bool { return p.service+" "+p.op == op }) {
			t.Errorf("%s is answered, and %s does not call it", op, isolationCalls)
		}
	}
	var a, b *tenantWorld
	var g errgroup.Group
	shared := sharedValues(t)
	furnished := func(name string, w **tenantWorld) func() error {
		account, k := tenant(t, c.Nodes[0], "isolated-"+name)
		return func() (err error) {
			*w, err = tenantOf(soon(t), c.Nodes, k, account, name, shared, table)
			return err
		}
	}
	must(t, second(hive(t, "network", "pool", "add", "198.51.100.1-99", "--hive-dir", c.Nodes[0].Dir)))
	must(t, c.Nodes[0].OfferBlankEngine(soon(t)))
	g.Go(furnished("alpha", &a))
	g.Go(furnished("omega", &b))
	defer func() {
		for _, name := range []string{"isolated-alpha", "isolated-omega"} {
			must(t, second(hive(t, "account", "delete", name, "--force", "--yes", "--hive-dir", c.Nodes[0].Dir)))
		}
	}()
	must(t, g.Wait())
	before := a.look(t, probes)
	x := intrusion{T: t, into: a, markers: a.markers()}
	clerk := b.as(t, c.Nodes[1], "administrator")
	for phase := range phases {
		x.run(b, phase, probes)
		x.run(clerk, phase, slices.DeleteFunc(slices.Clone(probes), func(p probe) bool { return !slices.Contains(byAdministrator, p.op) }))
	}
	t.Logf("%d operations, %d calls: %d with a name of another account (%d of them answered as listed), %d without", len(answeredOps(t)), x.calls.Load(),
		x.foreign.Load(), x.excepted.Load(), x.calls.Load()-x.foreign.Load())
	after := a.look(t, probes)
	t.Logf("the account's own view: %d reads", len(before))
	if len(before) < 120 {
		t.Errorf("only %d of an account's own reads are answered to itself", len(before))
	}
	for _, call := range slices.Sorted(maps.Keys(before)) {
		if before[call] != after[call] {
			t.Errorf("%s: after another account's calls its owner sees\n%s\nand before\n%s", call, after[call], before[call])
		}
	}
}

// byAdministrator lists the operations that a user with all permissions in its own account tries too.
var byAdministrator = []string{"GetObject", "PutObject", "ListObjectsV2", "DeleteBucket", "GetUser", "DeleteUser", "AttachUserPolicy", "AssumeRole", "GetPolicy", "CreateAccessKey",
	"DescribeInstances", "DescribeVolumes", "DeleteVolume", "CreateVolume", "CreateSnapshot", "TerminateInstances", "CreateTags", "ListSnapshotBlocks", "GetResources", "LookupEvents"}

// intrusion is the calls of one account with another's resources.
type intrusion struct {
	*testing.T
	into                     *tenantWorld
	markers                  []string
	calls, foreign, excepted atomic.Int64
}

// phases is the number of phases in which probes run: reads that may succeed, calls that must fail, and writes that
// may succeed. The reads come first, because the caller's attempts leave the other account's names in its own trail.
// The writes come last, because the other calls must not find their effects.
const phases = 3

func (p probe) phase(name string) int {
	switch answers := name == "" || p.may[name].answer != ""; {
	case answers && reads(p.op):
		return 0
	case !answers:
		return 1
	}
	return 2
}

// run makes a phase's calls. In the last phase they run one after the other, in the table's order.
func (x *intrusion) run(by *tenantWorld, phase int, probes []probe) {
	var g errgroup.Group
	if g.SetLimit(4); phase == phases-1 {
		g.SetLimit(1)
	}
	for _, p := range probes {
		for _, name := range append(slices.Clone(p.names), "") {
			if (name == "") == (len(p.names) == 0) && p.phase(name) == phase {
				g.Go(func() error { x.try(by, p, name); return nil })
			}
		}
	}
	must(x.T, g.Wait())
}

// try makes a call with the caller's own values, except that the foreign one is the other account's. If foreign is
// "", all are the caller's.
func (x *intrusion) try(from *tenantWorld, p probe, foreign string) {
	if x.calls.Add(1); foreign != "" {
		x.foreign.Add(1)
	}
	out, err := from.call(x.Context(), p.service, p.op, p.input, func(name string) string {
		if name == foreign {
			return x.into.has[name]
		}
		return ""
	})
	value, may := x.into.has[foreign], p.may[foreign]
	what := fmt.Sprintf("%s by %s with %s = %s of another account", p, from.who, foreign, value)
	got := code(err)
	switch {
	case foreign == "":
		if got != may.code || err != nil && got == "" {
			x.Errorf("%s by %s: %v", p, from.who, err)
		}
	case value == "":
		x.Errorf("%s: an account has no %s", p, foreign)
	case err != nil && got == "":
		x.Errorf("%s: %v", what, err)
	case err == nil && may.answer == "":
		x.Errorf("%s was done: %.300s", what, out)
	case err != nil && (may.answer != "" || may.code != got) && (may.code != "" || !p.codes.MatchString(got)):
		x.Errorf("%s is refused by %v", what, err)
	}
	if err != nil && (strings.HasSuffix(got, "NotFound") || got == "NoSuchEntity") && !strings.Contains(err.Error(), lastPart(value)) {
		x.Errorf("%s is refused, and not for that: %v", what, err)
	}
	if may != (allowed{}) {
		x.excepted.Add(1)
	}
	if may.tell != "" {
		return
	}
	said := out
	if err != nil {
		said = err.Error()
	}
	if value != "" {
		said = strings.ReplaceAll(said, value, "") // the caller already knows what it sent
	}
	for _, marker := range x.markers {
		// An error may repeat a part of what was sent, or give it another form, such as the ARN of a queue's URL.
		if name := marker[strings.LastIndexByte(marker, ':')+1:]; err != nil && len(name) >= 8 && shows(value, name) {
			continue
		}
		if shows(said, marker) {
			x.Errorf("%s shows %s:\n%.2000s", what, marker, said)
		}
	}
}

// shows tells whether a text has a value that is not a part of a longer one: 192.0.2.3 is not in 192.0.2.37.
func shows(text, value string) bool {
	inside := func(b byte) bool { return b >= '0' && b <= '9' || b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' }
	for {
		at := strings.Index(text, value)
		if at < 0 {
			return false
		}
		end := at + len(value)
		if (at == 0 || !inside(text[at-1])) && (end == len(text) || !inside(text[end])) {
			return true
		}
		text = text[at+1:]
	}
}

// lastPart returns the part after the last slash, which is the name in an ARN.
func lastPart(value string) string { return value[strings.LastIndexByte(value, '/')+1:] }

// markers returns the values of an account that no other account may see.
func (w *tenantWorld) markers() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Values(w.has)), func(s string) bool { return len(s) < 8 })
}

// look returns an account's view of itself: the answer to each read operation, without values that change by
// themselves.
func (w *tenantWorld) look(t *testing.T, probes []probe) map[string]string {
	t.Helper()
	seen := map[string]string{}
	for _, p := range probes {
		if !reads(p.op) || slices.Contains(volatileOps, p.op) || p.service == "sts" {
			continue
		}
		out, err := w.call(t.Context(), p.service, p.op, p.input, nil)
		if err != nil {
			if cmp.Or(p.may[""].why, p.may["Buckets"].why, p.may["Marker"].why, p.may["Tags"].why) == "" {
				t.Errorf("%s by its owner: %v", p, err)
			}
			continue
		}
		var v any
		must(t, json.Unmarshal([]byte(out), &v))
		raw, err := json.Marshal(steady(v))
		must(t, err)
		seen[p.String()] = string(raw)
	}
	return seen
}

// volatileOps lists read operations whose answers change without any change by an account.
var volatileOps = []string{"GetCredentialReport", "LookupEvents", "ListSnapshotBlocks", "ListChangedBlocks", "GetSnapshotBlock", "GetConsoleOutput", "GetConsoleScreenshot",
	"GetPredictiveScalingForecast", "GetParametersForImport", "GetRandomPassword"}

// steady removes members about use and time from a decoded answer.
func steady(v any) any {
	switch v := v.(type) {
	case map[string]any:
		if v["Reason"] == "Elb.InitialHealthChecking" || v["Reason"] == "Target.Timeout" {
			return "a target that does not answer" // its first checks end by themselves
		}
		for name, x := range v {
			if strings.Contains(name, "LastUsed") || slices.Contains([]string{"NextToken", "Marker", "ContinuationToken", "JobCompletionDate", "JobCreationDate"}, name) {
				delete(v, name)
				continue
			}
			v[name] = steady(x)
		}
	case []any:
		for i := range v {
			v[i] = steady(v[i])
		}
	}
	return v
}

// call runs an operation and returns the answer as JSON. The values for the placeholders in the input come from
// other, if it knows the name, or from the account.
func (w *tenantWorld) call(ctx context.Context, service, op, input string, other func(name string) string) (string, error) {
	var in any
	if err := json.Unmarshal([]byte(input), &in); err != nil {
		return "", err
	}
	var unknown []string
	in = filled(in, func(name string) string {
		value := ""
		if other != nil {
			value = other(name)
		}
		value = cmp.Or(value, w.has[name], w.shared[name])
		if value == "" {
			unknown = append(unknown, name)
		}
		return value
	})
	if unknown != nil {
		return "", fmt.Errorf("%s has no %v", w.who, unknown)
	}
	return callSDK(ctx, w.clients[service], op, in)
}

// filled replaces the placeholders in decoded JSON.
func filled(v any, value func(name string) string) any {
	switch v := v.(type) {
	case string:
		return placeholder.ReplaceAllStringFunc(v, func(s string) string { return value(s[1:]) })
	case map[string]any:
		for name := range v {
			v[name] = filled(v[name], value)
		}
	case []any:
		for i := range v {
			v[i] = filled(v[i], value)
		}
	}
	return v
}
