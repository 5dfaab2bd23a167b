package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// Decision records what an operation has decided about resources, in one transaction. It lists everything that the
// operation has read. If any of that has changed since, Check refuses the command with ErrConflict, and the operation
// decides again (optimistic concurrency control). An operation can therefore be written as if it ran alone, and a new
// kind of resource needs no command of its own.
//
// A Draft builds a Decision. The rules about resources are in the services, which can explain a refusal in their own
// words.
type Decision struct {
	Read  []Reading    `cbor:"1,keyasint,omitempty"`
	Write []Writing    `cbor:"2,keyasint,omitempty"`
	Tags  []NewTags    `cbor:"3,keyasint,omitempty"`
	Once  *ClientToken `cbor:"4,keyasint,omitempty"`
}

// Reading identifies what was read: one record, or all records that an index finds by a value.
type Reading struct {
	Table string    `cbor:"1,keyasint"`
	Index IndexName `cbor:"2,keyasint,omitempty"` // set when the reading is a listing by an index
	Key   string    `cbor:"3,keyasint"`           // the record's key, or the value that the index was asked for
	Sum   []byte    `cbor:"4,keyasint,omitempty"` // digest of the records; empty when there were none
}

// Writing writes or removes a record.
type Writing struct {
	Table  string          `cbor:"1,keyasint"`
	Key    string          `cbor:"2,keyasint"`
	Record cbor.RawMessage `cbor:"3,keyasint,omitempty"` // empty: the record is removed
}

// NewTags are the tags of a resource that the decision creates.
type NewTags struct {
	Account  AccountID `cbor:"1,keyasint"`
	Resource string    `cbor:"2,keyasint"`
	Tags     []Tag     `cbor:"3,keyasint"`
}

var decisionKinds = []KindEntry{{590, Control, func() Command { return new(Decision) }}}

// decided maps their names to the tables that decisions can write: those of all resources, and of what belongs to them.
var decided = func() map[string]*rawTable {
	out := map[string]*rawTable{}
	for _, t := range []*rawTable{
		EndpointCertificates.raw, ACMEAccounts.raw, SSOProviders.raw, IdentitySigners.raw, DelegationSets.raw,
		DNSHealthChecks.raw, AccountCAs.raw, CertificateOrders.raw, NotificationTargets.raw, ReplicationTargets.raw,
		DeclinedNetworks.raw, AddressPools.raw, BGPPeers.raw, HostedZones.raw, RecordSets.raw, ZoneChanges.raw,
		LaunchTemplateVersions.raw, ImageAliases.raw, CatalogReleases.raw, KeyRings.raw, EBSSettingsOf.raw,
		EC2SettingsOf.raw, resourceTags.raw, BucketConfigs.raw, BucketAccesses.raw, KeyAliases.raw, KeyGrants.raw,
		JobReports.raw, AccessPoints.raw, AccountBlocks.raw, InventoryRuns.raw, Placings.raw, ScrapeTokens.raw,
		TargetHealths.raw,
		BackupPlans.raw, PushedKeys.raw, clusters.raw, KeyRotations.raw, Tokens.raw, HostLeases.raw, VariablesOf.raw,
		TPMs.raw, imageNames.raw, BalancerPlacements.raw, LostHosts.raw, IndexGroups.raw, IndexRepairs.raw,
		RetiredGroups.raw, Alerting.raw, OpenProblems.raw, AllowedIssuers.raw, UsageDays.raw, CapacityDays.raw,
	} {
		out[t.name] = t
	}
	for _, t := range resources {
		out[t.name] = t
	}
	return out
}()

// known refuses a decision of a newer version, which uses a table, a field or an index that this version lacks. This
// node must not skip it.
func (c *Decision) known() error {
	for _, r := range c.Read {
		if r.Index != "" && !slices.Contains(indexBuckets, indexBucket(r.Table, r.Index)) {
			return fmt.Errorf("index %s of table %s: %w", r.Index, r.Table, ErrUnknownKind)
		}
	}
	for _, x := range c.Write {
		t := decided[x.Table]
		if t == nil {
			return fmt.Errorf("table %s: %w", x.Table, ErrUnknownKind)
		}
		if x.Record == nil {
			continue
		}
		if err := t.fits(x.Record); err != nil {
			return fmt.Errorf("record of table %s: %w", x.Table, err)
		}
	}
	return nil
}

