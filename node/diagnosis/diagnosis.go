// Package diagnosis finds the problems in the status of a cluster, and tells an operator what to do about each. It asks nobody.
package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
	"hive/node/cluster"
)

// Problem describes a problem, its consequences and a remedy for the operator.
type Problem struct {
	// ID is KIND[/NODE][/DETAIL]. It stays the same while the problem lasts, although the texts change.
	ID    string `json:"id"`
	What  string `json:"what"`
	Costs string `json:"costs,omitempty"`
	Do    string `json:"do"`
}

// diagnosis finds the problems in a status. It suggests no remedy that needs a leader while there is none.
type diagnosis struct {
	admin.Status
	now   time.Time
	led   bool // every Raft group has a leader, apart from placed index groups
	whole bool // every member is alive
	found []Problem
}

// Of returns the problems that a status shows at a time.
func Of(s admin.Status, now time.Time) []Problem {
	d := diagnosis{Status: s, now: now, found: []Problem{}}
	d.led = len(s.Groups) > 0 && !slices.ContainsFunc(s.Groups, func(g admin.Group) bool {
		return g.Leader == "" && len(g.Voters) == 0
	})
	d.whole = !slices.ContainsFunc(s.Members, func(m admin.Member) bool { return m.Health != "alive" })
	d.formation()
	d.groups()
	d.members()
	d.versions()
	d.restored()
	d.lostPartitions()
	d.places()
	d.tolerance()
	d.repair()
	d.volumeLogs()
	d.absentGuests()
	d.nodes()
	d.endpoint()
	d.notifications()
	d.backups()
	d.certificate()
	d.keys()
	for _, w := range s.Warnings {
		d.add(warningID(d.Node, w), w, "", "See this node's log for details.")
	}
	return d.found
}

func (d *diagnosis) add(id, what, costs, do string) {
	d.found = append(d.found, Problem{id, what, costs, do})
}

// whenLed returns the remedy if there is a leader, and "" otherwise.
func (d *diagnosis) whenLed(do string) string {
	if d.led {
		return do
	}
	return ""
}

// orLed returns the remedy if there is a leader. Otherwise it says that nothing can be done yet.
func (d *diagnosis) orLed(do string) string {
	if d.led {
		return do
	}
	return "A leader must be elected first."
}

func (d *diagnosis) formation() {
	f := FormationOf(d.Status)
	switch {
	case !f.Formed && f.Joined < f.Target:
		d.add("forming",
			fmt.Sprintf("The cluster is forming: %d of %s joined.", f.Joined, words.Plural(f.Target, "node")), "",
			"Run the join command on the remaining hosts"+d.whenLed("; if the token has expired, "+
				"create one with `hive token create`")+".")
	case !f.Formed:
		d.add("forming",
			fmt.Sprintf("All %s joined, and %d acknowledged the final settings.", words.Plural(f.Target, "node"), f.Acknowledged), "",
			"The cluster forms once all nodes respond. If a node lags behind, check that it is running with `hive status`.")
	}
}

func (d *diagnosis) groups() {
	var lost []fsm.GroupID
	for _, g := range d.Groups {
		switch {
		case g.State == admin.StateSilent:
			d.add(id(localRaft, d.Node, g.Group), fmt.Sprintf("The Raft log of %s is not responding on this node.", g.Group),
				"Requests to this node are blocked. Other nodes are not affected.",
				"Check the disk and the kernel log (`dmesg`). The node recovers automatically when the disk responds.")
		case g.Leader == "" && d.led:
			d.unavailableIndex(g)
		case g.Leader == "":
			lost = append(lost, g.Group)
		}
	}
	if len(lost) == 0 {
		return
	}
	voters, alive := 0, 0
	for _, m := range d.Members {
		if m.Suffrage == "Voter" {
			voters++
			if m.Health == "alive" {
				alive++
			}
		}
	}
	do := "Enough voters are alive: an election should complete within seconds. If not, " +
		"check port 8443 between the nodes and their clocks."
	switch {
	case voters == 0:
		do = "This node knows no voters yet: it has just started, or cannot reach the others on port 8443."
	case alive <= voters/2:
		do = fmt.Sprintf("%d of %s are alive and %d are needed: start the others (`hive start` on them), "+
			"or restore network connectivity.",
			alive, words.Plural(voters, "voter"), voters/2+1)
		do += " If their addresses have changed, specify one: `hive config peers=NEW-IP`."
	}
	d.add("no-leader",
		fmt.Sprintf("No leader in %s: this node rejects writes and consistent reads.", words.Listed(lost)), "", do)
}

// versions tells which nodes hold new features back.
func (d *diagnosis) versions() {
	newest := d.Version
	for _, m := range d.Members {
		newest = NewerVersion(newest, m.Version)
	}
	var older []fsm.NodeID
	for _, m := range d.Members {
		if m.Version != newest && m.Version != "" {
			older = append(older, m.Node)
		}
	}
	if len(older) > 0 && d.Formed {
		d.add("mixed-versions",
			fmt.Sprintf("%s: running an older version than other nodes (%s).", words.Listed(older), newest),
			"New features are disabled until all nodes are upgraded.",
			"Install the new version, then run `hive upgrade plan`.")
	}
}

