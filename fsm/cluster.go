package fsm

import "slices"

// clusterKinds are the commands about the cluster itself: settings, members, join tokens.
var clusterKinds = []KindEntry{
	{1, Control, func() Command { return new(InitCluster) }},
	{2, Control, func() Command { return new(AdmitMember) }},
	{3, Control, func() Command { return new(UpdateMember) }},
	{4, Control, func() Command { return new(RemoveMember) }},
	{5, Control, func() Command { return new(AckEpoch) }},
	{6, Control, func() Command { return new(CreateToken) }},
	{7, Control, func() Command { return new(RevokeToken) }},
	{8, Control, func() Command { return new(ChangeSettings) }},
	{9, Control, func() Command { return new(RaiseLevel) }},
	{10, Control, func() Command { return new(Recover) }},
	{11, Control, func() Command { return new(Reseal) }},
}

// Cluster is the single record of the cluster's identity, keys and settings.
type Cluster struct {
	Meta
	ID             ClusterID `cbor:"1,keyasint"`
	Region         string    `cbor:"2,keyasint"`
	TargetSize     int       `cbor:"3,keyasint"`
	CA             []byte    `cbor:"4,keyasint"` // certificate, PEM
	CAKey          []byte    `cbor:"5,keyasint"` // sealed private key
	SigningKey     []byte    `cbor:"6,keyasint"` // ed25519 public key, 32 bytes
	SigningPrivate []byte    `cbor:"7,keyasint"` // sealed ed25519 seed
	GossipKey      []byte    `cbor:"8,keyasint"` // sealed, 32 bytes
	IndexGroups    int       `cbor:"9,keyasint"`
	Partitions     int       `cbor:"10,keyasint"`
	Created        int64     `cbor:"11,keyasint"` // Unix seconds
	Formed         bool      `cbor:"12,keyasint,omitempty"`
	Settings       Settings  `cbor:"13,keyasint"`
	Level          int       `cbor:"14,keyasint,omitempty"` // see RaiseLevel; 0 for 1
	Era            int64     `cbor:"15,keyasint,omitempty"` // when it was last recovered without a quorum, Unix seconds: see Recover

	Restored Restoration `cbor:"20,keyasint,omitzero"`
}

// Settings is a signed bundle of settings. Every node writes its bytes to cluster.json.
type Settings struct {
	Epoch  uint64 `cbor:"1,keyasint"`
	Bundle []byte `cbor:"2,keyasint"`
	// ZoneCount repeats the bundle's setting zones.count, because the state machine does not parse bundles.
	ZoneCount int `cbor:"3,keyasint,omitempty"`
}

// Suffrages are a member's roles in Raft that an operator can fix. With SuffrageAuto the cluster decides.
const (
	SuffrageAuto     = ""
	SuffrageVoter    = "voter"
	SuffrageNonvoter = "nonvoter"
	SuffrageNone     = "none" // not in any Raft group, but still a member
)

// Member is a node that was admitted to the cluster.
type Member struct {
	Meta
	ID       NodeID   `cbor:"1,keyasint"`
	Addr     string   `cbor:"2,keyasint"` // host:port of its cluster port
	Gossip   string   `cbor:"3,keyasint"` // host:port of its gossip port
	Zone     string   `cbor:"4,keyasint"`
	Caps     []string `cbor:"5,keyasint"`
	Version  string   `cbor:"6,keyasint"`
	Joined   int64    `cbor:"7,keyasint"` // Unix seconds
	KeyHash  []byte   `cbor:"8,keyasint"` // SHA-256 of its public key (SPKI)
	Acked    uint64   `cbor:"9,keyasint,omitempty"`
	Suffrage string   `cbor:"10,keyasint,omitempty"`
	Drained  bool     `cbor:"11,keyasint,omitempty"` // gives away what it keeps, and gets nothing new
	// Instances says what becomes of the node's instances, if it gets no new ones.
	Instances string `cbor:"12,keyasint,omitempty"`
}

// Values of Member.Instances.
const (
	InstancesStay  = "stay"
	InstancesMove  = "move"  // those that can, while they run
	InstancesLeave = "leave" // all: those that cannot move while they run are shut down, and start on other nodes
)

// TakesInstances reports whether a member gets new instances.
func (m Member) TakesInstances() bool { return !m.Drained && m.Instances == "" }

// GivesInstances reports whether a member gives its instances to others. An older version has drained members without saying it.
func (m Member) GivesInstances() bool {
	return m.Instances == InstancesMove || m.Instances == InstancesLeave || m.Drained && m.Instances == ""
}

