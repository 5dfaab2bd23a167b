//go:build system

package test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"hive/node/admin"
	"hive/test/rig"
)

// mention is a command within a sentence or a table.
var mention = regexp.MustCompile("`((?:hive|aws) [^`]+)`")

// reader runs the commands of the pages in docs/operate.
type reader struct {
	t    *testing.T
	dir  string // of the test
	ips  []string
	todo map[string]string // the commands that were not run yet, with their pages
	all  map[string]bool

	mentions map[string]string // commands within the text, with their pages
	done     []string          // every command that was run, as the pages have it
}

func newReader(t *testing.T, nodes int) *reader {
	ips, err := rig.Loopback(nodes)
	must(t, err)
	r := &reader{t: t, dir: shortDir(t), ips: ips, todo: map[string]string{}, all: map[string]bool{}, mentions: map[string]string{}}
	pages, err := filepath.Glob("../docs/operate/*.md")
	must(t, err)
	for _, page := range pages {
		raw, err := os.ReadFile(page)
		must(t, err)
		block := false
		for line := range strings.Lines(strings.ReplaceAll(string(raw), "\\\n ", "")) {
			if strings.HasPrefix(strings.TrimSpace(line), "```") {
				block = !block
			} else if command := strings.TrimPrefix(strings.TrimSpace(line), "$ "); block && (strings.HasPrefix(command, "hive ") || strings.HasPrefix(command, "aws ")) {
				command, _, _ = strings.Cut(command, "  #")
				command = strings.TrimSpace(command)
				r.todo[command], r.all[command] = filepath.Base(page), true
			} else if !block {
				for _, m := range mention.FindAllStringSubmatch(line, -1) {
					r.mentions[m[1]] = filepath.Base(page)
				}
			}
		}
	}
	t.Cleanup(func() { // the daemons are nobody's children
		for i := range ips {
			stop := exec.Command(program(t), "stop", "--hive-dir", r.node(i+1))
			if _, err := os.Stat(r.node(i + 1)); err == nil {
				out, err := stop.CombinedOutput()
				if err != nil {
					t.Errorf("node%d: %v\n%s", i+1, err, out)
				}
			}
		}
	})
	return r
}

func (r *reader) node(i int) string { return fmt.Sprintf("%s/node%d", r.dir, i) }

// sh runs a script with node1 as the node that hive means by default.
func (r *reader) sh(script string) (string, error) {
	r.t.Helper()
	return command(r.t, []string{"HIVE_DIR=" + r.node(1), "PATH=" + filepath.Dir(program(r.t)) + ":" + os.Getenv("PATH")}, "bash", "-c", "set -eu; cd "+r.dir+"\n"+script)
}

// run runs a command of the pages. changes are pairs of what they have and what takes its place here.
func (r *reader) run(command string, changes ...string) string {
	r.t.Helper()
	out, err := r.try(command, changes...)
	must(r.t, err)
	return out
}

func (r *reader) try(command string, changes ...string) (string, error) {
	r.t.Helper()
	if r.mentions[command] == "" && !r.all[command] {
		r.t.Errorf("no page has the command %q (any more)", command)
	}
	delete(r.todo, command)
	r.done = append(r.done, command)
	for i := 0; i+1 < len(changes); i += 2 {
		if !strings.Contains(command, changes[i]) {
			r.t.Errorf("%q lacks %q", command, changes[i])
		}
		command = strings.ReplaceAll(command, changes[i], changes[i+1])
	}
	return r.sh(command)
}

var anyWord = regexp.MustCompile(`(\\\[)?\b[A-Z]{4,}\b(\\\])?`)

// untried returns the commands that no command that was run begins with. NODE and the like stand for any word.
func (r *reader) untried() (out []string) {
	for command, page := range r.mentions {
		like := regexp.MustCompile("^" + anyWord.ReplaceAllString(regexp.QuoteMeta(command), `\S+`) + `( |$)`)
		if !slices.ContainsFunc(r.done, like.MatchString) {
			out = append(out, page+": "+command)
		}
	}
	for command, page := range r.todo {
		out = append(out, page+": "+command)
	}
	slices.Sort(out)
	return out
}

// end stops a node and deletes its data directory.
func (r *reader) end(i int) {
	r.t.Helper()
	_, err := r.sh("hive stop --hive-dir " + r.node(i))
	must(r.t, err)
	must(r.t, os.RemoveAll(r.node(i)))
}

