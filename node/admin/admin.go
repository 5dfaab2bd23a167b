// Package admin defines the requests and answers on a node's unix socket, and the client. The client never connects
// to another host: the node asks its peers.
package admin

import (
	"cmp"
	"slices"
	"time"

	"hive/fsm"
)

// Socket is the name of the admin socket in the node's directory.
const Socket = "admin.sock"

// Status is the answer of GET /v1/status. It needs no leader and describes the cluster as this node knows it. With
// ?nodes=all it includes the other nodes' health, which may take two seconds.
type Status struct {
	ClusterID  fsm.ClusterID `json:"cluster_id"`
	Region     string        `json:"region"`
	Node       fsm.NodeID    `json:"node_id"`
	Version    string        `json:"version"`
	Level      int           `json:"level,omitempty"`         // fsm.Level of this version
	InUse      int           `json:"cluster_level,omitempty"` // lower than Level until all nodes are upgraded
	Formed     bool          `json:"formed"`
	TargetSize int           `json:"target_size"`
	Epoch      uint64        `json:"epoch"` // of the settings bundle that this node has written
	Serving    []string      `json:"serving"`
	AlsoAt     string        `json:"also_at,omitempty"` // another host:port on which the AWS API answers
	Endpoint   Endpoint      `json:"endpoint,omitzero"`
	Groups     []Group       `json:"groups"`
	Members    []Member      `json:"members"`
	Repair     Repair        `json:"repair"`
	Places     *Places       `json:"places,omitempty"` // nil until the node's services run
	Nodes      []NodeHealth  `json:"nodes,omitempty"`  // with ?nodes=all: this node first, then the others that are alive
	Guests     *Guests       `json:"guests,omitempty"` // of this node; nil if it runs no instances
	Warnings   []string      `json:"warnings,omitempty"`
	Backup     *BackupPlan   `json:"backup,omitempty"` // nil while no backups are scheduled
	// UntestedKey is BackupPlan.Untested, also without a schedule.
	UntestedKey bool      `json:"backup_key_untested,omitempty"`
	Restored    *Restored `json:"restored,omitempty"`

	Alerts Alerts `json:"alerts,omitzero"`
	// NoBackup is set if the cluster has data, but its schedule has no backup yet, or saves only metadata.
	NoBackup bool `json:"no_backup,omitempty"`

	// Certificates is empty while the state is unavailable.
	Certificates Certificates `json:"certificates,omitzero"`
	// Backlogs has the notification targets that do not take their messages, or have not taken some, by name.
	Backlogs map[string]Backlog `json:"notification_backlogs,omitempty"`
	// Untold is how many changes were never compared with the notifications that buckets ask for.
	Untold uint64 `json:"untold_changes,omitempty"`
	// Absent has the instances that are still on absent nodes.
	Absent []AbsentGuests `json:"absent_guests,omitempty"`
	// VolumeLogs is nil if every volume's log is where it should be.
	VolumeLogs *VolumeLogs `json:"volume_logs,omitempty"`
	// Rotating are the kinds of keys that nodes are replacing.
	Rotating []fsm.KeyKind `json:"rotating_keys,omitempty"`
	// Capacity is that of the nodes in Nodes.
	Capacity *Capacity `json:"capacity,omitempty"`
}

// StateSilent is the state of a Raft group whose log does not respond on this node.
const StateSilent = "Silent"

// Group describes this node's part in one Raft group.
type Group struct {
	Group   fsm.GroupID `json:"group"`
	State   string      `json:"state"` // Leader, Follower, Candidate, Shutdown, StateSilent or StateRemote
	Leader  fsm.NodeID  `json:"leader,omitempty"`
	Term    uint64      `json:"term"`
	Commit  uint64      `json:"commit_index"`
	Applied uint64      `json:"applied_index"`
	// Voters is set for an index group that is placed on some of the nodes.
	Voters []fsm.NodeID `json:"voters,omitempty"`
}

// Member describes one node of the cluster as this node knows it.
type Member struct {
	Node     fsm.NodeID `json:"node_id"`
	Addr     string     `json:"addr"`
	Zone     string     `json:"zone"`
	Caps     []string   `json:"caps"`
	Version  string     `json:"version"`
	Suffrage string     `json:"suffrage"`      // Voter, Nonvoter, or "" while it is not in the control group
	Leader   bool       `json:"leader"`        // of the control group
	Epoch    uint64     `json:"epoch"`         // of the settings that it has acknowledged
	Health   string     `json:"health"`        // alive, suspect, dead, unknown
	Use      string     `json:"use,omitempty"` // UseCordoned or UseDraining; "" for a node that gets new instances
}

