package fsm

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
)

// Contexts of the secrets in the record of the cluster.
const (
	SealedCAKey      = "cluster/ca-key"
	SealedSigningKey = "cluster/signing-key"
	SealedGossipKey  = "cluster/gossip-key"
)

// AccountKeyContext binds a key of an account's ring to its record.
func AccountKeyContext(account AccountID, number uint32) string {
	return fmt.Sprintf("account-key/%s/%d", account, number)
}

// CustomerKeyContext binds a version of a customer key to its record.
func CustomerKeyContext(id CustomerKeyID, number uint32) string {
	return fmt.Sprintf("customer-key/%s/%d", id, number)
}

// SealedValue is a value in a record that is sealed with the seal key of the cluster, or the data key of a volume or an object, which a key of an
// account seals.
type SealedValue struct {
	Value   *[]byte
	Context string
	Account AccountID  // whose key seals a data key
	Bucket  BucketName // set instead of Account for an object: the account is the owner of the bucket
}

// SealedTable is a table whose records have sealed values.
type SealedTable struct {
	table  *rawTable
	values func(key string, record any) []SealedValue
}

func (t SealedTable) name() string { return t.table.name }

func (t SealedTable) sealedFrom(v *View, start string) iter.Seq2[string, SealedValue] {
	return func(yield func(string, SealedValue) bool) {
		for key, record := range t.table.decoded(t.table.scan(v, start, "")) {
			for _, x := range t.values(key, record) {
				if len(*x.Value) > 0 && !yield(key, x) {
					return
				}
			}
		}
	}
}

func (t SealedTable) reseal(w *Writer, x Resealed) {
	record, ok := t.table.load(&w.View, x.Key)
	if !ok {
		return
	}
	for _, have := range t.values(x.Key, record) {
		if bytes.Equal(*have.Value, x.Old) {
			*have.Value = x.New
			quiet := *t.table
			quiet.watch, quiet.is = nil, Resource{}
			quiet.put(w, x.Key, record)
			return
		}
	}
}

// SealedIn declares the sealed values of a table, which a rotation of the seal key renews.
func SealedIn[K ~string, V any](t *Table[K, V], values func(*V) []SealedValue) SealedTable {
	return SealedTable{t.raw, func(_ string, x any) []SealedValue { return values(x.(*V)) }}
}

// SealedBy is SealedIn for values that need the key of their record.
func SealedBy[K ~string, V any](t *Table[K, V], values func(K, *V) []SealedValue) SealedTable {
	return SealedTable{t.raw, func(key string, x any) []SealedValue { return values(K(key), x.(*V)) }}
}