// Check refuses a decision whose readings have changed (ErrConflict), a resource beyond a quota (ErrLimit), and a
// resource of an unknown account (ErrNotFound).
func (c *Decision) Check(v *View) error {
	if err := c.Once.check(v); err != nil {
		return err
	}
	for _, r := range c.Read {
		if string(v.sumOf(r.Table, r.Index, r.Key)) != string(r.Sum) {
			return RefuseID(ErrConflict, r.Key)
		}
	}
	type use struct {
		account AccountID
		quota   string
	}
	var uses []use // in order, so that every node returns the same refusal
	more := map[use]int64{}
	add := func(u use, n int64) {
		if more[u] == 0 {
			uses = append(uses, u)
		}
		more[u] += n
	}
	for _, x := range c.Write {
		t := decided[x.Table]
		if x.Record == nil || v.stored(x.Table, x.Key) != nil {
			continue
		}
		var u use
		u.account, u.quota = t.usageIn(x.Record)
		if u.account != "" && !accounts.Has(v, u.account) {
			return Refuse(ErrNotFound, "account", string(u.account))
		}
		if u.account != "" && u.quota != "" {
			add(u, 1)
		}
		if x.Table == Snapshots.Name {
			var s Snapshot
			if err := decoder.Unmarshal(x.Record, &s); err != nil {
				return RefuseID(ErrInvalid, x.Key)
			}
			add(use{u.account, QuotaSnapshotGiB}, s.Size)
		}
		if t.charge != nil {
			account, quota, amount := t.charge(t.record(x.Record))
			add(use{account, quota}, amount)
		}
	}
	for _, u := range uses {
		if err := checkQuota(v, u.account, u.quota, more[u]); err != nil {
			return err
		}
	}
	return nil
}

func (c *Decision) Record(w *Writer) {
	for _, x := range c.Write {
		if x.Record == nil {
			decided[x.Table].removeDecided(w, x.Key)
		} else {
			decided[x.Table].putDecided(w, x.Key, x.Record)
		}
	}
	for _, t := range c.Tags {
		putTags(w, t.Account, t.Resource, t.Tags)
	}
	c.Once.put(w)
}

// sumOf returns a digest of a record, or of all records that an index finds by key, including their keys. It returns
// nil when there is none. A record contains its revision, so the digest differs even if the record was changed and
// changed back.
func (v *View) sumOf(table string, index IndexName, key string) []byte {
	bucket := v.table(table)
	if bucket == nil {
		return nil
	}
	h, found := sha256.New(), false
	add := func(key string) {
		raw := v.lookup(bucket, table, []byte(key))
		if raw == nil {
			return
		}
		found = true
		var lengths [16]byte
		binary.BigEndian.PutUint64(lengths[:], uint64(len(key)))
		binary.BigEndian.PutUint64(lengths[8:], uint64(len(raw)))
		h.Write(lengths[:]) // a hash's Write never fails
		h.Write([]byte(key))
		h.Write(raw)
	}
	if index == "" {
		add(key)
	} else {
		for k := range v.listed(indexBucket(table, index), key) {
			add(k)
		}
	}
	if !found {
		return nil
	}
	return h.Sum(nil)[:16]
}

// Draft builds a decision. It remembers everything that is read through it and does not see its own writes. It is valid
// as long as its View.
type Draft struct {
	v   *View
	cmd Decision
}

// NewDraft begins a decision that is based on v.
func NewDraft(v *View) *Draft { return &Draft{v: v} }

// View returns the state that the decision follows from. What is read by it alone does not overtake the decision.
func (d *Draft) View() *View { return d.v }

// Command returns the decision, or nil when it writes nothing.
func (d *Draft) Command() Command {
	if len(d.cmd.Write) == 0 {
		return nil
	}
	return &d.cmd
}