// daemonOf returns the process of a node, which locks a file.
func daemonOf(t *testing.T, dir string) int {
	t.Helper()
	f, err := os.Open(dir + "/hive.pid")
	must(t, err)
	defer f.Close()
	lock := syscall.Flock_t{Type: syscall.F_RDLCK}
	must(t, syscall.FcntlFlock(f.Fd(), syscall.F_GETLK, &lock))
	if lock.Pid <= 0 {
		t.Fatalf("the node in %s does not run", dir)
	}
	return int(lock.Pid)
}

func (r *reader) settled() {
	r.t.Helper()
	settled(r.t, r.node(1), patience)
}

var joinToken = regexp.MustCompile(`--token (\S+)`)

// join adds a node as "Add a node" describes.
func (r *reader) join(i int) {
	r.t.Helper()
	made := joinToken.FindStringSubmatch(r.run("hive token create --expiry 1h"))
	if made == nil {
		r.t.Fatal("hive token create prints no join command")
	}
	r.run("hive join --region ap-southeast-2 --az ap-southeast-2c --node node3 --host 10.0.0.1:8443 --token TOKEN --hive-dir /var/lib/hive",
		"10.0.0.1", r.ips[0], "TOKEN", made[1], "node3", fmt.Sprint("node", i), "-2c", "-2"+string(rune('a'+(i-1)%3)), "/var/lib/hive", r.node(i)+" --bind "+r.ips[i-1])
}

// endpoint names the cluster. Its loopback network cannot have a floating address: see TestOneEndpoint for that.
func (r *reader) endpoint() {
	r.t.Helper()
	r.run("hive cluster settings endpoint.name=cloud.example.com endpoint.address=192.0.2.10", "192.0.2.10", "")
	r.run("hive cluster settings endpoint.domain.example.org=123456789012",
		"123456789012", "$(hive account list | grep -Eom1 '^[0-9]{12}')")
	_, err := r.sh("hive cluster settings endpoint.name= endpoint.domain.example.org=")
	must(r.t, err)
}

// index splits the index below every key of the test, and moves a replica.
func (r *reader) index() {
	r.t.Helper()
	var groups []admin.IndexGroup
	ready := func() error {
		out, err := r.try("hive index list", "list", "list --output json")
		if err == nil {
			err = json.Unmarshal([]byte(out), &groups)
		}
		for _, g := range groups {
			if err == nil && (g.State != admin.IndexReady || len(g.Nodes) != 3) {
				err = fmt.Errorf("%+v", g)
			}
		}
		return err
	}
	_, err := r.sh("hive cluster settings index.replicas=3")
	must(r.t, err)
	r.run("hive index split index-0 --at photos/2026/", "photos/2026/", "a/")
	waitFor(r.t, "the split", ready)
	from, to := "node1", "node4" // of the same zone
	if !slices.Contains(groups[1].Nodes, "n-node1") {
		from, to = to, from
	}
	r.run("hive index move index-1 --from node2 --to node6", "node2", from, "node6", to)
	waitFor(r.t, "the move", ready)
	r.run("hive index split index-0 --at +queues/queue-8")
	waitFor(r.t, "the split of the queues", ready)
}

// disks gives node1 and node2 other disks, as the page about them says.
func (r *reader) disks() {
	r.t.Helper()
	here := []string{"/mnt/", r.dir + "/"}
	r.run("hive disk add /mnt/c", here...)
	r.run("hive disk remove /mnt/a", slices.Concat(here, []string{"remove", "remove --yes"})...)
	r.run("hive disk add /mnt/a", here...)
	if out := r.run("hive disk list"); strings.Count(out, r.dir) != 3 {
		r.t.Errorf("node1 should have three disks:\n%s", out)
	}
	other := " --hive-dir " + r.node(2)
	r.run("hive disk add /mnt/new", "/mnt/new", r.dir+"/new"+other)
	r.run("hive disk remove ~/hive", "~/hive", r.node(2)+" --yes"+other)
	_, err := r.sh("hive stop" + other + " && mv new moved")
	must(r.t, err)
	r.run("hive run --disk /mnt/new", "/mnt/new", r.dir+"/moved"+other+" >run.log 2>&1 &")
	waitFor(r.t, "node2 to use its disk again", func() error {
		out, err := r.sh("hive disk list" + other)
		if err == nil && !strings.Contains(out, r.dir+"/moved") {
			err = fmt.Errorf("it has %s", out)
		}
		return err
	})
	r.run("hive start")
	r.settled()
}

