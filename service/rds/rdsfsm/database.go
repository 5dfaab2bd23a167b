package rdsfsm

import (
	"strconv"
	"strings"

	"hive/fsm"
)

// Account owns the images, guests, volumes, snapshots and backup buckets of all DB instances, so no tenant's
// request can reach them. It has no access keys.
const Account fsm.AccountID = "737000000737"

// DBResource is what all resources of RDS have.
type DBResource struct {
	ID      string        `cbor:"1,keyasint"`
	Account fsm.AccountID `cbor:"2,keyasint"`
	Name    string        `cbor:"3,keyasint"` // in lower case
	Tags    []fsm.Tag     `cbor:"4,keyasint,omitempty"`
	Created int64         `cbor:"5,keyasint"` // Unix ms, like all times of RDS
}

// Head returns r. It lets generic code reach the part that a record embeds.
func (r *DBResource) Head() *DBResource { return r }

// Key returns the resource's key in its table.
func (r *DBResource) Key() string { return fsm.Key(string(r.Account), r.Name) }

// Types of resources in the ARNs of RDS.
const (
	DBInstanceARN       = "db"
	DBSnapshotARN       = "snapshot"
	DBBackupARN         = "auto-backup"
	DBSubnetGroupARN    = "subgrp"
	DBParameterGroupARN = "pg"
)

// DBScope resolves the names of an account's resources of RDS, for the service and the authorizer alike.
type DBScope struct {
	Region  string
	Account fsm.AccountID
}

// ARN returns the ARN of a resource.
func (s DBScope) ARN(kind, name string) string {
	return "arn:aws:rds:" + s.Region + ":" + string(s.Account) + ":" + kind + ":" + name
}

// Name returns the name of the resource that a request identifies by its name in any case, or by its ARN.
func (s DBScope) Name(kind, given string) string {
	return strings.ToLower(strings.TrimPrefix(given, s.ARN(kind, "")))
}

// Key returns the key of that resource.
func (s DBScope) Key(kind, given string) string {
	return fsm.Key(string(s.Account), s.Name(kind, given))
}

// DBShape has the settings of a DB instance whose changes can wait for its maintenance window.
type DBShape struct {
	Class       string `cbor:"1,keyasint"` // "db.t3.micro"
	VCPUs       int64  `cbor:"2,keyasint"`
	Version     string `cbor:"3,keyasint"` // "17.6"
	Storage     int32  `cbor:"4,keyasint"` // GiB
	StorageType string `cbor:"5,keyasint"`
	IOPS        int32  `cbor:"6,keyasint,omitempty"`
	Throughput  int32  `cbor:"7,keyasint,omitempty"` // MiB/s
	MultiAZ     bool   `cbor:"8,keyasint,omitempty"`
}

// DBConfig has the settings that the snapshots and backups of a DB instance keep.
type DBConfig struct {
	Shape        DBShape           `cbor:"1,keyasint"`
	Arch         string            `cbor:"2,keyasint"` // of the data's first guest, and so of all others
	Database     string            `cbor:"3,keyasint,omitempty"`
	MasterUser   string            `cbor:"4,keyasint"`
	Port         int32             `cbor:"5,keyasint"`
	KeyName      string            `cbor:"6,keyasint,omitempty"` // "" if the storage is not encrypted
	Key          fsm.CustomerKeyID `cbor:"7,keyasint,omitempty"` // "" for the AWS managed key
	VPC          fsm.VPCID         `cbor:"8,keyasint"`
	Zone         string            `cbor:"9,keyasint"`
	Retention    int32             `cbor:"10,keyasint,omitempty"` // days of automated backups
	BackupWindow string            `cbor:"11,keyasint"`
}

// DBOrigin is where the data of a DB instance comes from. The zero value is an empty database.
type DBOrigin struct {
	Snapshot string `cbor:"1,keyasint,omitempty"` // ID of a DBSnapshot
	Backup   string `cbor:"2,keyasint,omitempty"` // ID of a DBBackup
	Time     int64  `cbor:"3,keyasint,omitempty"`
}

// Statuses that more than the service itself acts on.
const (
	DBStopping = "stopping"
	DBStopped  = "stopped"
	DBDeleting = "deleting"
)

func retire(status *string) (changed bool) {
	changed, *status = *status != DBDeleting, DBDeleting
	return changed
}

