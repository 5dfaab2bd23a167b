//go:build system

package node_test

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"hive/fsm"
	"hive/node"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/cluster"
	"hive/node/testcluster"
	"hive/test/compat"
)

// contract runs the fixtures of all services against one node. A fixture is testdata/contract.txt in a service's folder:
// a scenario whose title is the service's signing name. service/DESIGN.md describes its stages.
type contract struct {
	node     *testcluster.Node
	world    compat.World
	fixtures []*compat.Scenario
}

func newContract(t *testing.T, n *testcluster.Node) *contract {
	c := &contract{node: n}
	for _, name := range slices.Concat(must(filepath.Glob("../*/testdata/contract.txt")), must(filepath.Glob("../service/*/testdata/contract.txt"))) {
		all, err := compat.Parse(name, string(must(os.ReadFile(name))))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		c.fixtures = append(c.fixtures, &all[0])
	}
	c.world = compat.World{
		Region: testcluster.Region, Clock: time.Now, Provider: must(rsa.GenerateKey(rand.Reader, 2048)),
		Endpoint: func() string { return "http://" + net.JoinHostPort(c.node.IP, cluster.APIPort) },
		Values: func(string) (map[string]any, error) {
			return map[string]any{"now": json.Number(fmt.Sprint(time.Now().UnixMilli()))}, nil
		},
		Account: func(ctx context.Context) (compat.Account, error) {
			var key admin.RootKey
			err := c.node.Admin.Do(ctx, "POST", "/v1/accounts", admin.NewAccount{Name: "a" + strings.ToLower(rand.Text())}, &key)
			return compat.Account{ID: string(key.AccountID), Root: compat.Credentials{ID: key.AccessKey, Secret: key.Secret}}, err
		},
	}
	return c
}

// customer is an account that uses one service.
type customer struct {
	*compat.Session
	fixture *compat.Scenario
}

func (c *contract) newCustomer(t *testing.T, fixture *compat.Scenario) customer {
	t.Helper()
	u := customer{must(compat.Begin(t.Context(), &c.world, &compat.SDK{HTTP: http.DefaultClient, Clock: time.Now}, fixture)), fixture}
	u.do(t, "create", "use")
	return u
}

func (u customer) round(i int) customer { return customer{u.Round(i), u.fixture} }

func (u customer) do(t *testing.T, stages ...string) {
	t.Helper()
	for _, stage := range stages {
		if err := u.Run(t.Context(), stage); err != nil {
			t.Errorf("%s, %s: %.600v", u.fixture.Title, stage, err)
		}
	}
}

func (c *contract) deleteAccount(t *testing.T, u customer) {
	t.Helper()
	if err := c.node.Admin.Stream(t.Context(), "DELETE", "/v1/accounts/"+u.Account()+"?force=true", nil, func(admin.Progress) {}); err != nil {
		t.Fatalf("%s: %v", u.fixture.Title, err)
	}
}

