package fsm

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Copy is a consistent read of the state, for a backup. The state goes on changing meanwhile. Pages of the state file are not used again
// until Close, so a copy should be written quickly.
type Copy struct {
	Index uint64 // of the last entry in it
	from  *snapshot
}

// Copy begins a consistent read of the state.
func (m *Machine) Copy() (*Copy, error) {
	if err := m.Failure(); err != nil {
		return nil, err
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	tx, _, err := m.begin()
	if err != nil {
		return nil, fmt.Errorf("begin a copy of the state: %w", err)
	}
	return &Copy{headerOf(tx).applied, &snapshot{tx: tx, of: m}}, nil
}

// Write writes the state as a snapshot, which Machine.Restore reads.
func (c *Copy) Write(w io.Writer) error {
	err := dump(w, c.from.tx, c.from.of.cfg.Class)
	c.from.of.report(err)
	return err
}

// Close ends the read.
func (c *Copy) Close() { c.from.Release() }

// BackupPlan says for whom the cluster's backups are encrypted, and when and where they are written. The cluster has at most one.
type BackupPlan struct {
	Meta
	Recipient string      `cbor:"1,keyasint,omitempty"` // public key of the tool age
	To        BackupPlace `cbor:"2,keyasint,omitzero"`
	Every     int64       `cbor:"3,keyasint,omitempty"` // seconds; 0: on request only
	Keep      int         `cbor:"4,keyasint,omitempty"` // number of backups; 0: all

	Last   string `cbor:"5,keyasint,omitempty"` // name of the last backup that was completed
	Done   int64  `cbor:"6,keyasint,omitempty"` // when it was begun, in Unix seconds
	Size   int64  `cbor:"7,keyasint,omitempty"` // bytes
	Failed int64  `cbor:"8,keyasint,omitempty"` // Unix seconds of a failure since then; 0: none
	Cause  string `cbor:"9,keyasint,omitempty"` // of the failure

	Data bool `cbor:"10,keyasint,omitempty"` // save the content of objects and volumes too

	// Suspended says that To is the place of the cluster from which this one was restored. Nothing is written there.
	Suspended bool `cbor:"11,keyasint,omitempty"`
	// Used has the directories that the cluster has claimed. If one is empty later, its share is not mounted.
	Used []string `cbor:"12,keyasint,omitempty"`
	// Untested is set from a change of Recipient until its private key has opened a backup.
	Untested bool `cbor:"13,keyasint,omitempty"`
}

// ParseBlobID is the inverse of BlobID.String.
func ParseBlobID(text string) (id BlobID, err error) {
	raw, err := hex.DecodeString(text)
	if err == nil && copy(id[:], raw) != len(id) || len(raw) > len(id) {
		err = fmt.Errorf("%q is no blob", text)
	}
	return id, err
}

// BackupPlace is a directory that all nodes have, or a bucket of an S3 service.
type BackupPlace struct {
	Directory string `cbor:"1,keyasint,omitempty"`
	Endpoint  string `cbor:"2,keyasint,omitempty"` // URL
	Bucket    string `cbor:"3,keyasint,omitempty"`
	Prefix    string `cbor:"4,keyasint,omitempty"` // of the files' keys: "" or ends with a slash
	Region    string `cbor:"5,keyasint,omitempty"`
	AccessKey string `cbor:"6,keyasint,omitempty"`
	Secret    []byte `cbor:"7,keyasint,omitempty"` // sealed for BackupSecret
	CA        string `cbor:"8,keyasint,omitempty"` // PEM; "" stands for the CAs that the host trusts
}

// BackupSecret is the context that binds the sealed secret key of a BackupPlace to its use.
const BackupSecret = "backup-place"

const backupKey = "cluster"

// BackupPlans has the plan.
var BackupPlans = NewTable(Schema[string, BackupPlan]{Name: "backup-plan"})

// BackupPlanOf returns the plan, or an empty one.
func BackupPlanOf(v *View) BackupPlan {
	p, _ := BackupPlans.Get(v, backupKey)
	return p
}

// ChangeBackupPlan changes the plan.
func ChangeBackupPlan(d *Draft, change func(*BackupPlan)) {
	p, _ := BackupPlans.Read(d, backupKey)
	change(&p)
	BackupPlans.Save(d, backupKey, p)
}

// Refound gives the saved state of a cluster to a new one, whose first member is Member. The new cluster has its own keys and its own id, so that
// nodes of the old one do not take part in it. All records of accounts stay.
type Refound struct {
	Cluster Cluster `cbor:"1,keyasint"` // of its fields, the new cluster has those that refounded lists
	Member  Member  `cbor:"2,keyasint"`
	Token   Token   `cbor:"3,keyasint"`
}

var refoundKinds = []KindEntry{{20, Control, func() Command { return new(Refound) }}}

// Check refuses a state without a cluster (ErrNotFound), and a repetition (ErrExists).
func (c *Refound) Check(v *View) error {
	have, ok := TheCluster(v)
	if !ok {
		return Errorf(ErrNotFound, theCluster)
	}
	if have.ID == c.Cluster.ID {
		return RefuseID(ErrExists, have.ID)
	}
	return nil
}

// Record removes the members and tokens of the old cluster. The places for objects keep the names of the old nodes until new ones take them.
func (c *Refound) Record(w *Writer) {
	cluster, _ := TheCluster(&w.View)
	for _, id := range KeysOf(&w.View, Members) {
		dropMember(w, id)
	}
	for _, id := range KeysOf(&w.View, HostLeases) {
		if x, _ := HostLeases.Get(&w.View, id); x.Terms != nil { // no guest of the old cluster is taken over
			HostLeases.Delete(w, id)
		}
	}
	for _, id := range KeysOf(&w.View, Tokens) {
		Tokens.Delete(w, id)
	}
	for _, kind := range KeysOf(&w.View, KeyRotations) {
		if kind != KeySeal { // the new cluster has new keys, but for those that its records are sealed with
			KeyRotations.Delete(w, kind)
		}
	}
	clusters.Put(w, theCluster, c.refounded(cluster))
	if c.Cluster.Restored.Standby {
		suspendBackups(w)
	}
	Members.Put(w, c.Member.ID, c.Member)
	Tokens.Put(w, c.Token.ID, c.Token)
	for _, g := range IndexDirectory(&w.View) {
		continueOn(w, g.ID(), c.Member.ID)
	}
	// A point in time can be at different steps of a split or a merge in different groups.
	if slices.ContainsFunc(IndexHistory(&w.View), func(g IndexGroup) bool { return g.Parent != "" }) {
		IndexRepairs.Put(w, theCluster, IndexRepair{Step: RepairSpans})
	}
	for _, id := range KeysOf(&w.View, Instances) {
		c.rehome(w, id)
	}
	for _, m := range modules {
		if m.Restored != nil {
			m.Restored(w)
		}
	}
	for _, id := range KeysOf(&w.View, Volumes) {
		x, _ := Volumes.Get(&w.View, id)
		// The logs are lost. So the volume is one like a new clone, of its content at the last checkpoint.
		x.Map.Seq, x.Replicas, x.Owner, x.Dirty, x.Move = 0, []NodeID{c.Member.ID}, "", false, nil
		Volumes.Put(w, id, x)
	}
}

// rehome records that an instance has ended with its node, and gives it to the first member.
func (c *Refound) rehome(w *Writer, id InstanceID) {
	i, _ := Instances.Get(&w.View, id)
	if i.State == InstanceTerminated {
		return
	}
	if i.Runs() {
		end := ObserveInstance{ID: id, Boot: i.Boot, State: InstanceStopped, Now: c.Cluster.Created * 1000}
		if i.State == InstanceShuttingDown {
			end.State = InstanceTerminated
		}
		end.Record(w)
		i, _ = Instances.Get(&w.View, id)
	}
	i.Node = c.Member.ID
	Instances.Put(w, id, i)
}

// KeysOf lists the keys of a table, because a table must not change while it is scanned.
func KeysOf[K ~string, V any](v *View, t *Table[K, V]) (out []K) {
	for key := range t.Scan(v, "") {
		out = append(out, key)
	}
	return out
}

// refounded returns the record of the old cluster with the identity, the keys and the settings of the new one.
func (c *Refound) refounded(old Cluster) Cluster {
	n := c.Cluster
	old.ID, old.CA, old.CAKey, old.SigningKey, old.SigningPrivate, old.GossipKey = n.ID, n.CA, n.CAKey, n.SigningKey, n.SigningPrivate, n.GossipKey
	old.TargetSize, old.Created, old.Settings, old.Formed = n.TargetSize, n.Created, n.Settings, true
	old.Restored = n.Restored
	old.Era = 0 // the new cluster has lost no quorum yet
	return old
}

// ReadCopy loads what Copy.Write has written into an empty state, and returns the index of its last entry.
func ReadCopy(m *Machine, r io.Reader) (index uint64, err error) {
	if m.Applied() > 0 {
		return 0, errors.New("the state is not empty")
	}
	err = m.Restore(io.NopCloser(r))
	return m.Applied(), err
}
