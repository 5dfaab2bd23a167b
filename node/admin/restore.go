package admin

import (
	"time"

	"hive/fsm"
)

// Types of the resources that can be restored from a backup.
const (
	RestoreInstance = "instance"
	RestoreVolume   = "volume"
	RestoreDatabase = "database"
	RestoreBucket   = "bucket"
	RestorePrefix   = "prefix"
	RestoreObject   = "object"
	RestoreSecret   = "secret"
)

// BackupSource selects the state to browse or to restore from.
type BackupSource struct {
	From   *BackupPlace `json:"from,omitempty"`   // nil: the location of the schedule
	Key    string       `json:"key"`              // the private backup key, which the node keeps only in memory
	Backup string       `json:"backup,omitempty"` // "": the latest
	Time   time.Time    `json:"time,omitzero"`    // zero: that of the backup
}

// BrowseRequest is the body of POST /v1/backup/browse.
type BrowseRequest struct {
	Source BackupSource `json:"source"`
	Path   string       `json:"path,omitempty"`  // BUCKET/PREFIX lists objects, and "" all other resources
	After  string       `json:"after,omitempty"` // Next of the previous page
}

// BackupContent is a page of what a backup contains.
type BackupContent struct {
	Backup    string          `json:"backup"`
	Time      time.Time       `json:"time"`
	HasData   bool            `json:"has_data"`
	Backups   []string        `json:"backups"` // all in the location, oldest first
	Resources []SavedResource `json:"resources"`
	Next      string          `json:"next,omitempty"`
}

// SavedResource is a resource in a backup.
type SavedResource struct {
	Type    string        `json:"type"`
	ID      string        `json:"id"`
	Name    string        `json:"name,omitempty"` // the tag
	Account fsm.AccountID `json:"account"`
	Size    int64         `json:"size,omitempty"` // bytes
}

// RestoreRequest is the body of POST /v1/backup/restores. Repeating it resumes the restore.
type RestoreRequest struct {
	Source      BackupSource `json:"source"`
	Type        string       `json:"type"`
	ID          string       `json:"id"`                   // or the name
	Account     string       `json:"account,omitempty"`    // its owner in the backup; needed if the name is ambiguous
	ToAccount   string       `json:"to_account,omitempty"` // "": the same, or the only one of another cluster
	As          string       `json:"as,omitempty"`         // the new name
	Subnet      string       `json:"subnet,omitempty"`     // for a database, the DB subnet group
	KMSKey      string       `json:"kms_key,omitempty"`    // replaces customer managed keys; "default": the AWS managed key
	SkipDamaged bool         `json:"skip_damaged,omitempty"`
}

// States of a RestoreJob.
const (
	RestoreOpening   = "opening"
	RestoreVerifying = "verifying"
	RestoreCopying   = "copying"
	RestoreCompleted = "completed"
	RestoreFailed    = "failed"
)

// RestoreJob is an element of GET /v1/backup/restores, which has the latest restores of this node.
type RestoreJob struct {
	ID       string        `json:"id"`
	Type     string        `json:"type"`
	Source   string        `json:"source"`
	Backup   string        `json:"backup,omitempty"`
	Started  time.Time     `json:"started"`
	State    string        `json:"state"`
	Account  fsm.AccountID `json:"account,omitempty"`
	Restored string        `json:"restored,omitempty"` // ID or name of the new resource
	Verified int64         `json:"verified_bytes"`
	Copied   int64         `json:"copied_bytes"`
	Read     int64         `json:"read_bytes"` // from the location, including metadata
	Objects  int           `json:"objects,omitempty"`
	Existing int           `json:"existing_objects,omitempty"` // that were left as they are
	Damaged  int           `json:"damaged_objects,omitempty"`
	Notes    []string      `json:"notes,omitempty"` // how the result differs from the original
	Error    string        `json:"error,omitempty"`
}

// Ended reports whether the job no longer runs.
func (j RestoreJob) Ended() bool { return j.State == RestoreCompleted || j.State == RestoreFailed }
