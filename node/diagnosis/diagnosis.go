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
	What  string `json:"what"`
	Costs string `json:"costs,omitempty"`
	Do    string `json:"do"`
}

// diagnosis finds the problems in a status. It suggests no remedy that needs a leader while there is none.
type diagnosis struct {
	admin.Status
	now   time.Time
	led   bool // every Raft group has a leader
	whole bool // every member is alive
	found []Problem
}

// Of returns the problems that a status shows at a time.
func Of(s admin.Status, now time.Time) []Problem {
	d := diagnosis{Status: s, now: now, found: []Problem{}}
	d.led = len(s.Groups) > 0 && !slices.ContainsFunc(s.Groups, func(g admin.Group) bool { return g.Leader == "" })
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
	d.notifications()
	d.backups()
	d.keys()
	for _, w := range s.Warnings {
		d.add(w, "", "The log of this node's daemon tells more.")
	}
	return d.found
}

func (d *diagnosis) add(what, costs, do string) { d.found = append(d.found, Problem{what, costs, do}) }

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
	return "Nothing can be done before there is a leader again."
}

func (d *diagnosis) formation() {
	f := FormationOf(d.Status)
	switch {
	case !f.Formed && f.Joined < f.Target:
		d.add(fmt.Sprintf("The cluster is forming: %d of %s joined.", f.Joined, words.Plural(f.Target, "node")), "",
			"Run the join command on the others"+d.whenLed("; `hive token create` here makes a new token when the first one has expired")+".")
	case !f.Formed:
		d.add(fmt.Sprintf("All %s joined, and %d acknowledged the final settings.", words.Plural(f.Target, "node"), f.Acknowledged), "",
			"It forms by itself once the others answer; a node that stays behind may not be running: `hive status` on it.")
	}
}

func (d *diagnosis) groups() {
	var lost []fsm.GroupID
	for _, g := range d.Groups {
		switch {
		case g.State == admin.StateSilent:
			d.add(fmt.Sprintf("The Raft log of %s does not answer on this node.", g.Group), "What is asked of this node waits. The others go on.",
				"Look at the disk and at the kernel's messages (`dmesg`). It takes part again by itself once the disk answers.")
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
	do := "Enough voters are alive: an election should end within seconds. If not, check port 8443 between the nodes and their clocks."
	switch {
	case voters == 0:
		do = "This node knows no voters yet: it has just started, or cannot reach the others on port 8443."
	case alive <= voters/2:
		do = fmt.Sprintf("%d of %s are alive and %d are needed: start the others (`hive run` on them), or mend the network to them.",
			alive, words.Plural(voters, "voter"), voters/2+1)
		do += " If their addresses have changed, name one: `hive config peers=NEW-IP`."
	}
	d.add(fmt.Sprintf("No leader in %s: writes and strong reads are refused here.", words.Listed(lost)), "", do)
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
		d.add(fmt.Sprintf("%s: an older version than %s, which other nodes have.", words.Listed(older), newest), "What is new in that version waits, for the older ones could not read it.",
			"Install it there, and see `hive upgrade plan`.")
	}
}

func (d *diagnosis) members() {
	for _, m := range d.Members {
		switch {
		case m.Health == "suspect":
			d.add(fmt.Sprintf("%s (%s) is suspect: it has not answered for some seconds.", m.Node, m.Addr), "",
				"It is counted as dead in a moment, or alive again. If this goes on, look at the network to it.")
		case m.Health == "dead":
			d.add(fmt.Sprintf("%s (%s) is dead.", m.Node, m.Addr), "",
				"Start it again with `hive run`; what it missed is handed over by itself."+d.whenLed(d.removal(m)))
		case d.Formed && m.Epoch < d.Epoch:
			d.add(fmt.Sprintf("%s has acknowledged settings epoch %d, and %d is in force.", m.Node, m.Epoch, d.Epoch), "",
				"It gets them as soon as it reaches the others.")
		}
	}
	if d.Formed && !slices.ContainsFunc(d.Members, func(m admin.Member) bool { return m.Node == d.Node }) && len(d.Members) > 0 {
		d.add("This node is not a member of the cluster any more.", "",
			"Stop it and take its directory away; to come back it joins again with a token.")
	}
}

// removal describes how to replace a node that is lost for good.
func (d *diagnosis) removal(m admin.Member) string {
	if !d.Formed || !slices.Contains(m.Caps, cluster.CapS3) {
		return fmt.Sprintf(" If it is gone for good: `hive node remove %s`.", m.Node)
	}
	return fmt.Sprintf(" If it is gone for good: `hive node remove %s --force`, then join another node: it takes the places for objects.", m.Node)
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
		do := "Living nodes take them by themselves, one after the other."
		if living < p.Each {
			do = "Join another node with the capability s3: it takes them by itself." + d.whenLed(" `hive token create` prints the command.")
		}
		if !d.led {
			do += " That needs a leader first."
		}
		d.add(fmt.Sprintf("%d of %d places for objects are vacant: their node was removed.", p.Vacant, p.All),
			d.unlessLost("Objects there have a shard less than they should: another node away can make them unreadable."),
			do)
	}
	if p.Growth != "" && p.Each == 1 && p.Vacant == 0 {
		d.add("Each object has one copy, though the cluster has the nodes for "+p.Growth+".", "If a disk is lost, so are its objects.",
			"`hive placement grow` has the nodes keep more shards of each object.")
	}
	if p.Filling > 0 {
		d.add(fmt.Sprintf("%d of %d places for objects are being filled by nodes that took them over.", p.Filling, p.All),
			d.unlessLost("Until that is done, another node away can make objects unreadable."),
			"Take no other node away before. It ends by itself.")
	}
}

