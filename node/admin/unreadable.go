package admin

import (
	"fmt"
	"strings"

	"hive/fsm"
)

// Unreadable is an object, a volume or a snapshot whose data cannot be read, because too few shards of it are there.
type Unreadable struct {
	Kind    string         `json:"kind"`              // object, volume, snapshot, or the type of Of
	ID      string         `json:"id,omitempty"`      // unless it is an object
	Account fsm.AccountID  `json:"account,omitempty"` // unless it is an object
	Bucket  fsm.BucketName `json:"bucket,omitempty"`
	Key     string         `json:"key,omitempty"`
	Version fsm.VersionID  `json:"version,omitempty"`
	Size    int64          `json:"size,omitempty"` // of the object
	Blobs   int            `json:"blobs"`          // that it has
	Missing int            `json:"missing"`        // of them
	Lost    bool           `json:"lost"`           // no node that is away has what is missing
	Of      *Holder        `json:"of,omitempty"`
}

// Holder is a tenant's resource for which a service keeps data.
type Holder struct {
	Account fsm.AccountID `json:"account"`
	Service string        `json:"service"`
	Type    string        `json:"type"` // such as "queue"
	Name    string        `json:"name"`
	Content string        `json:"content"` // such as "messages"
}

// HolderOf converts a holder.
func HolderOf(h fsm.Holder) Holder { return Holder{h.Account, h.Service, h.Type, h.Name, h.Content} }

func (h Holder) String() string {
	return fmt.Sprintf("%s of %s %q of account %s", h.Content, strings.ReplaceAll(h.Type, "-", " "), h.Name, h.Account)
}

// UnreadableLine is a line of the answer of GET /v1/unreadable. The last one has Done or Error.
type UnreadableLine struct {
	*Unreadable
	Checked int    `json:"checked,omitempty"` // objects, versions and blobs of volumes until now
	Done    bool   `json:"done,omitempty"`
	Error   string `json:"error,omitempty"`
}
