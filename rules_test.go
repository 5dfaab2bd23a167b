// Package hive_test checks the rules of the source that no compiler checks, such as which package may import which.
package hive_test

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// layers lists the top-level folders from the bottom up. A package imports from its own folder and from lower layers.
var layers = [][]string{
	{"internal"},
	{"fsm"},
	{"index"},
	{"raftnode", "gossip", "shard"},
	{"awsd", "ebs", "vm", "net"},
	{"s3", "ec2"},
	{"service"},
	{"node"},
	{"cmd"},
	{"test", "docs"},
}

// rule relates packages to imports. Both are space-separated patterns; one that ends in /... includes subpackages.
type rule struct{ packages, imports, reason string }

// modules are the packages with the records of services.
const modules = "hive/service/*/*fsm"

// confined packages import nothing of this module but what is listed and the leaves in internal.
var confined = []rule{
	{"hive/fsm", "", "the state is a pure function of the log"},
	{modules, "hive/fsm " + modules, "the state is a pure function of the log"},
	{"hive/awsd/auth/principal hive/awsd/auth/awspolicy", "", "every service imports them"},
	{"hive/awsd/auth/policy hive/awsd/auth/session", "hive/awsd/auth/principal", "they look nothing up"},
	{"hive/awsd/protocol hive/awsd/sigv4 hive/awsd/api/...", "hive/awsd/protocol hive/awsd/auth/principal",
		"the wire protocols know no resource"},
	{"hive/awsd", "hive/awsd/auth/... hive/awsd/protocol hive/awsd/sigv4", "the server gets the services as tables"},
	{"hive/ebs/nbd hive/net/bgp hive/vm/jail hive/vm/cgroup hive/s3/columnar hive/s3/multimd5", "",
		"they know no record"},
	{"hive/vm/image/...", "hive/vm/jail hive/vm/image/...", "it knows no record"},
	{"hive/service/events/natsd hive/service/events/pattern hive/service/iam/saml", "", "they know no record"},
	{"hive/net/vpc hive/ec2/blockdevice hive/ec2/scheduler", "hive/fsm", "they are pure functions of the state"},
	{"hive/net/imds", "hive/fsm hive/net/vpc", "the metadata service reads records and never the network"},
	{"hive/ebs/qlog", "hive/fsm", "the engine gives the log's records their meaning"},
	{"hive/node/admin hive/node/cluster hive/node/peer", "hive/fsm", "commands use them without the daemon"},
	{"hive/node/diagnosis", "hive/fsm hive/node/admin hive/node/cluster", "it is a pure function of a status"},
	{"hive/node/admin/socket", "hive/fsm hive/node/admin hive/node/diagnosis hive/node/operator",
		"every user interface calls the same methods of operator"},
	{"hive/node/operator", "hive/fsm hive/index hive/awsd/auth/... hive/service/iam hive/service/cloudtrail " +
		"hive/node/admin hive/node/cluster",
		"it gets Raft groups and other nodes as interfaces, so its tests need no cluster"},
	{"hive/node/console", "hive/awsd/protocol hive/awsd/auth/... hive/service/iam",
		"the console can do nothing that its user cannot"},
	{"hive/cmd/hive", "hive/fsm hive/node/... hive/vm/... hive/service/rds/db* hive/ec2/instancetype",
		"commands start the daemon or call it, and wire nothing"},
	{"hive/test hive/test/rig hive/test/ordeal hive/test/matrix", "hive/node/admin hive/test/...",
		"whole-system tests drive the binary"},
}

// reserved imports are for the listed packages only, and for tests.
var reserved = []rule{
	{"hive/node/...", "hive/raftnode hive/gossip/...", "services get Raft and gossip as interfaces"},
	{"hive/node/...", "hive/awsd", "a service implements operations and serves no HTTP"},
	{"hive/node/... hive/s3", "hive/shard", "volumes get the blob layer as an interface"},
	{"hive/node/... hive/cmd/... hive/ebs/... hive/vm/... hive/net/...", "hive/ebs/... hive/vm/... hive/net/...",
		"a service records the desired state and touches no guest, block or link"},
	{"hive/node/... hive/s3/...", "hive/s3 hive/ec2", "a service gets other services as interfaces"},
	{"hive/cmd/... hive/node/console/gen", "hive/node", "the parts of a node do not know its wiring"},
	{"hive/node hive/node/backup/restore hive/service/...", modules, "the core reads them through fsm.Module"},
	{"hive/fsm hive/raftnode hive/node/...", "github.com/hashicorp/raft", "no service asks who leads"},
	{"hive/fsm hive/raftnode hive/shard hive/internal/boltfile hive/service/cloudwatch/points", "go.etcd.io/bbolt/...",
		"there is no second store of records"},
	{"hive/net/... hive/node", "github.com/vishvananda/... github.com/google/nftables/... github.com/mdlayher/...",
		"one place configures the kernel's network"},
	{"hive/service/events/... hive/s3/notify hive/node", "github.com/nats-io/...", "no request depends on NATS"},
	{"", "pgregory.net/rapid github.com/anishathalye/porcupine github.com/rogpeppe/...", "they are for tests"},
}

