package admin

import (
	"time"

	"hive/fsm"
)

// NodeHealth is the answer of GET /health on a node's cluster port. GET /v1/status?nodes=all collects it from every
// member that is alive.
type NodeHealth struct {
	Node     fsm.NodeID   `json:"node_id"`
	Disk     *Disk        `json:"disk,omitempty"`
	Troubles []Trouble    `json:"troubles,omitempty"`
	BGP      []BGPSession `json:"bgp,omitempty"`
	Switch   bool         `json:"openvswitch,omitempty"` // Open vSwitch runs on the host
	Error    string       `json:"error,omitempty"`       // why the node could not be asked
	// HoldsAddress is true on the node that has the floating address.
	HoldsAddress bool `json:"holds_floating_address,omitempty"`
	// Stays says why instances cannot leave the node while they run, if they are to.
	Stays map[fsm.InstanceID]string `json:"stays,omitempty"`
	Disks []NodeDisk                `json:"disks,omitempty"`
}

// Disk is the file system of a node's directory, in bytes.
type Disk struct {
	Total   int64 `json:"total"`
	Free    int64 `json:"free"`
	Reserve int64 `json:"reserve"`          // part of Free that neither objects nor volumes may use
	Shards  int64 `json:"shards,omitempty"` // bytes of live shards
}

// Kinds of Trouble.
const (
	TroubleDiskHangs = "disk-hangs"  // the disk has not responded since Since
	TroubleDiskFull  = "disk-full"   // the node accepts no objects
	TroubleDisk      = "disk-fails"  // the node accepts no objects until the daemon is restarted
	TroubleDiskLost  = "disk-lost"   // Disk is out of service, and the node has others; Cause says why
	TroubleRaft      = "raft"        // Group's log or state on this node is damaged, so the node cannot lead the group
	TroubleRepair    = "repair"      // the node rebuilds its shards: Count of Total blobs are checked
	TroubleLost      = "lost"        // Count blobs cannot be repaired: too few of their shards are left
	TroubleBGP       = "bgp"         // a router does not know the public addresses of the node's instances; Cause has its address and the reason
	TroubleSwitch    = "switch"      // instances cannot start, because Open vSwitch is to connect them and does not run
	TroubleReplica   = "replication" // no copy of an object gets from a bucket to another; Cause has both and the reason

	TroubleClockSkew = "clock-skew" // the node's system clock differs from the cluster time by Cause
	TroubleClockJump = "clock-jump" // the cluster time jumped forward by Cause, and expiry waits for Count more seconds
	TroubleCADates   = "ca-dates"   // the CA certificate has expired or is not valid yet

	TroubleAddressGone    = "address-gone"    // the host lacks the node's advertised address, which Cause names
	TroubleAddressChanged = "address-changed" // the node has followed its host to a new address; Cause has both

	TroubleWritesWait  = "writes-wait"  // Volume's writes wait for free space on this node's disk
	TroubleFlushesWait = "flushes-wait" // Volume's writes wait for a majority of its log replicas
	TroubleCopyAway    = "copy-away"    // the replica of Volume's log on Copy does not keep up
	TroubleCopyLost    = "copy-lost"    // Copy had a replica of Volume's log and was removed

	TroubleQuarantine = "quarantine"   // a worker panicked on Resource and skips it; the node has Total of these
	TroublePanic      = "worker-panic" // Worker has panicked Count times, last at Since

	// TroubleUnsplit says that Group has Count keys, and that too few nodes have room for another group.
	TroubleUnsplit = "index-unsplit"
	// TroubleLowSpace says that the file system with the node's metadata, at Disk, has only Count bytes free, so that
	// accounts' growth is limited. TroubleDirFull says the same of another of its directories, which is in its reserve.
	TroubleLowSpace = "low-space"
	TroubleDirFull  = "directory-full"
	// TroubleOverdue says that the periodic work in Worker has not completed since Since.
	TroubleOverdue = "overdue"

	// TroubleKVM says that the node has had KVM, and starts no instances until it works again.
	TroubleKVM = "kvm"

	TroubleMail   = "mail"
	TroubleAlerts = "alert-delivery" // Worker is the destination

	// TroubleBridge says that the bridged subnet in Resource is not connected to its LAN.
	TroubleBridge = "bridge"

	// TroubleLease says that the node cannot renew its lease. Instances are fenced, of Total on the node.
	TroubleLease = "lease"

	// TroubleBare says that Peer does not encrypt the traffic of instances, or this node itself if there is no Peer.
	TroubleBare = "not-encrypted"
)

// Trouble is one problem on a node.
type Trouble struct {
	Kind   string       `json:"kind"`
	Group  fsm.GroupID  `json:"group,omitempty"`
	Volume fsm.VolumeID `json:"volume_id,omitempty"`
	Copy   fsm.NodeID   `json:"copy,omitempty"` // the node with the replica of a volume's log that the trouble is about
	Disk   string       `json:"disk,omitempty"` // the disk that the trouble is about, if the node has several
	Peer   fsm.NodeID   `json:"peer,omitempty"` // the other node that a trouble of the network is about
	Since  time.Time    `json:"since,omitzero"`
	Count  int64        `json:"count,omitempty"`
	Total  int64        `json:"total,omitempty"`
	Cause  string       `json:"cause,omitempty"` // for people

	Resource string `json:"resource,omitempty"` // kind and id of a quarantined resource
	Worker   string `json:"worker,omitempty"`

	Instances []fsm.InstanceID `json:"instance_ids,omitempty"`
}

// AbsentGuests are the instances that are still on an absent node.
type AbsentGuests struct {
	Node     fsm.NodeID       `json:"node_id"`
	Fenced   []fsm.InstanceID `json:"fenced,omitempty"`   // or down with their host
	Waiting  []fsm.InstanceID `json:"waiting,omitempty"`  // within instances.restart-after
	Unfenced []fsm.InstanceID `json:"unfenced,omitempty"` // no other node may start them
}

// VolumeLogs counts the volumes whose logs get copies on other nodes.
type VolumeLogs struct {
	Lacking  int `json:"lacking"`  // a copy is missing, or on a node that is lost
	Leaving  int `json:"leaving"`  // a copy is on a node that is being drained
	Moving   int `json:"moving"`   // of both: the next copy is being made
	Waiting  int `json:"waiting"`  // of both: too many copies are away, or the volume's instance is on a lost node
	Homeless int `json:"homeless"` // of both: no node can take the copy
}

// Places counts the places for objects' shards in the partition table.
type Places struct {
	All     int `json:"all"`
	Vacant  int `json:"vacant"`  // their nodes were removed, and no other node has them yet
	Filling int `json:"filling"` // their new nodes are rebuilding the shards
	Each    int `json:"each"`    // number of nodes that the widest partition needs

	// Lost is the number of partitions whose remaining nodes have too few shards.
	Lost int `json:"lost_partitions,omitempty"`

	// Growth is the profile for which the cluster has enough nodes by now, such as RS(2,1); "" if that is the present one.
	Growth string `json:"growth,omitempty"`

	// The failure of any one of these nodes stops reads or writes of some blobs.
	NeededForReads  []fsm.NodeID `json:"needed_for_reads,omitempty"`
	NeededForWrites []fsm.NodeID `json:"needed_for_writes,omitempty"`
	// The erasure coding profile of new objects.
	DataShards   int `json:"data_shards,omitempty"`
	ParityShards int `json:"parity_shards,omitempty"`
}
