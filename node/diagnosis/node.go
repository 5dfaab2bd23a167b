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
const moreRoom = "Delete objects or volumes, add a data disk (`hive disk add`), " +
	"or stop the node and move its data directory to a larger disk."

// nodes reports the problems that each node has reported.
func (d *diagnosis) nodes() {
	d.clocks()
	d.bare()
	for _, n := range d.Nodes {
		if n.Error != "" {
			d.add(id("no-health-report", n.Node),
				fmt.Sprintf("%s is alive but did not report its health: %s.", n.Node, n.Error), "",
				fmt.Sprintf("Run `hive status` on that node. Older versions do not report health (%s runs %s).", d.Node, d.Version))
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
	for _, node := range slices.Sorted(maps.Keys(causes)) {
		what, do := fmt.Sprintf("%s does not encrypt instance traffic yet", node), fmt.Sprintf(
			"Encryption should start within seconds. If it does not, check the node's log and that it also runs version %s.",
			d.Version)
		if cause := causes[node]; cause != "" {
			what += ": " + cause
			do = fmt.Sprintf("Fix the cause on %s: WireGuard needs exclusive use of UDP port 5789. "+
				"The node retries automatically.", node)
		}
		d.add(id(admin.TroubleBare, node),
			what+".", "Its instances cannot reach instances on nodes that encrypt traffic.", do)
	}
}

// whenFull is the effect of a full disk.
const whenFull = "A full node pauses its volume writes. New objects go to other nodes while enough of them have space."

// disk warns when shards use three quarters of the node's capacity, or less than a tenth of the disk is left.
func (d *diagnosis) disk(n admin.NodeHealth) {
	told := slices.ContainsFunc(n.Troubles, func(t admin.Trouble) bool { return t.Kind == admin.TroubleDiskFull })
	if n.Disk == nil || told {
		return
	}
	free := Room(*n.Disk)
	left := fmt.Sprintf("%s of %s are left for objects and volumes.", words.Size(free), words.Size(n.Disk.Total))
	switch {
	case free < n.Disk.Total/10:
		d.add(id("disk-nearly-full", n.Node),
			fmt.Sprintf("The disk of %s is nearly full: %s", n.Node, left), whenFull, moreRoom)
	case n.Disk.Shards > 3*free:
		d.add(id("disk-filling", n.Node), fmt.Sprintf("The disk of %s is filling up: %s", n.Node, left), whenFull,
			"Add a data disk (`hive disk add`) or a node, or rebalance if `hive placement plan` shows moves.")
	}
}

// trouble describes a reported trouble. count is the number of volumes or groups that have it.
func (d *diagnosis) trouble(node fsm.NodeID, t admin.Trouble, count int) {
	key, volumes := troubleID(node, t), words.Plural(count, "volume")
	if count == 1 && t.Volume != "" {
		volumes = string(t.Volume)
	}
	switch t.Kind {
	case admin.TroubleDiskLost:
		d.add(key, fmt.Sprintf("%s has taken disk %s out of service: %s.", node, t.Disk, t.Cause),
			"Its shards are rebuilt on the node's other disks as free space allows.",
			fmt.Sprintf("Remount or replace the disk, then run `hive disk add %s` on the node. To remove it instead, "+
				"run `hive disk remove %s`.", t.Disk, t.Disk))
	case admin.TroubleDiskHangs:
		if t.Disk != "" {
			d.add(key, fmt.Sprintf("Disk %s of %s has not responded%s.", t.Disk, node, d.since(t)),
				"New shards go to the node's other disks. After five minutes, this disk's shards are rebuilt on them.",
				"Check the disk and the kernel log (`dmesg`).")
			return
		}
		d.add(key, fmt.Sprintf("The disk of %s has not responded%s.", node, d.since(t)),
			"The cluster continues without this node; its instances are blocked.",
			"Check the disk and the kernel log (`dmesg`). If the disk does not recover, shut down the host.")
	case admin.TroubleDiskFull:
		d.add(key, fmt.Sprintf("The disk of %s is full.", node), whenFull+" Reads and deletes still work.", moreRoom)
	case admin.TroubleDisk:
		d.add(key, fmt.Sprintf("%s is rejecting writes: %s.", node, t.Cause), "Other nodes store the writes that it misses.",
			"Check the disk, then restart the node's daemon."+d.whenLed(" If the disk has failed, replace the node: "+
				"run `hive node remove`, then join a new one."))
	case admin.TroubleRaft:
		d.add(key,
			fmt.Sprintf("%s cannot lead %s: %s.", node, t.Group, t.Cause), "The group tolerates one less voter failure.",
			"Check its disk. The node recovers automatically when the disk responds.")
	case admin.TroubleRepair:
		what := fmt.Sprintf("%s is rebuilding shards (%s)", node, t.Cause)
		if !t.Since.IsZero() {
			what += fmt.Sprintf(": %d of %s checked, running%s", t.Count, words.Plural(int(t.Total), "blob"), d.since(t))
		}
		d.add(key, what+".",
			"Until the rebuild completes, another node failure can make objects unreadable.",
			"Wait for it to complete before you stop or remove another node.")
	case admin.TroubleLost:
		if d.unfilled() {
			return // restored reports it
		}
		d.add(key, fmt.Sprintf("%s cannot repair %s: too few shards are left.", node, words.Plural(int(t.Count), "blob")),
			"The affected objects cannot be read.",
			lostRemedy)
	case admin.TroubleLowSpace, admin.TroubleDirFull, admin.TroubleUnsplit:
		d.shortage(node, t)
	case admin.TroubleOverdue:
		d.add(key, fmt.Sprintf("The %s of %s is overdue: none has completed%s.", t.Worker, node, d.since(t)),
			"Corrupt shards may stay unnoticed, and unused ones keep their space.",
			"Run `hive scrub` on that node, and check its log for the cause.")
	case admin.TroubleQuarantine:
		d.quarantine(node, t)
	case admin.TroublePanic:
		d.workerPanic(node, t)
	case admin.TroubleAddressGone:
		d.add(key, fmt.Sprintf("The address of %s has changed: its host does not have %s.", node, t.Cause),
			"Other nodes and clients cannot reach it.",
			"Restore the host's address, "+
				"or run `hive config advertise=NEW-IP` there (`bind=NEW-IP` if it has a bind address) and restart the daemon.")
	case admin.TroubleAddressChanged:
		d.add(key, fmt.Sprintf("The address of %s has changed from %s.", node, t.Cause),
			"The cluster uses the new address. Clients and DNS records may still have the old one.",
			"Assign the host a static address, run `hive config advertise=NEW-IP` there and restart the daemon.")
	case admin.TroubleLease:
		d.unleased(node, t)
	case admin.TroubleFloating:
		d.add(key, fmt.Sprintf("%s cannot hold the floating address: %s.", node, t.Cause),
			"The endpoint cannot fail over to this node.",
			"Connect the node to the address's network and run its daemon as root, or change endpoint.address.")
	case admin.TroubleNameServer:
		d.add(key, fmt.Sprintf("%s cannot answer DNS queries: %s.", node, t.Cause),
			"Names that are delegated to the cluster may not resolve.",
			"Run the daemon as root, and bind other DNS servers on the host to specific addresses (dnsmasq: bind-interfaces).")
	case admin.TroubleBGP:
		d.add(key, fmt.Sprintf("%s has no BGP session with %s.", node, t.Cause),
			"The router may have no route to the public IP addresses of the node's instances.",
			"Check that the router has the node as a neighbor with matching ASNs and password, and allows TCP port 179.")
	case admin.TroubleBridge:
		d.add(key, fmt.Sprintf("%s cannot connect %s to its LAN: %s.", node, t.Resource, t.Cause),
			"The subnet's instances on this node are cut off from the LAN. Traffic within the VPC is not affected.",
			"Fix the interface on that host, or select another one with `hive network bridge add`.")
	case admin.TroubleReplica:
		d.add(key, fmt.Sprintf("Replication from %s has been stalled%s.", t.Cause, d.since(t)),
			"The destination is not receiving new objects. They remain queued and will be replicated later.",
			"Check the destination and credentials with `hive replication-target test`. "+
				"`hive replication status` shows the backlog.")
	case admin.TroubleMail:
		d.add(key, fmt.Sprintf("%s cannot send e-mail: %s.", node, t.Cause), "Alerts and SNS messages are retried.",
			"Check the settings smtp.url and smtp.from, then run `hive alert test` on that node.")
	case admin.TroubleAlerts:
		d.add(key, fmt.Sprintf("%s cannot reach the alert destination %s: %s.", node, t.Worker, t.Cause),
			"Delivery is retried automatically.", "Check `hive alert show`, then run `hive alert test` on that node.")
	case admin.TroubleKVM:
		d.add(key, fmt.Sprintf("%s is waiting for KVM, which it has had before: %s.", node, t.Cause),
			"It takes no new instances, and its own stay pending instead of starting under slow emulation.",
			"Enable virtualization in the host's firmware and load the KVM module. To accept emulation, run "+
				"`hive config accelerator=tcg` on the node and restart its daemon.")
	case admin.TroubleSwitch:
		d.add(key, fmt.Sprintf("Open vSwitch is not running on %s, but the network.driver setting requires it.", node),
			"Instances cannot start on this node. Instances that use the kernel driver are not affected.",
			"Install and start openvswitch-switch on the node, or switch to the kernel driver: "+
				"`hive cluster settings network.driver=`.")
	case admin.TroubleWritesWait:
		d.add(key, fmt.Sprintf("Writes to %s on %s have been waiting for free space%s.", volumes, node, d.since(t)),
			"The affected instances are blocked; no data is lost.", moreRoom+" Writes resume automatically.")
	case admin.TroubleFlushesWait:
		d.add(key,
			fmt.Sprintf("Writes to %s on %s have been waiting for a quorum of log replicas%s.", volumes, node, d.since(t)),
			"The affected instances are blocked; no data is lost.",
			"Restore the nodes reported here as dead, full or unresponsive. Writes resume automatically.")
	case admin.TroubleCopyAway:
		d.add(key, fmt.Sprintf("The log replicas on %s of %s served by %s have been lagging%s.",
			t.Copy, volumes, node, d.since(t)), "Recent writes may not survive another failure.",
			fmt.Sprintf("Bring %s back, or check its disk. It catches up automatically.", t.Copy))
	case admin.TroubleCopyLost:
		d.add(key, fmt.Sprintf("%s had log replicas of %s and was removed.", t.Copy, volumes),
			"Recent writes may not survive another failure.",
			d.orLed("The replicas are rebuilt on other nodes automatically."))
	default: // reported by a newer version
		d.add(key, fmt.Sprintf("%s reports %s: %s", node, t.Kind, t.Cause), "", "See the node's log for details.")
	}
}

// shortage describes a lack of room for anything but shards.
func (d *diagnosis) shortage(node fsm.NodeID, t admin.Trouble) {
	key := troubleID(node, t)
	left := fmt.Sprintf("%s of %s are free in %s.", words.Size(t.Count), words.Size(t.Total), t.Disk)
	switch t.Kind {
	case admin.TroubleLowSpace:
		d.add(key, fmt.Sprintf("The metadata disk of %s is nearly full: %s", node, left),
			"Queues and other records may be refused when they grow. Reads and deletes still work.",
			"Purge queues or delete other data (`hive account quota` shows usage), or enlarge that file system.")
	case admin.TroubleDirFull:
		d.add(key, fmt.Sprintf("A file system of %s is nearly full: %s", node, left),
			"Writes to that directory may fail.", "Free space there, or enlarge that file system.")
	case admin.TroubleUnsplit:
		d.add(key,
			fmt.Sprintf("%s has %d keys but cannot split: too few nodes have room for another index group.", t.Group, t.Count),
			"The group keeps growing, so its snapshots and restarts take longer.",
			"Add nodes. Empty groups are merged automatically; see `hive index list`.")
	}
}

// since returns the duration of a trouble, such as " for 3m0s".
func (d *diagnosis) since(t admin.Trouble) string {
	if t.Since.IsZero() {
		return ""
	}
	return " for " + max(0, d.now.Sub(t.Since)).Round(time.Second).String()
}