// Values of Member.Use.
const (
	UseCordoned = "cordoned" // it keeps its instances and gets no new ones
	UseDraining = "draining" // it gives them away
)

// Repair describes the pending repairs of the cluster's blob layer, as this node knows them.
type Repair struct {
	Owed    int                `json:"owed_shards"`         // shards that other nodes keep for a node that missed them
	Since   time.Time          `json:"owed_since,omitzero"` // when the number last fell, or rose from zero
	OwedTo  map[fsm.NodeID]int `json:"owed_to,omitempty"`   // Owed by the nodes that lack them
	Garbage int                `json:"garbage_blobs"`       // blobs to be deleted on all nodes
	Rotten  int                `json:"rotten_shards"`       // damaged shards of this node that are not repaired yet
	Unsafe  int                `json:"rewrite_blobs"`       // blobs with fewer shards than their profile requires
	// Uncounted are the index groups that have not answered. Their part of Owed and Garbage is missing or outdated.
	Uncounted []fsm.GroupID `json:"uncounted_groups,omitempty"`
}

// Guests describes a node's capacity for instances.
type Guests struct {
	Accel     string   `json:"accel"` // the accelerator and the reason: "tcg: …"
	VCPUs     int      `json:"vcpus"` // total for instances
	MemoryMiB int64    `json:"memory_mib"`
	UsedVCPUs int      `json:"used_vcpus"` // allocated to instances
	UsedMiB   int64    `json:"used_memory_mib"`
	Archs     []string `json:"architectures,omitempty"` // that instances can have; none means x86_64 alone
	Network   string   `json:"network,omitempty"`       // why instances cannot have a network on this node
}

// Instance is an element of the answer of GET /v1/instances, which lists the instances of all accounts.
type Instance struct {
	ID      fsm.InstanceID `json:"instance_id"`
	Account fsm.AccountID  `json:"account"`
	Name    string         `json:"name,omitempty"` // the tag Name
	Type    string         `json:"type"`
	State   string         `json:"state"`
	Node    fsm.NodeID     `json:"node_id"`
	Zone    string         `json:"zone"`
	Address string         `json:"address,omitempty"`
	Public  string         `json:"public_address,omitempty"`
	Accel   string         `json:"accel,omitempty"`
}

// TokenRequest is the body of POST /v1/tokens.
type TokenRequest struct {
	Expiry time.Duration `json:"expiry"`         // from now; 0 means 24 hours
	Uses   int           `json:"uses"`           // 0 means 1
	Caps   []string      `json:"caps,omitempty"` // capabilities that a joiner may have; none means all
}

// NewToken is the answer of POST /v1/tokens. The token is never shown again.
type NewToken struct {
	Token       string `json:"token"`
	JoinCommand string `json:"join_command"`
	Info        Token  `json:"info"`
}

// Token is an element of the answer of GET /v1/tokens. DELETE /v1/tokens/{id} revokes it.
type Token struct {
	ID       string    `json:"id"`
	Created  time.Time `json:"created"`
	Expires  time.Time `json:"expires"`
	UsesLeft int       `json:"uses_left"`
	Caps     []string  `json:"caps,omitempty"`
	State    string    `json:"state"` // valid, expired, used up, revoked
}

// AddressPool is a range of public addresses for accounts and their instances. GET /v1/network/pools lists them. POST adds one, with Range,
// Zone and Elastic. DELETE removes the one in the query's "range".
type AddressPool struct {
	Range string `json:"range"`
	Zone  string `json:"zone,omitempty"` // whose instances alone can have the addresses; "": all
	Size  int    `json:"size,omitempty"`
	Used  int    `json:"used,omitempty"` // addresses that accounts or instances have
	// VPCBits is the length of the range that each VPC gets of an IPv6 prefix. Size and Used then count such ranges. It is 0 for IPv4.
	VPCBits int `json:"vpc_bits,omitempty"`
	// Elastic says that accounts allocate the addresses themselves: no instance gets one when it starts.
	Elastic bool `json:"elastic,omitempty"`
	// Node is the node whose instances alone can have the addresses, by id or name. "": all.
	Node fsm.NodeID `json:"node,omitempty"`
	// Interface is that of the nodes on which they answer for the addresses. "": each on which neighbours can ask.
	Interface string `json:"interface,omitempty"`
}