// without returns the name of a node that does not run the instance.
func (r *reader) without(instance string) string {
	r.t.Helper()
	for line := range strings.Lines(r.run("hive instance list")) {
		if strings.HasPrefix(line, instance) && !strings.Contains(line, "n-node2 ") {
			return "node2"
		}
	}
	return "node1"
}

// instances launches, migrates and monitors an instance.
func (r *reader) instances() {
	r.t.Helper()
	disk := noise("disk", 1<<20)
	disk[510], disk[511] = 0x55, 0xaa // a boot record, which boots nothing
	must(r.t, os.WriteFile(r.dir+"/disk.raw", disk, 0o600))
	out, err := r.sh("hive image import disk.raw --name nothing")
	must(r.t, err)
	r.run("hive image import --arch arm64", "import", "import disk.raw --name other --boot-mode uefi")
	r.run("hive config emulate=arm64")
	r.run("hive config accelerator=tcg")
	r.run("hive config gpus=g4dn@0000:3b:00.0,g4dn@0000:5e:00.0", "0000:", "ffff:") // which no host has
	// The doctor has an exit code of its own when something is missing.
	if found, _ := r.try("hive doctor"); !strings.Contains(found, "limits") || !strings.Contains(found, "ffff:5e:00.0") {
		r.t.Errorf("the doctor does not look at the limits of instances, or at the GPUs:\n%s", found)
	}
	refusal, err := r.try("aws ec2 run-instances --instance-type g4dn.xlarge --image-id ami-…", "aws ec2", "hive aws ec2", "ami-…", amiID.FindString(out))
	if err == nil || !strings.Contains(refusal+err.Error(), "0 GPUs for g4dn") {
		r.t.Errorf("a launch without GPUs: %s, %v", refusal, err)
	}
	id, err := r.sh("hive aws ec2 run-instances --instance-type t2.nano --query 'Instances[0].InstanceId' --output text --image-id " + amiID.FindString(out))
	must(r.t, err)
	id = strings.TrimSpace(id)
	if out, err := r.sh("hive aws ec2 monitor-instances --instance-ids " + id); err != nil || !strings.Contains(out, `"State": "enabled"`) {
		r.t.Errorf("no detailed metrics: %s, %v", out, err)
	}
	r.run("hive instance why i-0123456789abcdef0", "i-0123456789abcdef0", id)
	r.run("aws ec2 modify-instance-maintenance-options --instance-id i-… --auto-recovery disabled", "aws ec2", "hive aws ec2", "i-…", id)
	r.run("hive cluster settings instances.cpu-baseline=x86-64-v3")
	r.run("hive cluster settings instances.other-zones=true")
	r.run("hive cluster settings instances.restart-after=10m")
	_, err = r.sh("hive aws ec2 wait instance-running --instance-ids " + id)
	must(r.t, err)
	r.run("hive instance migrate i-0123456789abcdef0 --to node2", "i-0123456789abcdef0", id, "node2", r.without(id))
	r.run("hive node cordon node3")
	r.run("hive node uncordon node3")
	r.run("hive node drain node3 --instances-only", "--instances-only", "--instances-only --yes")
	r.run("hive node undrain node3")
	_, err = r.sh("hive aws ec2 terminate-instances --instance-ids " + id + " && hive aws ec2 wait instance-terminated --instance-ids " + id)
	must(r.t, err)
	token := r.run("hive metrics token")
	if now := r.run("hive metrics token --rotate"); now == token {
		r.t.Error("the token is still the old one")
	}
}

// rejected runs a command whose precondition this cluster does not meet, and checks the reason.
func (r *reader) rejected(command, reason string, changes ...string) {
	r.t.Helper()
	if out, err := r.try(command, changes...); err == nil || !strings.Contains(out, reason) {
		r.t.Errorf("%s should fail with %q: %v\n%s", command, reason, err, out)
	}
}

var accountNumber = regexp.MustCompile(`\b\d{12}\b`)

// accounts takes an account from creation to deletion.
func (r *reader) accounts() {
	r.t.Helper()
	id := accountNumber.FindString(r.run("hive account create research"))
	r.run("hive account list")
	r.run("hive usage")
	r.run("hive account quota research vcpus=64 volume-gib=2048 buckets=default", "vcpus", "alarms=10 vcpus")
	r.run("hive account quota research s3-bytes=2TiB snapshot-gib=4096")
	r.rejected("hive s3 quota photos 500GiB", `bucket "photos" not found`)
	r.run("hive s3 quota --account research")
	r.run("hive account suspend research")
	r.run("hive account resume research")
	r.run("hive account new-root-key research")
	r.run("hive account rotate-data-key research")
	r.run("hive events credentials ACCOUNT", "ACCOUNT", id)
	r.run("hive account delete research", "research", "research --yes")
	if out := r.run("hive audit tail --once"); !strings.Contains(out, "DeleteAccount") {
		r.t.Errorf("the audit trail lacks the deletion:\n%s", out)
	}
}