// Token is a join token, which admits nodes. Only its hash is recorded, not its secret.
type Token struct {
	Meta
	ID       string   `cbor:"1,keyasint"`
	Hash     []byte   `cbor:"2,keyasint"` // SHA-256 of the secret
	Created  int64    `cbor:"3,keyasint"` // Unix seconds
	Expires  int64    `cbor:"4,keyasint"` // Unix seconds
	UsesLeft int      `cbor:"5,keyasint"`
	Caps     []string `cbor:"6,keyasint,omitempty"` // capabilities that a joining node may have; empty: all
	Revoked  bool     `cbor:"7,keyasint,omitempty"`
}

// Tables of the control group.
var (
	clusters = NewTable(Schema[string, Cluster]{Name: "cluster"})
	Members  = NewTable(Schema[NodeID, Member]{
		Name: "members", Watch: watchMember,
		Indexes: []TableIndex[Member]{{ByZone, func(x *Member) []string { return []string{zoneMark + x.Zone} }}},
	})
	Tokens = NewTable(Schema[string, Token]{Name: "tokens"})
)

const theCluster = "cluster"

// TheCluster returns the cluster's record. There is none before the first node's first start, and on a joining node
// until its log has caught up.
func TheCluster(v *View) (Cluster, bool) { return clusters.Get(v, theCluster) }

// InitCluster creates the cluster with its first member and first token.
type InitCluster struct {
	Cluster Cluster `cbor:"1,keyasint"`
	Member  Member  `cbor:"2,keyasint"`
	Token   Token   `cbor:"3,keyasint"`
}

// Check refuses a second creation (ErrExists).
func (c *InitCluster) Check(v *View) error {
	if have, ok := TheCluster(v); ok {
		return RefuseID(ErrExists, have.ID)
	}
	return nil
}

func (c *InitCluster) Record(w *Writer) {
	c.Cluster.Formed = c.Cluster.TargetSize <= 1
	clusters.Put(w, theCluster, c.Cluster)
	Members.Put(w, c.Member.ID, c.Member)
	Tokens.Put(w, c.Token.ID, c.Token)
}

// AdmitMember admits a node as a member and uses up one use of a token. The new settings list the node.
type AdmitMember struct {
	Member   Member   `cbor:"1,keyasint"`
	TokenID  string   `cbor:"2,keyasint"`
	Now      int64    `cbor:"3,keyasint"` // Unix seconds, the proposer's clock
	Settings Settings `cbor:"4,keyasint"`
}

// Check refuses settings that do not follow the present ones (ErrConflict), a name that is taken (ErrExists), and a
// token that does not allow the node to join (ErrDenied, with the reason as the resource).
func (c *AdmitMember) Check(v *View) error {
	if err := c.Settings.next(v); err != nil {
		return err
	}
	if Members.Has(v, c.Member.ID) {
		return RefuseID(ErrExists, c.Member.ID)
	}
	token, ok := Tokens.Get(v, c.TokenID)
	if !ok {
		return Errorf(ErrDenied, "join token is not known")
	}
	if state := token.State(c.Now); state != TokenValid {
		return Errorf(ErrDenied, "join token is %s", state)
	}
	if extra := token.Forbids(c.Member.Caps); extra != "" {
		return Errorf(ErrDenied, "join token does not permit capability %s", extra)
	}
	return nil
}

// Record marks the cluster as formed once it has its target size.
func (c *AdmitMember) Record(w *Writer) {
	Members.Put(w, c.Member.ID, c.Member)
	token, _ := Tokens.Get(&w.View, c.TokenID)
	token.UsesLeft--
	Tokens.Put(w, token.ID, token)
	cluster, _ := TheCluster(&w.View)
	count := 0
	for range Members.Scan(&w.View, "") {
		count++
	}
	cluster.Formed = cluster.Formed || count >= cluster.TargetSize
	cluster.Settings = c.Settings
	clusters.Put(w, theCluster, cluster)
}

// States of a token.
const (
	TokenValid   = "valid"
	TokenExpired = "expired"
	TokenUsedUp  = "used up"
	TokenRevoked = "revoked"
)

// State returns the token's state at the time now (Unix seconds).
func (t Token) State(now int64) string {
	switch {
	case t.Revoked:
		return TokenRevoked
	case now >= t.Expires:
		return TokenExpired
	case t.UsesLeft <= 0:
		return TokenUsedUp
	default:
		return TokenValid
	}
}