// DBInstance is a database server. Its guest is whichever instance has its interface.
type DBInstance struct {
	fsm.Meta
	DBResource
	Config  DBConfig  `cbor:"6,keyasint"`
	Pending *DBShape  `cbor:"7,keyasint,omitempty"`
	Origin  *DBOrigin `cbor:"8,keyasint,omitempty"` // nil once it has been available

	SubnetGroup       string   `cbor:"9,keyasint"`
	ParameterGroup    string   `cbor:"10,keyasint"`
	MaintenanceWindow string   `cbor:"11,keyasint"`
	MaxStorage        int32    `cbor:"12,keyasint,omitempty"` // GiB up to which the storage grows by itself
	AutoUpgrade       bool     `cbor:"13,keyasint,omitempty"`
	CopyTags          bool     `cbor:"14,keyasint,omitempty"`
	Protected         bool     `cbor:"15,keyasint,omitempty"`
	LogExports        []string `cbor:"16,keyasint,omitempty"`
	CAName            string   `cbor:"17,keyasint"` // only reported back, like Support
	Support           string   `cbor:"18,keyasint"`

	Secret   string `cbor:"19,keyasint,omitempty"` // name of the secret with the master password, if RDS manages it
	Password string `cbor:"20,keyasint,omitempty"` // changes with Verifier
	Verifier []byte `cbor:"21,keyasint,omitempty"` // sealed; of a master password that the tenant chose
	Token    []byte `cbor:"22,keyasint"`           // sealed; authenticates RDS to the guest's agent

	Interface fsm.InterfaceID `cbor:"23,keyasint"`
	Volume    fsm.VolumeID    `cbor:"24,keyasint,omitempty"`
	Backup    string          `cbor:"25,keyasint,omitempty"` // ID of its DBBackup
	Launch    uint64          `cbor:"26,keyasint"`           // a guest of another launch is replaced
	Revision  uint64          `cbor:"27,keyasint"`           // counts the changes that the guest has to apply

	Status      string `cbor:"28,keyasint"`
	Problem     string `cbor:"29,keyasint,omitempty"`
	NeedsReboot bool   `cbor:"30,keyasint,omitempty"` // parameters wait for it
	NewPassword bool   `cbor:"31,keyasint,omitempty"` // the guest has not applied Verifier yet
	// EndsBackups says that the retention period becomes 0 in the next maintenance window.
	EndsBackups bool `cbor:"32,keyasint,omitempty" level:"4"`
	// Domain is the cluster's name at the creation of a public one. "" gives it a DNS name of AWS's form.
	Domain string `cbor:"33,keyasint,omitempty" level:"4"`
}

// Contexts of the sealed values of a DB instance.
func (x *DBInstance) TokenContext() string    { return "db-token/" + x.ID }
func (x *DBInstance) VerifierContext() string { return "db-verifier/" + x.ID }

// DBInstances has the DB instances of all accounts. The key is DBResource.Key.
var DBInstances = fsm.NewTable(fsm.Schema[string, DBInstance]{
	Name: "db-instance", Watch: countDBInstance, Retire: func(x *DBInstance) bool { return retire(&x.Status) },
	Owner: func(x *DBInstance) fsm.AccountID { return x.Account }, ID: func(x *DBInstance) string { return x.ID },
	Is: fsm.Resource{
		Type: "db-instance", Prefix: "db", Service: "rds", Quota: "db-instances", Limit: 40, Controlled: true,
		Needs: []string{"db-snapshot", "db-backup", "db-subnet-group", "db-parameter-group", "network-interface", "secret"},
	},
	Indexes: []fsm.TableIndex[DBInstance]{
		{Name: fsm.ByVPC, Of: func(x *DBInstance) []string { return fsm.Under(x.Config.VPC) }},
		{Name: fsm.ByName, Of: func(x *DBInstance) []string { return fsm.Under(x.dnsLabels()) }},
	},
})

// usage returns what a DB instance counts against its account's quotas for instances and volumes.
func (x *DBInstance) usage() (vCPUs, gib int64) {
	switch {
	case x == nil:
		return 0, 0
	case x.Status == DBStopped:
		return 0, int64(x.Config.Shape.Storage)
	}
	return x.Config.Shape.VCPUs, int64(x.Config.Shape.Storage)
}

func countDBInstance(w *fsm.Writer, _ string, old, now *DBInstance) {
	oldCPUs, oldGiB := old.usage()
	vCPUs, gib := now.usage()
	w.AddUsage(fsm.Either(old, now).Account, fsm.QuotaVCPUs, vCPUs-oldCPUs)
	w.AddUsage(fsm.Either(old, now).Account, fsm.QuotaVolumeGiB, gib-oldGiB)
}

// SaveDBInstance writes a DB instance, which may be renamed. It returns ErrLimit if that would exceed the account's
// quota of vCPUs or storage.
func SaveDBInstance(d *fsm.Draft, x *DBInstance) error {
	var oldCPUs, oldGiB int64
	if old, ok := DBInstanceByID(d.View(), x.ID); ok {
		if oldCPUs, oldGiB = old.usage(); old.Name != x.Name {
			DBInstances.Remove(d, old.Key())
		}
	}
	DBInstances.Save(d, x.Key(), *x)
	vCPUs, gib := x.usage()
	if x.Status == DBDeleting {
		return nil
	}
	if err := d.Reserve(x.Account, fsm.QuotaVCPUs, vCPUs-oldCPUs); err != nil {
		return err
	}
	return d.Reserve(x.Account, fsm.QuotaVolumeGiB, gib-oldGiB)
}

// DBInstanceByID returns the DB instance of any account with a resource ID.
func DBInstanceByID(v *fsm.View, id string) (DBInstance, bool) { return firstByID(v, DBInstances, id) }

func firstByID[V any](v *fsm.View, t *fsm.Table[string, V], id string) (x V, ok bool) {
	if !strings.ContainsRune(id, 0) { // the separator of index keys
		for _, x := range t.By(v, fsm.ByID, id) {
			return x, true
		}
	}
	return x, false
}

func (x *DBInstance) dnsLabels() string {
	account, _ := strconv.ParseUint(string(x.Account), 10, 64) // an account's ID is a number
	return x.Name + ".c" + strconv.FormatUint(account, 36)
}

// DNSName returns the name of the DB instance's endpoint.
func (x *DBInstance) DNSName(region string) string {
	return x.dnsLabels() + fsm.GuestDomain(region, "rds", x.Domain)
}