// network uses a separate cluster in its own network namespace, because these commands change the host's firewall
// and connect to routers. The routers' addresses are local there.
func (r *reader) network() {
	r.t.Helper()
	_, err := alone(r.t, []string{"HIVE=" + program(r.t), "HIVE_DIR=" + r.node(5), "OVS_RUNDIR=" + r.dir}, `
		ip link add eth1 up type veth
		for ip in 10.0.0.1 10.1.0.1 10.0.0.9; do ip address add $ip dev eth1; done
		"$HIVE" init --region ap-southeast-2 --node node1 --partitions 64 --bind 10.0.0.9`)
	must(r.t, err)
	must(r.t, os.WriteFile(r.dir+"/router.key", []byte("secret"), 0o600))
	there := []string{"hive ", "HIVE_DIR=" + r.node(5) + " hive "}
	create := func(command, id string, changes ...string) string {
		// Outside of the daemon's namespace, 10.0.0.9 is another host.
		cli := fmt.Sprintf("nsenter --net --target %d hive aws --hive-dir %s --output text --query %s ec2",
			daemonOf(r.t, r.node(5)), r.node(5), id)
		return strings.TrimSpace(r.run(command, append(changes, "aws ec2", cli)...))
	}
	vpc := create("aws ec2 create-vpc --cidr-block 192.168.1.0/24", "Vpc.VpcId")
	subnet := create("aws ec2 create-subnet --vpc-id vpc-… --cidr-block 192.168.1.0/24 "+
		"--availability-zone ap-southeast-2a", "Subnet.SubnetId", "vpc-…", vpc)
	for _, command := range slices.Sorted(maps.Keys(r.todo)) { // add, list, remove
		if strings.HasPrefix(command, "hive network bridge ") && strings.Contains(command, "subnet-…") {
			r.run(command, append(there, "subnet-…", subnet)...)
		} else if strings.HasPrefix(command, "hive network ") {
			r.run(command, there...)
		}
	}
	r.run("hive cluster settings network.reachable=10.1.0.0/16,192.168.4.0/24", there...)
	r.run("hive cluster settings network.encrypted=true", there...)
	r.run("hive cluster settings KEY=false", append(there, "KEY", "network.encrypted")...)
	r.rejected("hive cluster settings network.driver=openvswitch", "Open vSwitch is not running", there...)
	r.run("hive stop --instances", "--instances", "--instances --hive-dir "+r.node(5))
	r.run("hive config bind=10.0.0.9", append(there, "10.0.0.9", r.ips[4])...)
	r.run("hive config peers=10.0.0.7", append(there, "10.0.0.7", r.ips[0])...)
}

var tokenID = regexp.MustCompile(`"id": ?"(\w+)"`)

// inspect runs the commands that show and verify the cluster, and revokes a join token.
func (r *reader) inspect() {
	r.t.Helper()
	r.run("hive node list")
	r.run("hive raft list-peers")
	r.run("hive scrub")
	waitFor(r.t, "equal digests", func() error {
		_, err := r.try("hive cluster digest")
		return err
	})
	id := tokenID.FindStringSubmatch(r.run("hive token create", "create", "create --output json"))
	if id == nil || !strings.Contains(r.run("hive token list"), id[1]) {
		r.t.Fatalf("the new token %q is not listed", id)
	}
	r.run("hive token revoke ID", "ID", id[1])
}

// example runs the example of a page in docs/services.
func (r *reader) example(page string) {
	r.t.Helper()
	text, err := os.ReadFile("../docs/services/" + page)
	must(r.t, err)
	_, script, _ := strings.Cut(string(text), "```sh\n")
	script, _, ok := strings.Cut(script, "```")
	if !ok {
		r.t.Fatalf("%s has no example", page)
	}
	_, err = r.sh(`aws() { hive aws "$@"; }; ` + script)
	must(r.t, err)
}