// ImageAlias is a public parameter that leads to an image of the cluster. GET /v1/images/aliases lists them. PUT sets one, with Name and
// Image. DELETE removes the one in the query's "name".
type ImageAlias struct {
	Name   string `json:"name"` // "/aws/service/…"
	Image  string `json:"image_id"`
	Public bool   `json:"public"` // every account may launch the image
}

// PeerGroup is an element of the answer of GET /v1/raft/peers. It describes a Raft group as all its servers report
// it.
type PeerGroup struct {
	Group fsm.GroupID `json:"group"`
	Peers []Peer      `json:"peers"`
	// Nodes are those on which an index group is placed. Other groups are on every member.
	Nodes []fsm.NodeID `json:"nodes,omitempty"`
}

// Settled reports whether the group has all its voters and they answer, given how many an unplaced group should have. A
// placed group must have no other peers.
func (g PeerGroup) Settled(unplacedVoters int) bool {
	voters := 0
	for _, p := range g.Peers {
		if len(g.Nodes) > 0 && !slices.Contains(g.Nodes, p.Node) {
			return false
		}
		if p.Suffrage == "Voter" && p.Error == "" {
			voters++
		}
	}
	return voters >= cmp.Or(len(g.Nodes), unplacedVoters)
}

// Peer is one server of a Raft group.
type Peer struct {
	Node     fsm.NodeID `json:"node_id"`
	Suffrage string     `json:"suffrage"`
	State    string     `json:"state"` // or "unreachable"
	Term     uint64     `json:"term"`
	Commit   uint64     `json:"commit_index"`
	Applied  uint64     `json:"applied_index"`
	Lag      uint64     `json:"lag"` // entries behind the leader's commit index
	Error    string     `json:"error,omitempty"`
}

// Actions of a Change.
const (
	Promote            = "promote"             // non-voter to voter
	Demote             = "demote"              // voter to non-voter
	RemovePeer         = "remove-peer"         // out of the Raft groups; the node stays a member of the cluster
	TransferLeadership = "transfer-leadership" // of one or all groups, to Node if it is set
	RemoveNode         = "remove-node"         // out of the cluster: groups, members and settings
)

// Change is the body of POST /v1/change. With DryRun the answer is an Effect. Otherwise it is a stream of Progress,
// one JSON object a line, and the last one has Done set.
type Change struct {
	Action string      `json:"action"`
	Node   fsm.NodeID  `json:"node_id"`
	Group  fsm.GroupID `json:"group,omitempty"` // transfer-leadership: this group only; empty: all
	Force  bool        `json:"force,omitempty"` // remove-node: even if the node holds shards that others lack
	DryRun bool        `json:"dry_run,omitempty"`
}

// Effect is the effect of a change on each group's quorum.
type Effect struct {
	Lines   []string `json:"lines"`             // descriptions for people
	Refused string   `json:"refused,omitempty"` // why the change would be refused
}

// Progress is one step of a long operation.
type Progress struct {
	Step    string `json:"step"`
	Percent int    `json:"percent,omitempty"`
	Done    bool   `json:"done,omitempty"`
	Error   string `json:"error,omitempty"`

	Backup *Backup        `json:"backup,omitempty"` // that was written
	Moved  *MovedInstance `json:"moved,omitempty"`
}

// MovedInstance tells how an instance has moved while it ran.
type MovedInstance struct {
	ID    fsm.InstanceID `json:"instance_id"`
	From  fsm.NodeID     `json:"from"`
	To    fsm.NodeID     `json:"to"`
	Took  int64          `json:"took_ms"`
	Pause int64          `json:"pause_ms"` // how long the guest stood still
}

// Clock is the answer of GET /v1/clock.
type Clock struct {
	Ahead int64 `json:"ahead_ms"` // of the time on which most nodes agree
}

// Digest is an element of the answer of GET /v1/digests: the digest of a Raft group's state on one node.
type Digest struct {
	Group fsm.GroupID `json:"group"`
	Node  fsm.NodeID  `json:"node_id"`
	Index uint64      `json:"index"`
	Sum   string      `json:"sha256"`
	Error string      `json:"error,omitempty"`
}