// volumeLogs reports volumes whose logs have fewer copies than they should.
func (d *diagnosis) volumeLogs() {
	l := d.VolumeLogs
	if l == nil {
		return
	}
	if l.Lacking > 0 {
		do := "Other nodes get the copies by themselves."
		if !d.led {
			do += " That needs a leader first."
		}
		d.add(verb(l.Lacking, "volume", "lacks", "lack")+" a copy of the log.", "Their latest writes may not survive another loss.", do)
	}
	if l.Homeless > 0 {
		d.add("No node can take a copy of the log of "+words.Plural(l.Homeless, "volume")+".", "",
			"Join another node with the capability ebs, or free space on the disks."+d.whenLed(" `hive token create` prints the command."))
	}
	if l.Waiting > 0 {
		d.add("The log of "+words.Plural(l.Waiting, "volume")+" cannot get new copies now: most copies are away, or the instance is on a node that is.", "",
			"Bring the nodes back, or stop the instances that were on them (`aws ec2 stop-instances --force`).")
	}
}

// stalledAfter is how long the number of owed shards may stay unchanged while all nodes are alive.
const stalledAfter = 2 * time.Minute

func (d *diagnosis) repair() {
	r := d.Repair
	if stands := d.now.Sub(r.Since); r.Owed > 0 && !r.Since.IsZero() && stands >= stalledAfter && d.whole && d.led && (d.Places == nil || d.Places.Vacant == 0) {
		d.add(fmt.Sprintf("%s owed to nodes that missed them, and the number has not fallen for %s though all nodes are alive.",
			verb(r.Owed, "shard", "is", "are"), stands.Round(time.Second)),
			"Their objects are readable, but may not survive another loss.",
			"Look for `hand-over is tried again later` in the nodes' logs: it names the cause, such as a full disk.")
	}
	if r.Rotten > 0 {
		d.add(fmt.Sprintf("This node found %s with wrong bytes.", words.Plural(r.Rotten, "shard")), "",
			"They are repaired from the others by themselves; if the number grows, the disk is failing: replace the node.")
	}
	if r.Unsafe > 0 {
		d.add(fmt.Sprintf("%s fewer shards than the profile wants.", verb(r.Unsafe, "blob", "has", "have")), "",
			"They are rewritten by themselves when enough nodes are alive; do not take another node away before.")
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