// forbidden imports must not appear in the listed packages.
var forbidden = []rule{
	{"hive/fsm " + modules, "math/rand/... crypto/rand hive/internal/clock", "Apply must give the same result on every node"},
	{"hive/fsm " + modules, "os/exec net net/http", "Apply has no side effects"},
	{"hive/fsm hive/raftnode", "hive/internal/supervise", "a node that skipped an entry would diverge"},
	{"hive/service hive/service/iam/... hive/service/kms/... hive/service/managed", modules,
		"a change of one service's records must not recompile all services"},
	{"hive/shard", "os/exec", "files are its only effect"},
	{"hive/...", "github.com/stretchr/testify/...", "the testing package is enough"},
}

// listed is what `go list -json` says of one package.
type listed struct {
	ImportPath, Dir                    string
	Imports, TestImports, XTestImports []string
	GoFiles, TestGoFiles, XTestGoFiles []string
	Error                              *struct{ Err string }
}

func packages(t *testing.T) []listed {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-e", "-json=ImportPath,Dir,Imports,TestImports,XTestImports,GoFiles,TestGoFiles,XTestGoFiles,Error", "./...")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []listed
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listed
		err := dec.Decode(&p)
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		if p.Error != nil && len(p.GoFiles)+len(p.TestGoFiles)+len(p.XTestGoFiles) == 0 {
			continue // a directory whose files are all excluded holds nothing to check
		}
		all = append(all, p)
	}
}

// matches says whether name is pattern, or lies below a pattern that ends in /... .
func matches(pattern, name string) bool {
	if pattern == "..." {
		return true
	}
	base, below := strings.CutSuffix(pattern, "/...")
	same, _ := path.Match(base, name) // the patterns are valid
	return same || below && strings.HasPrefix(name, base+"/")
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return matches(p, name) })
}

func (r rule) hasPackage(name string) bool { return matchesAny(strings.Fields(r.packages), name) }
func (r rule) hasImport(name string) bool  { return matchesAny(strings.Fields(r.imports), name) }

// forTests reports whether a package is left out of the binary.
func forTests(name string) bool {
	return matches("hive/test/...", name) || strings.HasSuffix(name, "test") || name == "hive/node/testcluster"
}

// element returns the i-th element of an import path, or "".
func element(name string, i int) string {
	if parts := strings.Split(name, "/"); i < len(parts) {
		return parts[i]
	}
	return ""
}

func layerOf(name string) int {
	return slices.IndexFunc(layers, func(folders []string) bool { return slices.Contains(folders, element(name, 1)) })
}

func TestImportsPointDownward(t *testing.T) {
	for _, p := range packages(t) {
		from := p.ImportPath
		if from != "hive" && layerOf(from) < 0 {
			t.Errorf("%s is in no layer", from)
		}
		for _, to := range p.Imports {
			switch {
			case forTests(from) || !matches("hive/...", to):
			case forTests(to):
				t.Errorf("%s imports %s, which is for tests", from, to)
			case element(from, 1) != element(to, 1) && layerOf(to) >= layerOf(from):
				t.Errorf("%s imports %s, which is not in a lower layer", from, to)
			case to == "hive/service/managed": // no service, but a part of several
			case to == "hive/service/"+element(to, 2) && element(from, 1) == "service" && !matches(to+"/...", from):
				t.Errorf("%s imports %s: a service gets other services as interfaces", from, to)
			}
		}
	}
}

func TestImportsFollowTheRules(t *testing.T) {
	for _, p := range packages(t) {
		from := p.ImportPath
		for _, to := range p.Imports {
			for _, r := range confined {
				if r.hasPackage(from) && matches("hive/...", to) && layerOf(to) > 0 && !r.hasImport(to) {
					t.Errorf("%s imports %s: %s", from, to, r.reason)
				}
			}
			for _, r := range reserved {
				if r.hasImport(to) && !r.hasPackage(from) && !forTests(from) {
					t.Errorf("%s imports %s: %s", from, to, r.reason)
				}
			}
			for _, r := range forbidden {
				if r.hasPackage(from) && r.hasImport(to) {
					t.Errorf("%s imports %s: %s", from, to, r.reason)
				}
			}
		}
	}
}
