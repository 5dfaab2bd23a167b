package rdsfsm

import "hive/fsm"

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
	fsm.Meta
	DBResource
	Source   DBSource       `cbor:"6,keyasint"`
	Volume   fsm.VolumeID   `cbor:"7,keyasint"`
	Final    bool           `cbor:"8,keyasint,omitempty"` // it is taken once the guest has ended
	Snapshot fsm.SnapshotID `cbor:"9,keyasint,omitempty"`
	Status   string         `cbor:"10,keyasint"`
}

// DBBackup is the automated backups of a DB instance: base backups and WAL in a bucket of their own.
type DBBackup struct {
	fsm.Meta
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
	DBSnapshots = fsm.NewTable(fsm.Schema[string, DBSnapshot]{
		Name: "db-snapshot", Retire: func(x *DBSnapshot) bool { return retire(&x.Status) },
		Owner: func(x *DBSnapshot) fsm.AccountID { return x.Account }, ID: func(x *DBSnapshot) string { return x.ID },
		Is: fsm.Resource{
			Type: "db-snapshot", Prefix: "dbsnap", Service: "rds", Quota: "db-snapshots", Limit: 100, Controlled: true,
		},
	})
	DBBackups = fsm.NewTable(fsm.Schema[string, DBBackup]{
		Name: "db-backup", Retire: func(x *DBBackup) bool { return retire(&x.Status) },
		Owner: func(x *DBBackup) fsm.AccountID { return x.Account }, ID: func(x *DBBackup) string { return x.ID },
		Is: fsm.Resource{
			Type: "db-backup", Prefix: "ab", Service: "rds", Quota: "db-automated-backups", Limit: 80, Controlled: true,
		},
	})
)

// DBSnapshotByID returns the snapshot of any account with an ID.
func DBSnapshotByID(v *fsm.View, id string) (DBSnapshot, bool) { return firstByID(v, DBSnapshots, id) }

// DBBackupByID returns the automated backups of any account with an ID.
func DBBackupByID(v *fsm.View, id string) (DBBackup, bool) { return firstByID(v, DBBackups, id) }

// DBBackupOf returns the newest automated backups of an account's DB instance, which may have been deleted.
func DBBackupOf(v *fsm.View, account fsm.AccountID, resourceID string) (out DBBackup, ok bool) {
	for _, x := range DBBackups.By(v, fsm.ByAccount, string(account)) {
		if x.Source.ID == resourceID && x.Status != DBDeleting && x.Created >= out.Created {
			out, ok = x, true
		}
	}
	return out, ok
}
