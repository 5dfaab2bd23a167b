package admin

// NodeDisk is a disk of this node that has shards of objects and volumes. GET /v1/disks lists them.
type NodeDisk struct {
	Dir   string `json:"dir"`
	ID    string `json:"disk_id,omitempty"` // "" for the node's own directory
	State string `json:"state"`
	Cause string `json:"cause,omitempty"` // for people: why the disk is not in use
	// In bytes: its shards, and the file system as in Disk.
	Shards  int64 `json:"shards"`
	Total   int64 `json:"total"`
	Free    int64 `json:"free"`
	Reserve int64 `json:"reserve"`
	// Shared says that another disk of the node is on the same file system, so that they are lost together.
	Shared bool `json:"shared,omitempty"`
}

// States of a NodeDisk.
const (
	DiskServes  = "in use"
	DiskFull    = "full"
	DiskHangs   = "hangs"
	DiskFails   = "fails"   // it takes no writes until the daemon is restarted
	DiskLeaving = "leaving" // its shards go to the other disks
	DiskLost    = "lost"    // it is not there, or was given up. Its shards are made again on the others
)

// DiskChange is the body of POST /v1/disks. The answer lists the disks. A disk that is removed is in the list until it is empty.
type DiskChange struct {
	Action string `json:"action"` // add or remove
	Dir    string `json:"dir"`
	Plan   bool   `json:"plan,omitempty"` // only check whether it can be done
}

// Actions of a DiskChange.
const (
	DiskAdd    = "add"
	DiskRemove = "remove"
)