// Forbids returns the first of caps that the token does not permit, or "".
func (t Token) Forbids(caps []string) string {
	if len(t.Caps) == 0 {
		return ""
	}
	for _, c := range caps {
		if !slices.Contains(t.Caps, c) {
			return c
		}
	}
	return ""
}

// next refuses settings that do not follow the present ones (ErrConflict).
func (s Settings) next(v *View) error {
	cluster, ok := TheCluster(v)
	if !ok {
		return Errorf(ErrNotFound, theCluster)
	}
	if s.Epoch != cluster.Settings.Epoch+1 {
		return Errorf(ErrConflict, "settings epoch %d", cluster.Settings.Epoch)
	}
	return nil
}

// install puts s into force.
func (s Settings) install(w *Writer) {
	cluster, _ := TheCluster(&w.View)
	cluster.Settings = s
	clusters.Put(w, theCluster, cluster)
}

// UpdateMember replaces a member's record (its address, capabilities or suffrage) under new settings.
type UpdateMember struct {
	Member   Member   `cbor:"1,keyasint"` // with the Rev that the decision was based on
	Settings Settings `cbor:"2,keyasint"`
}

// Check refuses settings that do not follow the present ones (ErrConflict) and an unknown member (ErrNotFound).
func (c *UpdateMember) Check(v *View) error {
	if !Members.Has(v, c.Member.ID) {
		return RefuseID(ErrNotFound, c.Member.ID)
	}
	return c.Settings.next(v)
}

// Record keeps the epoch that the member acknowledged in the meantime.
func (c *UpdateMember) Record(w *Writer) {
	have, _ := Members.Get(&w.View, c.Member.ID)
	c.Member.Acked = have.Acked
	Members.Put(w, c.Member.ID, c.Member)
	c.Settings.install(w)
}

// RemoveMember removes a node from the cluster. The new settings do not list it.
type RemoveMember struct {
	Node     NodeID   `cbor:"1,keyasint"`
	Settings Settings `cbor:"2,keyasint"`
}

// Check refuses settings that do not follow the present ones (ErrConflict) and an unknown member (ErrNotFound).
func (c *RemoveMember) Check(v *View) error {
	if !Members.Has(v, c.Node) {
		return RefuseID(ErrNotFound, c.Node)
	}
	return c.Settings.next(v)
}

func (c *RemoveMember) Record(w *Writer) {
	dropMember(w, c.Node)
	c.Settings.install(w)
}

// AckEpoch records that a node has verified and written the settings of an epoch.
type AckEpoch struct {
	Node  NodeID `cbor:"1,keyasint"`
	Epoch uint64 `cbor:"2,keyasint"`
}

// Check refuses an unknown member (ErrNotFound) and an epoch that is not yet in force (ErrInvalid).
func (c *AckEpoch) Check(v *View) error {
	if !Members.Has(v, c.Node) {
		return RefuseID(ErrNotFound, c.Node)
	}
	if cluster, _ := TheCluster(v); c.Epoch > cluster.Settings.Epoch {
		return Errorf(ErrInvalid, "epoch %d", c.Epoch)
	}
	return nil
}

// Record never lowers the epoch that a member has acknowledged.
func (c *AckEpoch) Record(w *Writer) {
	member, _ := Members.Get(&w.View, c.Node)
	if c.Epoch > member.Acked {
		member.Acked = c.Epoch
		Members.Put(w, c.Node, member)
	}
}

// CreateToken adds a join token.
type CreateToken struct {
	Token Token `cbor:"1,keyasint"`
}

// Check refuses an id that is taken (ErrExists).
func (c *CreateToken) Check(v *View) error {
	if Tokens.Has(v, c.Token.ID) {
		return RefuseID(ErrExists, c.Token.ID)
	}
	return nil
}

func (c *CreateToken) Record(w *Writer) { Tokens.Put(w, c.Token.ID, c.Token) }

// RevokeToken revokes a join token. Its record stays, so that a node that uses it is told the reason.
type RevokeToken struct {
	ID string `cbor:"1,keyasint"`
}

// Check refuses an unknown token (ErrNotFound).
func (c *RevokeToken) Check(v *View) error {
	if !Tokens.Has(v, c.ID) {
		return RefuseID(ErrNotFound, c.ID)
	}
	return nil
}

func (c *RevokeToken) Record(w *Writer) {
	token, _ := Tokens.Get(&w.View, c.ID)
	token.Revoked = true
	Tokens.Put(w, c.ID, token)
}
