package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"hive/fsm"
	"hive/internal/words"
	"hive/node/admin"
)

// moreRoom is the remedy for a full disk.
const moreRoom = "Delete objects or volumes, or give the node another disk for objects (`hive disk add`), or stop the node, copy its directory to a larger disk, and start it there."

// nodes reports the problems that each node has reported.
func (d *diagnosis) nodes() {
	d.clocks()
	d.bare()
	for _, n := range d.Nodes {
		if n.Error != "" {
			d.add(fmt.Sprintf("%s is alive, but does not say how it is: %s.", n.Node, n.Error), "",
				fmt.Sprintf("Run `hive status` on it. An older version of hive cannot say it (%s has %s).", d.Node, d.Version))
			continue
		}
		n.Troubles = slices.DeleteFunc(slices.Clone(n.Troubles), aboutClocks)
		d.disk(n)
		n.Troubles = slices.DeleteFunc(slices.Clone(n.Troubles), func(t admin.Trouble) bool { return t.Kind == admin.TroubleBare })
		for len(n.Troubles) > 0 { // troubles of one kind are reported together
			first := n.Troubles[0]
			same := func(t admin.Trouble) bool {
				return t.Kind == first.Kind && t.Copy == first.Copy && t.Disk == first.Disk && t.Worker == first.Worker
			}
			count := 0
			for _, t := range n.Troubles {
				if same(t) {
					count++
				}
			}
			d.trouble(n.Node, first, count)
			n.Troubles = slices.DeleteFunc(slices.Clone(n.Troubles), same)
		}
	}
}