// TestEveryCommandOfTheOperatorsPagesWorks runs each command of docs/operate, in an order in which it makes sense.
func TestEveryCommandOfTheOperatorsPagesWorks(t *testing.T) {
	t.Parallel()
	r := newReader(t, 5)

	for _, disk := range []string{"/a", "/b", "/c", "/new", "/prometheus"} {
		must(t, os.Mkdir(r.dir+disk, 0o755))
	}
	r.run("hive init --region ap-southeast-2 --node node1 --disk /mnt/a --disk /mnt/b", "/mnt/", r.dir+"/", "--node node1", "--node node1 --partitions 64 --bind "+r.ips[0])
	r.certificates()
	r.singleSignOn()
	r.accounts()
	r.alerts()
	r.network()
	r.backup()
	for i := 2; i <= 4; i++ {
		r.join(i)
	}
	r.run("hive placement grow", "grow", "grow --yes")
	r.settled()
	r.run("hive placement plan")
	r.run("hive placement apply", "apply", "apply --yes")
	r.run("hive cluster settings placement.replace-after=4h")
	r.run("hive cluster settings placement.auto-rebalance=true placement.repair-rate=200")
	r.run("hive cluster settings placement.auto-rebalance=true placement.repair-rate=200", "=true", "=false")
	r.settled()
	r.run("hive placement apply", "apply", "apply --yes") // with nothing to move
	r.rejected("hive placement cold", "three zones", "cold", "cold --yes")
	r.run("hive placement pause")
	if out := r.run("hive placement status"); !strings.Contains(out, "paused") {
		t.Errorf("the status does not tell that moves are paused:\n%s", out)
	}
	r.run("hive placement resume")
	r.settled()
	r.disks()
	r.endpoint()
	r.run("hive cluster settings volumes.replace-after=1h")
	r.instances()

	r.run("hive metrics scrape-config --files /etc/prometheus >> /etc/prometheus/prometheus.yml", "/etc/prometheus", r.dir+"/prometheus")
	r.run("hive top --once")
	r.run("hive cluster settings traces.url=http://collector:4318 traces.percent=5", "collector:4318", r.ips[0]+":4318") // where nobody listens
	r.run("hive log-level")
	r.run("hive log-level debug --for 10m")
	r.run("hive log-level debug --node node2")
	r.run("hive log-level info --all")
	r.run("hive debug bundle")

	r.example("cloudwatch.md")
	r.example("secrets-manager.md")
	r.example("sqs.md")
	r.example("sns.md")
	r.example("logs.md")
	r.inspect()

	r.run("hive key list")
	r.run("hive key rotate gossip", "gossip", "gossip --yes")
	r.run("hive key rotate ca", "rotate ca", "rotate ca --yes")
	r.run("hive key rotate all --end-sessions", "all", "all --yes")

	r.index()
	r.run("hive raft demote NODE", "NODE", "node2 --yes")
	r.run("hive raft promote NODE", "NODE", "node2 --yes")
	r.run("hive raft remove-peer NODE", "NODE", "node2 --yes")
	r.run("hive raft promote NODE", "NODE", "node2 --yes")
	r.run("hive raft transfer-leadership [NODE]", "[NODE]", "node2 --yes")
	r.run("hive node drain node3", "node3", "node3 --yes")
	r.run("hive node undrain node3")
	r.settled()
	r.run("hive node drain node3", "node3", "node3 --yes")
	r.run("hive node remove node3", "node3", "node3 --yes")
	r.end(3)
	r.join(3)
	r.end(3)
	waitFor(t, "node3 to be dead", func() error {
		_, err := r.try("hive node remove node3 --force", "--force", "--force --yes")
		return err
	})

	r.run("hive status -o json")
	r.run("hive cluster settings KEY=false", "KEY", "compat.closed-default-vpc")
	r.run("hive upgrade plan")
	r.run("hive upgrade apply", "apply", "apply --yes")
	r.run(`hive upgrade apply --with "ssh {host} sudo systemctl restart hive"`, "ssh {host} sudo systemctl restart hive", "true", "apply", "apply --yes")

	for _, i := range []int{2, 4} {
		must(t, syscall.Kill(daemonOf(r.t, r.node(i)), syscall.SIGKILL))
	}
	r.run("hive recover --plan")
	r.run("hive recover", "recover", "recover --yes")
	r.run("hive status")
	out, err := r.try("hive unreadable") // it has an exit code of its own when something is lost
	if err == nil || !strings.Contains(out, "s3://kept/file") {
		t.Errorf("the lost object is not named: %v\n%s", err, out)
	}

	r.run("hive cluster shutdown", "shutdown", "shutdown --yes")

	for _, command := range r.untried() {
		t.Errorf("the test does not run this command of %s", command)
	}
}
