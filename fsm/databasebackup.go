package fsm

// DBSource is the DB instance of a snapshot or a backup, as it was then.
type DBSource struct {
	ID      string   `cbor:"1,keyasint"`
	Name    string   `cbor:"2,keyasint"`
	Created int64    `cbor:"3,keyasint"`
	Config  DBConfig `cbor:"4,keyasint"`
}

// Source returns the DB instance as the source of a snapshot or a backup.
func (x *DBInstance) Source() DBSource { return DBSource{x.ID, x.Name, x.Created, x.Config} }

// DBSnapshot is a manual snapshot of a DB instance.
type DBSnapshot struct {
	Meta
	DBResource
	Source   DBSource   `cbor:"6,keyasint"`
	Volume   VolumeID   `cbor:"7,keyasint"`
	Final    bool       `cbor:"8,keyasint,omitempty"` // it is taken once the guest has ended
	Snapshot SnapshotID `cbor:"9,keyasint,omitempty"`
	Status   string     `cbor:"10,keyasint"`
}

// DBBackup is the automated backups of a DB instance: base backups and WAL in a bucket of their own.
type DBBackup struct {
	Meta
	DBResource
	Source DBSource `cbor:"6,keyasint"`
	Bucket string   `cbor:"7,keyasint"`
	// Passphrase encrypts the backups of encrypted storage.
	Passphrase []byte `cbor:"8,keyasint,omitempty"` // sealed, after any encryption with the source's key
	Earliest   int64  `cbor:"9,keyasint,omitempty"`
	Latest     int64  `cbor:"10,keyasint,omitempty"`
	Status     string `cbor:"11,keyasint"`
}

// SealContext binds Passphrase to its record.
func (x *DBBackup) SealContext() string { return "db-backup/" + x.ID }

// Tables of snapshots and backups. The key is DBResource.Key.
var (
	DBSnapshots = NewTable(Schema[string, DBSnapshot]{
		Name:  "db-snapshot",
		Owner: func(x *DBSnapshot) AccountID { return x.Account }, ID: func(x *DBSnapshot) string { return x.ID },
		Is: Resource{Type: "db-snapshot", Prefix: "dbsnap", Service: "rds", Quota: "db-snapshots", Limit: 100},
	})
	DBBackups = NewTable(Schema[string, DBBackup]{
		Name:  "db-backup",
		Owner: func(x *DBBackup) AccountID { return x.Account }, ID: func(x *DBBackup) string { return x.ID },
		Is: Resource{Type: "db-backup", Prefix: "ab", Service: "rds", Quota: "db-automated-backups", Limit: 80},
	})
)

// DBSnapshotByID returns the snapshot of any account with an ID.
func DBSnapshotByID(v *View, id string) (DBSnapshot, bool) { return firstByID(v, DBSnapshots, id) }

// DBBackupByID returns the automated backups of any account with an ID.
func DBBackupByID(v *View, id string) (DBBackup, bool) { return firstByID(v, DBBackups, id) }

// DBBackupOf returns the newest automated backups of an account's DB instance, which may have been deleted.
func DBBackupOf(v *View, account AccountID, resourceID string) (out DBBackup, ok bool) {
	for _, x := range DBBackups.By(v, ByAccount, string(account)) {
		if x.Source.ID == resourceID && x.Status != DBDeleting && x.Created >= out.Created {
			out, ok = x, true
		}
	}
	return out, ok
}

// DeleteDatabases has RDS delete an account's DB instances, snapshots and backups, whatever protects them. It returns
// how many still exist.
func DeleteDatabases(d *Draft, account AccountID) int {
	return markDeleting(d, DBInstances, account, func(x *DBInstance) *string { return &x.Status }) +
		markDeleting(d, DBSnapshots, account, func(x *DBSnapshot) *string { return &x.Status }) +
		markDeleting(d, DBBackups, account, func(x *DBBackup) *string { return &x.Status })
}

func markDeleting[V any](d *Draft, t *Table[string, V], account AccountID, status func(*V) *string) (n int) {
	for key, x := range t.By(d.v, ByAccount, string(account)) {
		if n++; *status(&x) != DBDeleting {
			*status(&x) = DBDeleting
			t.Save(d, key, x)
		}
	}
	return n
}

// HasDatabases reports whether any account has something that is stored in DatabaseAccount.
func HasDatabases(v *View) bool {
	return len(keysOf(v, DBInstances))+len(keysOf(v, DBSnapshots))+len(keysOf(v, DBBackups)) > 0
}