// sealedTables are all such tables. No index group has any: the keys of objects are sealed with those of their accounts.
var sealedTables = []SealedTable{
	SealedIn(clusters, func(x *Cluster) []SealedValue {
		return []SealedValue{{Value: &x.CAKey, Context: SealedCAKey}, {Value: &x.SigningPrivate, Context: SealedSigningKey}, {Value: &x.GossipKey, Context: SealedGossipKey}}
	}),
	SealedIn(accessKeys, func(x *AccessKey) []SealedValue {
		return []SealedValue{{Value: &x.Secret, Context: x.ID.SealContext()}}
	}),
	SealedIn(userCredentials, func(x *UserCredential) []SealedValue {
		return []SealedValue{{Value: &x.Secret, Context: x.SealContext()}}
	}),
	SealedIn(loginProfiles, func(x *LoginProfile) []SealedValue {
		out := []SealedValue{{Value: &x.Hash, Context: x.SealContext()}}
		for i := range x.Previous {
			out = append(out, SealedValue{Value: &x.Previous[i], Context: x.SealContext()})
		}
		return out
	}),
	SealedIn(mfaDevices, func(x *MFADevice) []SealedValue { return []SealedValue{{Value: &x.Seed, Context: x.SealContext()}} }),
	SealedIn(serverCertificates, func(x *ServerCertificate) []SealedValue {
		return []SealedValue{{Value: &x.Key, Context: x.SealContext()}}
	}),
	SealedIn(Certificates, func(x *Certificate) []SealedValue {
		return []SealedValue{{Value: &x.Key, Context: x.SealContext()}}
	}),
	SealedIn(AccountCAs, func(x *AccountCA) []SealedValue {
		return []SealedValue{{Value: &x.Key, Context: x.SealContext()}}
	}),
	SealedIn(samlProviders, func(x *SAMLProvider) (out []SealedValue) {
		for i := range x.Keys {
			out = append(out, SealedValue{Value: &x.Keys[i].Secret, Context: x.Keys[i].SealContext()})
		}
		return out
	}),
	SealedIn(tokenIssuers, func(x *TokenIssuer) (out []SealedValue) {
		for i := range x.Keys {
			out = append(out, SealedValue{Value: &x.Keys[i].Secret, Context: x.Keys[i].SealContext()})
		}
		return out
	}),
	SealedIn(CustomerKeys, func(x *CustomerKey) (out []SealedValue) {
		for i := range x.Versions {
			out = append(out, SealedValue{Value: &x.Versions[i].Sealed, Context: CustomerKeyContext(x.ID, x.Versions[i].Number)})
		}
		return out
	}),
	SealedIn(ReplicationTargets, func(x *ReplicationTarget) []SealedValue {
		return []SealedValue{{Value: &x.Secret, Context: x.SealContext()}}
	}),
	SealedIn(NotificationTargets, func(x *NotificationTarget) []SealedValue {
		return []SealedValue{{Value: &x.URL, Context: x.SecretContext("url")}, {Value: &x.Token, Context: x.SecretContext("token")}}
	}),
	SealedIn(BGPPeers, func(x *BGPPeer) []SealedValue {
		return []SealedValue{{Value: &x.Password, Context: x.PasswordContext()}}
	}),
	SealedIn(EndpointCertificates, func(x *EndpointCertificate) []SealedValue {
		return []SealedValue{{Value: &x.Key, Context: SealedEndpointKey}}
	}),
	SealedIn(ACMEAccounts, func(x *ACMEAccount) []SealedValue {
		return []SealedValue{{Value: &x.Key, Context: SealedACMEKey}}
	}),
	SealedIn(IdentitySigners, func(x *IdentitySigner) []SealedValue {
		return []SealedValue{{Value: &x.Key, Context: SealedIdentityKey}}
	}),
	SealedIn(SSOProviders, func(x *SSOProvider) []SealedValue {
		return []SealedValue{{Value: &x.ClientSecret, Context: SealedSSOSecret}}
	}),
	SealedIn(Alerting, func(x *AlertSettings) []SealedValue {
		return []SealedValue{
			{Value: &x.Webhook, Context: SealedAlertWebhook}, {Value: &x.Heartbeat, Context: SealedAlertHeartbeat},
		}
	}),
	SealedIn(ScrapeTokens, func(x *ScrapeToken) []SealedValue {
		return []SealedValue{{Value: &x.Token, Context: ScrapeTokenContext}}
	}),
	SealedIn(BackupPlans, func(x *BackupPlan) []SealedValue { return []SealedValue{{Value: &x.To.Secret, Context: BackupSecret}} }),
	SealedBy(TPMs, func(id InstanceID, x *TPM) []SealedValue {
		return []SealedValue{{Value: &x.State, Context: TPMContext(id)}}
	}),
	SealedBy(KeyRings, func(account AccountID, x *KeyRing) (out []SealedValue) {
		for i := range x.Versions {
			out = append(out, SealedValue{Value: &x.Versions[i].Sealed, Context: AccountKeyContext(account, x.Versions[i].Number)})
		}
		return out
	}),
}

// dataKeyTables are the tables with data keys, of each class of groups.
var dataKeyTables = map[Class][]SealedTable{
	Control: {
		SealedIn(Volumes, func(x *Volume) []SealedValue {
			return []SealedValue{{Value: &x.Key, Context: VolumeKeyUse(x.Lineage), Account: x.Holder()}}
		}),
		SealedIn(Snapshots, func(x *Snapshot) []SealedValue {
			return []SealedValue{{Value: &x.Key, Context: VolumeKeyUse(x.Lineage), Account: x.Holder()}}
		}),
	},
	Index: {
		SealedBy(Objects, func(id ObjectID, x *Object) []SealedValue { return x.Crypt.dataKey(id) }),
		SealedBy(Versions, func(id VersionKey, x *Object) []SealedValue { return x.Crypt.dataKey(ObjectID(id)) }),
		SealedBy(Uploads, func(id UploadKey, x *Upload) []SealedValue { return x.Crypt.dataKey(ObjectID(id)) }),
	},
}