// bare names the nodes that do not encrypt. All others tell of such a node, and it alone knows the cause.
func (d *diagnosis) bare() {
	causes := map[fsm.NodeID]string{}
	for _, n := range d.Nodes {
		for _, t := range n.Troubles {
			if id := cmp.Or(t.Peer, n.Node); t.Kind == admin.TroubleBare && causes[id] == "" {
				causes[id] = t.Cause
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(causes)) {
		what, do := fmt.Sprintf("%s does not encrypt the traffic of instances yet", id), fmt.Sprintf(
			"It begins by itself within seconds. If it does not, look at the log of its daemon, and whether its version is %s, as here.", d.Version)
		if cause := causes[id]; cause != "" {
			what += ": " + cause
			do = fmt.Sprintf("Remove the cause on %s: WireGuard needs UDP port 5789 there for itself. The node tries again by itself.", id)
		}
		d.add(what+".", "Its instances are cut off from those on nodes that encrypt.", do)
	}
}

// disk warns when less than a tenth of the disk is left for objects and volumes.
func (d *diagnosis) disk(n admin.NodeHealth) {
	told := slices.ContainsFunc(n.Troubles, func(t admin.Trouble) bool { return t.Kind == admin.TroubleDiskFull })
	if n.Disk == nil || told || Room(*n.Disk) >= n.Disk.Total/10 {
		return
	}
	d.add(fmt.Sprintf("The disk of %s is nearly full: %s of %s are left for objects and volumes.", n.Node, words.Size(Room(*n.Disk)), words.Size(n.Disk.Total)),
		"When none is left, objects that have a place there are refused, and volumes there wait.", moreRoom)
}

// trouble describes a reported trouble. count is the number of volumes or groups that have it.
func (d *diagnosis) trouble(node fsm.NodeID, t admin.Trouble, count int) {
	volumes := words.Plural(count, "volume")
	if count == 1 && t.Volume != "" {
		volumes = string(t.Volume)
	}
	switch t.Kind {
	case admin.TroubleDiskLost:
		d.add(fmt.Sprintf("%s does without its disk %s: %s.", node, t.Disk, t.Cause), "Its shards are made again on the node's other disks, as far as they have room.",
			fmt.Sprintf("Mount it again or put another disk there, then run `hive disk add %s` on the node. Or do without it: `hive disk remove %s`.", t.Disk, t.Disk))
	case admin.TroubleDiskHangs:
		if t.Disk != "" {
			d.add(fmt.Sprintf("The disk %s of %s has not answered%s.", t.Disk, node, d.since(t)), "The node's other disks take new shards. After five minutes they get those of this disk too.",
				"Look at the disk and at the kernel's messages (`dmesg`).")
			return
		}
		d.add(fmt.Sprintf("The disk of %s has not answered%s.", node, d.since(t)), "The others do without it; its instances wait.",
			"Look at the disk and at the kernel's messages (`dmesg`). If it does not come back, stop the machine.")
	case admin.TroubleDiskFull:
		d.add(fmt.Sprintf("The disk of %s is full.", node), "Objects that have a place there are refused, and volumes there wait. Reads and deletes go on.", moreRoom)
	case admin.TroubleDisk:
		d.add(fmt.Sprintf("%s takes no writes: %s.", node, t.Cause), "What it misses is kept by the others.",
			"Look at the disk, then restart the node's daemon."+d.whenLed(" If the disk has failed, replace the node: `hive node remove`, then a new one that joins."))
	case admin.TroubleRaft:
		d.add(fmt.Sprintf("%s cannot lead %s: %s.", node, t.Group, t.Cause), "One voter less can be lost.", "Look at its disk. It takes part again by itself once that answers.")
	case admin.TroubleRepair:
		d.add(fmt.Sprintf("%s makes its shards again%s, for %s: %d of %s were looked at.", node, d.since(t), t.Cause, t.Count, words.Plural(int(t.Total), "blob")),
			"Until that is done, another node away can make objects unreadable.", "Take no other node away before. It ends by itself.")
	case admin.TroubleLost:
		if d.unfilled() {
			return // restored reports it
		}
		d.add(fmt.Sprintf("%s cannot mend %s: too few of their shards are left.", node, words.Plural(int(t.Count), "blob")), "Their objects cannot be read.",
			lostRemedy)
	case admin.TroubleQuarantine:
		d.quarantine(node, t)
	case admin.TroublePanic:
		d.workerPanic(node, t)
	case admin.TroubleAddressGone:
		d.add(fmt.Sprintf("The address of %s has changed: its host does not have %s.", node, t.Cause),
			"Other nodes and clients cannot reach it.",
			"Give the host its address back, or run `hive config advertise=NEW-IP` there (`bind=NEW-IP` if it has a bind "+
				"address) and restart the daemon.")
	case admin.TroubleAddressChanged:
		d.add(fmt.Sprintf("The address of %s has changed from %s.", node, t.Cause),
			"The cluster uses the new address. Clients and DNS records may still have the old one.",
			"Give the host a fixed address, run `hive config advertise=NEW-IP` there and restart the daemon.")
	case admin.TroubleLease:
		d.unleased(node, t)
	case admin.TroubleBGP:
		d.add(fmt.Sprintf("%s has no BGP session with %s.", node, t.Cause), "The router may not lead to the public addresses of instances there.",
			"Look whether the router has the node as a neighbour with the same ASNs and password, and lets it reach TCP port 179.")
	case admin.TroubleReplica:
		d.add(fmt.Sprintf("The replication from %s is held up%s.", t.Cause, d.since(t)), "The other bucket does not get new objects. None is lost: they are copied later.",
			"Look whether the destination runs and admits the keys: `hive replication-target test`. `hive replication status` counts what is due.")
	case admin.TroubleSwitch:
		d.add(fmt.Sprintf("Open vSwitch does not run on %s, and the setting network.driver has it connect instances.", node), "No instance can start there. Those that the kernel connects go on.",
			"Install the package openvswitch-switch there and start its service, or give the kernel that task: `hive cluster settings network.driver=`.")
	case admin.TroubleWritesWait:
		d.add(fmt.Sprintf("Writes of %s on %s wait for room%s.", volumes, node, d.since(t)), "Their guests stand still; nothing is lost.", moreRoom+" They go on by themselves.")
	case admin.TroubleFlushesWait:
		d.add(fmt.Sprintf("Writes of %s on %s wait for the nodes that keep copies%s.", volumes, node, d.since(t)), "Their guests stand still; nothing is lost.",
			"Bring these nodes back: they are dead, full or hang, as told here. The writes go on by themselves.")
	case admin.TroubleCopyAway:
		d.add(fmt.Sprintf("%s does not keep up its copies of %s that %s serves%s.", t.Copy, volumes, node, d.since(t)), "Their latest writes may not survive another loss.",
			fmt.Sprintf("Bring %s back, or look at its disk. It catches up by itself.", t.Copy))
	case admin.TroubleCopyLost:
		d.add(fmt.Sprintf("%s had copies of the log of %s and was removed.", t.Copy, volumes), "Their latest writes may not survive another loss.",
			d.orLed("Other nodes get new copies by themselves."))
	default: // reported by a newer version
		d.add(fmt.Sprintf("%s tells of %s: %s", node, t.Kind, t.Cause), "", "The log of its daemon tells more.")
	}
}

// since returns the duration of a trouble, such as " for 3m0s".
func (d *diagnosis) since(t admin.Trouble) string {
	if t.Since.IsZero() {
		return ""
	}
	return " for " + max(0, d.now.Sub(t.Since)).Round(time.Second).String()
}
