package admin

import "hive/fsm"

// Unreadable is an object, a volume or a snapshot whose data cannot be read, because too few shards of it are there.
type Unreadable struct {
	Kind    string         `json:"kind"`              // object, volume or snapshot
	ID      string         `json:"id,omitempty"`      // of the volume or snapshot
	Account fsm.AccountID  `json:"account,omitempty"` // of the volume or snapshot
	Bucket  fsm.BucketName `json:"bucket,omitempty"`
	Key     string         `json:"key,omitempty"`
	Version fsm.VersionID  `json:"version,omitempty"`
	Size    int64          `json:"size,omitempty"` // of the object
	Blobs   int            `json:"blobs"`          // that it has
	Missing int            `json:"missing"`        // of them
	Lost    bool           `json:"lost"`           // no node that is away has what is missing
}

// UnreadableLine is a line of the answer of GET /v1/unreadable. The last one has Done or Error.
type UnreadableLine struct {
	*Unreadable
	Checked int    `json:"checked,omitempty"` // objects, versions and blobs of volumes until now
	Done    bool   `json:"done,omitempty"`
	Error   string `json:"error,omitempty"`
}
