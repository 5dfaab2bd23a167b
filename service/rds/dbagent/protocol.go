// Package dbagent runs PostgreSQL inside the guest of a DB instance, and has the client by which RDS directs it. The
// agent holds no credentials except those of its own backups, and never calls RDS.
//
// An image keeps the agent that built it, so the types of this file can only gain optional fields.
package dbagent

import "time"

// Port is where the agent listens. RDS offers tenants only higher ports.
const Port = 1140

// Superuser is the role that the agent uses. Tenants cannot log in as it.
const Superuser = "rdsadmin"

// Boot is the user data of a guest.
type Boot struct {
	ID        string // of the DB instance
	Launch    uint64 // tells the guests of a DB instance apart
	Volume    string // ID of the data volume
	TokenHash []byte // SHA-256 of the token that requests must have
}

// Spec is the desired state of a database.
type Spec struct {
	Revision   uint64
	Port       int
	Origin     *Origin // nil once the database has been available; the agent then never erases anything
	MasterUser string
	Password   Password
	Parameters Parameters
	Backups    *Backups // nil turns them off

	// Certificate is a new certificate chain for Status.PublicKey in PEM, or "" to keep the present one.
	Certificate string
}

// Origin says where the data of a new DB instance comes from. The zero value is an empty database.
type Origin struct {
	Database string      // is created besides "postgres"
	Snapshot bool        // the volume already has another DB instance's data
	Restore  *Repository // the backups to restore
	Time     time.Time   // the moment to restore
}

// Password is set once for each ID, so a password that the user changes with SQL stays.
type Password struct{ ID, Verifier string }

// Parameters are the settings of PostgreSQL, and those of the agent, whose names start with "rds.".
type Parameters struct {
	Group    string // the values of another group wait for a restart
	Values   map[string]string
	Deferred []string // names whose changes wait for a restart
}

// Backups configures automated backups.
type Backups struct {
	Repository
	Days     int
	From, To int // the daily window, in minutes since midnight UTC
}

// Repository is a bucket with a repository of pgBackRest.
type Repository struct {
	Bucket, Region string
	CA             string // PEM; verifies S3
	Passphrase     string // "" for no encryption

	AccessKey, SecretKey, SessionToken string
}

// Status is the observed state of a database.
type Status struct {
	Revision   uint64 // of the last Spec that was applied completely
	PasswordID string
	Ready      bool   // PostgreSQL accepts connections
	Failed     bool   // it cannot start, or its data cannot be prepared
	Problem    string // why the last attempt to apply the Spec failed
	Pending    bool   // parameters wait for a restart

	PublicKey   []byte // PKIX
	Certificate []byte // DER

	Backups BackupStatus
	Usage   Usage
}

// BackupStatus describes the repository in a bucket.
type BackupStatus struct {
	Bucket           string
	Earliest, Latest time.Time // what can be restored; each is zero until it is known
	Problem          string
	// Diverged says that the repository has WAL that the database does not, because its volume went back in time.
	Diverged bool
}

// Usage is what a database uses of its guest.
type Usage struct {
	CPU                  float64 // percent, over about a minute
	Connections          int
	FreeMemory           int64 // bytes, like the rest
	Storage, FreeStorage int64
}

// LogFile is a log file of PostgreSQL. Names sort by time.
type LogFile struct {
	Name    string
	Size    int64
	Written time.Time
}

// Logs lists the log files, oldest first.
type Logs struct {
	Files    []LogFile
	Exported LogPosition
}

// LogPosition is a place in the log files.
type LogPosition struct {
	File   string
	Offset int64
}