// dataKey returns the data key if an account's ring seals it. id begins with the name of the bucket.
func (c *Crypt) dataKey(id ObjectID) []SealedValue {
	if c == nil || c.Kind == SSEC || c.CustomerKey != "" {
		return nil
	}
	bucket, _ := id.Split()
	return []SealedValue{{Value: &c.Key, Context: ObjectKeyUse(bucket, c.Context), Bucket: bucket}}
}

// SealedPlace is the place of a record with sealed values. The zero value is before the first one.
type SealedPlace struct {
	Table int // among those that are looked through
	Key   string
}

// SealedFrom calls visit with all values of the control group that the seal key seals, from the records at a place on, until visit returns false.
func SealedFrom(v *View, from SealedPlace, visit func(at SealedPlace, x SealedValue) bool) {
	sealedFrom(v, sealedTables, from, visit)
}

// DataKeysFrom is SealedFrom for the data keys in a group of a class.
func DataKeysFrom(v *View, class Class, from SealedPlace, visit func(at SealedPlace, x SealedValue) bool) {
	sealedFrom(v, dataKeyTables[class], from, visit)
}

func sealedFrom(v *View, tables []SealedTable, from SealedPlace, visit func(at SealedPlace, x SealedValue) bool) {
	for i := from.Table; i < len(tables); i++ {
		for key, x := range tables[i].sealedFrom(v, from.Key) {
			if !visit(SealedPlace{i, key}, x) {
				return
			}
		}
		from.Key = ""
	}
}

// Reseal replaces sealed values by the same values under another key. A value that has changed meanwhile stays as it is. Nobody is told, because
// nothing else changes.
type Reseal struct {
	Values []Resealed `cbor:"1,keyasint"`
}

// Resealed is one value.
type Resealed struct {
	Table string `cbor:"1,keyasint"`
	Key   string `cbor:"2,keyasint"`
	Old   []byte `cbor:"3,keyasint"`
	New   []byte `cbor:"4,keyasint"`
}

// Add adds a value to the command.
func (c *Reseal) Add(at SealedPlace, old, now []byte) {
	c.Values = append(c.Values, Resealed{sealedTables[at.Table].name(), at.Key, old, now})
}

// known refuses a table that this version does not know to have sealed values.
func (c *Reseal) known() error {
	for _, x := range c.Values {
		if _, ok := sealedNamed(x.Table); !ok {
			return fmt.Errorf("sealed values in table %s: %w", x.Table, ErrUnknownKind)
		}
	}
	return nil
}

// AddDataKey is Add for a data key that DataKeysFrom has found.
func (c *Reseal) AddDataKey(class Class, at SealedPlace, old, now []byte) {
	c.Values = append(c.Values, Resealed{dataKeyTables[class][at.Table].name(), at.Key, old, now})
}

// ResealObjects is Reseal for the index groups.
type ResealObjects Reseal

func (c *ResealObjects) known() error      { return (*Reseal)(c).known() }
func (c *ResealObjects) Check(*View) error { return nil }
func (c *ResealObjects) Record(w *Writer)  { (*Reseal)(c).Record(w) }

func sealedNamed(table string) (SealedTable, bool) {
	for _, t := range slices.Concat(sealedTables, dataKeyTables[Control], dataKeyTables[Index]) {
		if t.name() == table {
			return t, true
		}
	}
	return SealedTable{}, false
}

// Check accepts every command, because Record only replaces what is still there.
func (*Reseal) Check(*View) error { return nil }

func (c *Reseal) Record(w *Writer) {
	for _, x := range c.Values {
		t, _ := sealedNamed(x.Table)
		t.reseal(w, x)
	}
}