func (d *diagnosis) members() {
	for _, m := range d.Members {
		switch {
		case m.Health == "suspect":
			d.add(id(NodeDown, m.Node),
				fmt.Sprintf("%s (%s) is suspect: it has not responded for several seconds.", m.Node, m.Addr), "",
				"It will be marked dead or alive shortly. If this persists, check its network connection.")
		case m.Health == "dead":
			d.add(id(NodeDown, m.Node), fmt.Sprintf("%s (%s) is dead.", m.Node, m.Addr), "",
				"Start it with `hive start`; it catches up automatically."+d.whenLed(d.removal(m)))
		case m.Health == "unknown" && d.Formed:
			d.add(id(NodeDown, m.Node), fmt.Sprintf("%s (%s) has not been seen since %s started.", m.Node, m.Addr, d.Node), "",
				"Start it with `hive start`, or check its network connection.")
		case d.Formed && m.Epoch < d.Epoch:
			d.add(id("old-settings", m.Node),
				fmt.Sprintf("%s has acknowledged settings epoch %d, but the current epoch is %d.", m.Node, m.Epoch, d.Epoch),
				"",
				"It receives the settings when it reconnects to the other nodes.")
		}
	}
	if d.Formed && !slices.ContainsFunc(d.Members, func(m admin.Member) bool { return m.Node == d.Node }) && len(d.Members) > 0 {
		d.add(id("removed", d.Node), "This node is no longer a member of the cluster.", "",
			"Stop it and remove its data directory. To add it back, join with a new token.")
	}
}

// removal describes how to replace a node that is lost for good.
func (d *diagnosis) removal(m admin.Member) string {
	if !d.Formed || !slices.Contains(m.Caps, cluster.CapS3) {
		return fmt.Sprintf(" If it is permanently lost, run `hive node remove %s`.", m.Node)
	}
	return fmt.Sprintf(" If it is permanently lost, run `hive node remove %s --force`, "+
		"then join another node to take over its shard slots.", m.Node)
}

// places reports the places of removed nodes.
func (d *diagnosis) places() {
	p := d.Places
	if p == nil {
		return
	}
	if p.Vacant > 0 {
		living := 0
		for _, m := range d.Members {
			if m.Health == "alive" && slices.Contains(m.Caps, cluster.CapS3) {
				living++
			}
		}
		do := "They are reassigned to live nodes automatically."
		if living < p.Each {
			do = "Join another node with the s3 capability to take them over." + d.whenLed(" `hive token create` prints the "+
				"command.")
		}
		if !d.led {
			do += " This requires a leader."
		}
		d.add("vacant-slots", fmt.Sprintf("%d of %d shard slots are vacant: their node was removed.", p.Vacant, p.All),
			d.unlessLost("The affected objects are degraded: another node failure can make them unreadable."),
			do)
	}
	if p.Growth != "" && p.Each == 1 && p.Vacant == 0 {
		d.add("no-redundancy", "Objects have no redundancy, although the cluster has enough nodes for "+p.Growth+".",
			"If a disk is lost, so are its objects.",
			"Run `hive placement grow` to add redundancy.")
	}
	if p.Filling > 0 {
		d.add("rebuilding-slots", fmt.Sprintf("%d of %d shard slots are being rebuilt on their new nodes.", p.Filling, p.All),
			d.unlessLost("Until the rebuild completes, another node failure can make objects unreadable."),
			"Wait for it to complete before you stop or remove another node.")
	}
}

// volumeLogs reports volumes whose logs have fewer copies than they should.
func (d *diagnosis) volumeLogs() {
	l := d.VolumeLogs
	if l == nil {
		return
	}
	if l.Lacking > 0 {
		do := "The replicas are rebuilt on other nodes automatically."
		if !d.led {
			do += " This requires a leader."
		}
		d.add("missing-log-replicas", verb(l.Lacking, "volume", "is missing", "are missing")+" a log replica.",
			"Recent writes may not survive another failure.", do)
	}
	if l.Homeless > 0 {
		d.add("unplaced-log-replicas", "No node can host a log replica for "+words.Plural(l.Homeless, "volume")+".", "",
			"Join another node with the ebs capability, or free up disk space."+d.whenLed(" `hive token create` prints the "+
				"command."))
	}
	if l.Waiting > 0 {
		d.add("unreachable-log-replicas", "The log replicas of "+words.Plural(l.Waiting,
			"volume")+" cannot be rebuilt: most replicas or the instance's node are unreachable.", "",
			"Bring the nodes back, or stop the instances that were on them (`aws ec2 stop-instances --force`).")
	}
}

// stalledAfter is how long the number of owed shards may stay unchanged while all nodes are alive.
const stalledAfter = 2 * time.Minute

func (d *diagnosis) repair() {
	r := d.Repair
	if stands := d.now.Sub(r.Since); r.Owed > 0 && !r.Since.IsZero() && stands >= stalledAfter && d.whole && d.led && (d.Places == nil || d.Places.Vacant == 0) {
		d.add("stalled-handoff", fmt.Sprintf("%s pending handoff, with no progress for %s although all nodes are alive.",
			verb(r.Owed, "shard", "is", "are"), stands.Round(time.Second)),
			"The affected objects are readable but may not survive another failure.",
			"Check the warnings in the nodes' logs for the cause, such as a full disk.")
	}
	if r.Rotten > 0 {
		d.add(id(localCorruption, d.Node),
			fmt.Sprintf("This node found corruption in %s.", words.Plural(r.Rotten, "shard")), "",
			"Corrupt shards are repaired automatically. If the count grows, the disk is failing: replace the node.")
	}
	if r.Unsafe > 0 {
		d.add("degraded-blobs",
			fmt.Sprintf("%s fewer shards than the erasure coding profile requires.", verb(r.Unsafe, "blob", "has", "have")),
			"",
			"They are rewritten automatically when enough nodes are alive. Do not stop or remove another node until then.")
	}
}

func verb(n int, noun, one, many string) string {
	if n == 1 {
		return words.Plural(n, noun) + " " + one
	}
	return words.Plural(n, noun) + " " + many
}

// Room returns how many bytes objects and volumes may still use on a disk.
func Room(d admin.Disk) int64 { return max(0, d.Free-d.Reserve) }