// Tag adds tags to a resource that the decision creates.
func (d *Draft) Tag(account AccountID, resource string, tags []Tag) {
	if len(tags) > 0 {
		d.cmd.Tags = append(d.cmd.Tags, NewTags{account, resource, tags})
	}
}

// Once records the decision under a client token. The token leads to the resources with these ids afterwards.
func (d *Draft) Once(token *ClientToken, ids ...string) {
	if token != nil {
		named := *token
		named.IDs = ids
		d.cmd.Once = &named
	}
}

func (d *Draft) read(table string, index IndexName, key string) {
	if index != "" && awaitsLevel(d.v, table, index) && d.v.sumOf(table, index, key) == nil {
		// Older members lack the index. It cannot change before the level does, so the level stands in for it.
		table, index, key = clusters.Name, "", theCluster
	}
	if !slices.ContainsFunc(d.cmd.Read, func(r Reading) bool { return r.Table == table && r.Index == index && r.Key == key }) {
		d.cmd.Read = append(d.cmd.Read, Reading{Table: table, Index: index, Key: key, Sum: d.v.sumOf(table, index, key)})
	}
}

func (t *rawTable) read(d *Draft, key string, record any) bool {
	d.read(t.name, "", key)
	return t.get(d.v, key, record)
}

func (t *rawTable) drafted(d *Draft, key string, record any) bool {
	for _, w := range slices.Backward(d.cmd.Write) {
		if w.Table != t.name || w.Key != key {
			continue
		}
		if w.Record == nil {
			return false
		}
		if err := decoder.Unmarshal(w.Record, record); err != nil {
			panic(fmt.Errorf("decode a record of table %s: %w", t.name, err)) // save has encoded it
		}
		return true
	}
	return t.get(d.v, key, record)
}

func (t *rawTable) readBy(d *Draft, index IndexName, value string) storedRecords {
	d.read(t.name, index, value)
	return t.by(d.v, index, value)
}

func (t *rawTable) save(d *Draft, key string, record any) {
	d.read(t.name, "", key)
	d.cmd.Write = append(d.cmd.Write, t.writing(key, record))
}

func (t *rawTable) insertion(key string, record any) Command {
	return &Decision{Read: []Reading{{Table: t.name, Key: key}}, Write: []Writing{t.writing(key, record)}}
}

func (t *rawTable) writing(k string, x any) Writing {
	raw, err := encoder.Marshal(x)
	if err != nil {
		panic(fmt.Errorf("encode a record of table %s: %w", t.name, err)) // the types of records all encode
	}
	return Writing{Table: t.name, Key: k, Record: raw}
}

func (t *rawTable) remove(d *Draft, k string) {
	d.read(t.name, "", k)
	d.cmd.Write = append(d.cmd.Write, Writing{Table: t.name, Key: k})
}

func (t *rawTable) fits(record []byte) error { return decoder.Unmarshal(record, t.newRecord()) }

func (t *rawTable) record(raw []byte) any {
	x := t.newRecord()
	if err := decoder.Unmarshal(raw, x); err != nil {
		panic(corruptState{fmt.Errorf("decided record of table %s: %w", t.name, err)}) // known has accepted it
	}
	return x
}

// recordOf decodes a record of a table that a command carries.
func recordOf[K ~string, V any](t *Table[K, V], raw []byte) *V { return t.raw.record(raw).(*V) }

// usageIn returns the account that a decided record belongs to and the quota that it counts against. Both can be "".
func (t *rawTable) usageIn(record []byte) (owner AccountID, quota string) {
	if t.owner == nil {
		return "", ""
	}
	x := t.record(record)
	return t.owner(x), t.quotaOf(x)
}

func (t *rawTable) putDecided(w *Writer, key string, record []byte) {
	t.put(w, key, t.record(record))
}

func (t *rawTable) removeDecided(w *Writer, key string) {
	x, ok := t.load(&w.View, key)
	if !ok {
		return
	}
	t.delete(w, key)
	if t.is.Type != "" {
		resourceTags.Delete(w, t.is.tagged(t.idOf(key, x)))
	}
}
