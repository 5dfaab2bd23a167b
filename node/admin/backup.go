package admin

import "time"

// BackupPlace is where backups are: a directory, or a bucket of an S3 service.
type BackupPlace struct {
	Directory string `json:"directory,omitempty"`
	Endpoint  string `json:"endpoint,omitempty"` // URL
	Bucket    string `json:"bucket,omitempty"`
	Prefix    string `json:"prefix,omitempty"`
	Region    string `json:"region,omitempty"`
	AccessKey string `json:"access_key_id,omitempty"`
	SecretKey string `json:"secret_access_key,omitempty"` // only in a request
	CA        string `json:"ca,omitempty"`                // PEM
}

// BackupRecipient is the body of PUT /v1/backup/recipient, and of POST /v1/backup/tested, which reports that its
// private key has opened a backup.
type BackupRecipient struct {
	Recipient string `json:"recipient"`
}

// BackupRequest is the body of POST /v1/backups, which writes a backup now. The answer is a stream of Progress, and the last one has Made.
type BackupRequest struct {
	To   *BackupPlace `json:"to,omitempty"`   // nil: the place of the plan
	Data bool         `json:"data,omitempty"` // with the content of objects and volumes, which the plan may ask for too
	// TakeOver uses To although it belongs to another cluster, or has become empty.
	TakeOver bool `json:"take_over,omitempty"`
}

// Backup describes a backup.
type Backup struct {
	Name    string    `json:"name"`
	Cluster string    `json:"cluster_id"`
	Version string    `json:"version"`
	Created time.Time `json:"created"`
	Size    int64     `json:"size"`                    // bytes
	Held    float64   `json:"writes_held_ms"`          // how long changes waited, so that all states are of one moment
	Blobs   int       `json:"blobs,omitempty"`         // of the content of objects and volumes
	Missing int       `json:"missing_blobs,omitempty"` // that were deleted or lost before they could be read

	HasData bool `json:"has_data"` // false: it has only metadata

	Late []LateVolume `json:"late_volumes,omitempty"`
}

// LateVolume is a volume of which a backup has only a checkpoint that was written before it was begun.
type LateVolume struct {
	Volume string `json:"volume"`
	Cause  string `json:"cause"`
}

// BackupPlan is the answer of GET /v1/backup.
type BackupPlan struct {
	Recipient string    `json:"recipient,omitempty"`
	To        string    `json:"to,omitempty"`    // for people
	Every     int64     `json:"every,omitempty"` // seconds; 0: on request only
	Keep      int       `json:"keep,omitempty"`  // 0: all
	Data      bool      `json:"data,omitempty"`  // with the content of objects and volumes
	Last      string    `json:"last,omitempty"`  // name of the last backup at that place
	Done      time.Time `json:"done,omitzero"`   // the moment that it is of
	Size      int64     `json:"size,omitempty"`
	Failed    time.Time `json:"failed,omitzero"` // when the last attempt has failed
	Cause     string    `json:"cause,omitempty"`
	Suspended bool      `json:"suspended,omitempty"`    // To is the place of the original of this restored cluster
	Untested  bool      `json:"key_untested,omitempty"` // the private key of Recipient has not opened a backup yet
}

// Restored is the condition of a cluster that was restored from a backup. POST /v1/backup/promote ends its standby.
type Restored struct {
	From      string   `json:"former_cluster_id"`
	Standby   bool     `json:"standby"`
	Suspended []string `json:"suspended,omitempty"` // what the standby holds back, for people
	Unfilled  bool     `json:"unfilled"`            // content of objects or volumes is missing
	HasData   bool     `json:"has_data"`            // the backup has content
}

// BackupSchedule is the body of PUT /v1/backup. What it omits stays as it is.
type BackupSchedule struct {
	To    *BackupPlace `json:"to,omitempty"`
	Every *int64       `json:"every,omitempty"` // seconds; 0: on request only
	Data  *bool        `json:"data,omitempty"`  // with the content of objects and volumes
	Keep  *int         `json:"keep,omitempty"`  // 0: all
	// TakeOver uses To although it belongs to another cluster, or has become empty.
	TakeOver bool `json:"take_over,omitempty"`
}

// LostBlob is a line of the answer of GET /v1/backup/lost, which lists the blobs that cannot be read any more. The last line has Done or Error.
// As the parameter "blob" of POST /v1/backup/blobs, it names the blob whose content is the body, behind the 32 bytes of its key's hash.
type LostBlob struct {
	ID        string `json:"id,omitempty"`
	Partition uint16 `json:"partition,omitempty"`
	K         uint8  `json:"k,omitempty"`
	M         uint8  `json:"m,omitempty"`
	Size      int64  `json:"size,omitempty"`
	Done      bool   `json:"done,omitempty"`
	Error     string `json:"error,omitempty"`
}