// Scrub is the answer of POST /v1/scrub, which verifies every shard of this node.
type Scrub struct {
	Records int64 `json:"records"` // read and verified
	Bytes   int64 `json:"bytes"`
	Rotten  int64 `json:"rotten"`  // records with a wrong checksum
	Missing int64 `json:"missing"` // shards that should be on this node and were not
	Mended  int64 `json:"mended"`  // shards that were rebuilt from other nodes
	Failed  int64 `json:"failed"`  // shards that could not be rebuilt now
	Orphans int64 `json:"orphans"` // records of writes that still run or have failed; the latter are deleted after a day
}

// Error is the body of every answer whose status is not 2xx.
type Error struct {
	Message string `json:"error"`
}

// FillLag computes each peer's lag behind the highest commit index among the group's peers.
func (g *PeerGroup) FillLag() {
	var commit uint64
	for _, p := range g.Peers {
		commit = max(commit, p.Commit)
	}
	for i := range g.Peers {
		if p := &g.Peers[i]; p.Error == "" && commit > p.Applied {
			p.Lag = commit - p.Applied
		}
	}
}

// Account is the answer of GET /v1/accounts/{id or name} and an element of the answer of GET /v1/accounts.
type Account struct {
	ID        fsm.AccountID `json:"account_id"`
	Name      string        `json:"name,omitempty"`
	Created   time.Time     `json:"created"`
	State     string        `json:"state"` // active, suspended
	RootKeys  []string      `json:"root_access_keys,omitempty"`
	Resources []string      `json:"resources,omitempty"` // counts such as "3 instances"
	Quotas    []Quota       `json:"quotas,omitempty"`
}

// Quota is one limit of an account.
type Quota struct {
	Name    string `json:"name"`
	Used    int64  `json:"used"`  // -1 if it is not measured
	Limit   int64  `json:"limit"` // -1 for none
	Default bool   `json:"default"`
}

// NewAccount is the body of POST /v1/accounts. The server generates empty fields.
type NewAccount struct {
	Name string        `json:"name"`
	ID   fsm.AccountID `json:"account_id,omitempty"`
}

// RootKey is an access key of an account's root user. Its secret is never shown again.
type RootKey struct {
	AccountID fsm.AccountID `json:"account_id"`
	Name      string        `json:"name,omitempty"`
	AccessKey string        `json:"access_key_id"`
	Secret    string        `json:"secret_access_key"`
	Region    string        `json:"region,omitempty"`
}

// AccountChange is the body of PATCH /v1/accounts/{id or name}. A nil field stays unchanged.
type AccountChange struct {
	Suspended *bool            `json:"suspended,omitempty"`
	Quotas    map[string]int64 `json:"quotas,omitempty"` // -1 restores the default
}

// ProviderKeys is the body of PUT /v1/accounts/{id or name}/oidc-keys. It has the keys of an OpenID Connect provider,
// because Hive never fetches them.
type ProviderKeys struct {
	Provider string `json:"provider"` // its ARN or URL
	JWKS     string `json:"jwks"`     // RFC 7517, section 5
}

// ProviderKeysTaken is the answer to ProviderKeys.
type ProviderKeysTaken struct {
	Provider string `json:"provider"`
	Keys     int    `json:"keys"`
}

// Settings is the answer of GET /v1/settings. As the body of PATCH /v1/settings it has only the settings to change.
type Settings struct {
	Epoch  uint64    `json:"epoch"`
	Values []Setting `json:"values"`
}

// Setting is one setting. An empty value means the default.
type Setting struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// EventCredentialsRequest is the body of POST /v1/events/credentials.
type EventCredentialsRequest struct {
	Account string `json:"account"` // 12 digits, or "cluster" for the events of the cluster itself
	Rotate  bool   `json:"rotate"`
}

// EventCredentials allow a NATS client to subscribe to an account's events, and nothing else.
type EventCredentials struct {
	Account  string   `json:"account"`
	URLs     []string `json:"urls"` // of the NATS servers, tls://host:port
	User     string   `json:"user"`
	Password string   `json:"password"`
	Subject  string   `json:"subject"` // matches all events of the account
	CA       string   `json:"ca"`      // PEM; verifies the servers' certificates
}