// unreadable returns what `hive unreadable` lists, and the number of blobs.
func (c *contract) unreadable(t *testing.T) (all []admin.Unreadable, blobs int) {
	t.Helper()
	err := c.node.Admin.Lines(t.Context(), "/v1/unreadable", func(raw []byte) error {
		var line admin.UnreadableLine
		if err := json.Unmarshal(raw, &line); err != nil || line.Error != "" {
			return fmt.Errorf("unexpected line: %s", raw)
		}
		if blobs = line.Checked; line.Unreadable != nil {
			all = append(all, *line.Unreadable)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all, blobs
}

func TestEveryServiceWithRecordsHasAContract(t *testing.T) {
	t.Parallel()
	fixtures, modules := newContract(t, nil).fixtures, slices.Clone(fsm.Modules())
	for _, d := range node.Definitions() {
		modules = slices.DeleteFunc(modules, func(m *fsm.Module) bool { return m == d.State })
		complete := func(s *compat.Scenario) bool {
			return s.Title == d.API.Service.Name &&
				min(len(s.Stage("create")), len(s.Stage("use")), len(s.Stage("grow")), len(s.Stage("shrink"))+len(s.Stage("purge"))) > 0
		}
		if (d.State != nil || len(d.Tags)+len(d.Controllers) > 0) && !slices.ContainsFunc(fixtures, complete) {
			t.Errorf("%s needs testdata/contract.txt with all stages", d.API.Service.Name)
		}
	}
	for _, m := range modules {
		t.Errorf("no definition names the module of %s", m.Service)
	}
}

func TestEveryServiceKeepsTheContract(t *testing.T) {
	t.Parallel()
	old := testcluster.Start(t, 1)
	c, key, dir := newContract(t, old.Nodes[0]), newKey(t, old), t.TempDir()
	planBackups(t, old, dir) // so all that follows is restored from the change log
	var all []customer
	each := func(title string, check func(*testing.T, customer)) {
		t.Run(title, func(t *testing.T) {
			for _, u := range all {
				check(t, u)
			}
		})
	}
	use := func(t *testing.T, u customer) { u.do(t, "use") }
	for _, fixture := range c.fixtures {
		all = append(all, c.newCustomer(t, fixture))
	}
	each("another account", intrude)

	kinds := []fsm.KeyKind{fsm.KeySeal, fsm.KeyStorage}
	must(0, c.node.Admin.Do(t.Context(), "POST", "/v1/keys", admin.KeyChange{Kinds: kinds, EndSessions: true}, nil))
	awaitKeys(t, c.node, kinds...)
	each("rotated keys", use)

	moment := time.Now()
	each("deleted account", c.deleteAccount)
	if err := c.node.Admin.Do(t.Context(), "POST", "/v1/backup/log", nil, nil); err != nil || t.Failed() {
		t.Fatal(err)
	}
	c.checkErased(t, all)

	from := openBackup(t, dir, must(archive.ChooseAt(t.Context(), archive.Directory(dir), archive.Latest, moment)).Name, key)
	restored, _ := testcluster.RestoreAt(t, 1, from, moment)
	c.node = restored.Nodes[0]
	t.Run("lost blobs", c.checkListed)
	fill(t, c.node, from)
	if lost, _ := c.unreadable(t); len(lost) > 0 {
		t.Errorf("after the restore: %+v", lost)
	}
	each("restored to a moment", func(t *testing.T, u customer) { u.round(2).do(t, "use", "grow", "shrink") })
}

// intrude has another account read and delete a customer's resources.
func intrude(t *testing.T, u customer) {
	u = u.round(1)
	u.do(t, "grow")
	for _, step := range must(u.Intrude(t.Context(), "use")) {
		t.Errorf("%s: another account can call %s", u.fixture.Title, step.Op)
	}
	must(u.Intrude(t.Context(), "shrink")) // deleting what does not exist may succeed
	must(u.Intrude(t.Context(), "purge"))
	u.do(t, "use", "shrink")
}

// checkListed expects every kind of data among the unreadable, since the node has no shards yet.
func (c *contract) checkListed(t *testing.T) {
	lost, blobs := c.unreadable(t)
	for _, x := range lost {
		blobs -= x.Missing
	}
	if blobs != 0 {
		t.Errorf("%d lost blobs are not listed", blobs)
	}
	for _, m := range fsm.Modules() {
		listed := func(x admin.Unreadable) bool { return x.Lost && x.Of != nil && x.Of.Content == m.Store.Content }
		if m.Store != nil && !slices.ContainsFunc(lost, listed) {
			t.Errorf("no %s are listed: %+v", m.Store.Content, lost)
		}
	}
}

// checkErased expects that no blob is left, and that only the history of the cluster names the accounts.
func (c *contract) checkErased(t *testing.T, all []customer) {
	testcluster.Eventually(t, "the blobs of deleted accounts to go", func() error {
		if _, blobs := c.unreadable(t); blobs > 0 {
			return fmt.Errorf("%d are left", blobs)
		}
		return nil
	})
	c.node.Stop()
	db := must(bbolt.Open(filepath.Join(c.node.Dir, "raft", string(fsm.ControlGroup), "state.db"), 0, &bbolt.Options{ReadOnly: true}))
	defer db.Close()
	left := map[string]string{}
	err := db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(table []byte, b *bbolt.Bucket) error {
			return b.ForEach(func(key, value []byte) error {
				for _, u := range all {
					if strings.Contains(string(key)+string(value), u.Account()) && !history.Match(table) {
						left[string(table)] = u.fixture.Title
					}
				}
				return nil
			})
		})
	})
	if err != nil || len(left) > 0 {
		t.Errorf("tables with records of deleted accounts: %v; %v", left, err)
	}
}

var history = regexp.MustCompile(`^(audit|notice|usage-day)`)
