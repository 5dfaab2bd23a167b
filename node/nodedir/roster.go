package nodedir

import (
	"fmt"
	"hash/crc32"
	"time"

	"hive/node/cluster"
)

// SavedRoster is the newest roster of this node's own state that lists the node.
type SavedRoster struct {
	cluster.Roster
	Signed *cluster.SignedRoster `json:"signed"` // nil until the node has seen itself in its state
	// Sum is the checksum of Roster. With a corrupt key hash, a member would consider itself replaced and stop forever.
	Sum uint32 `json:"crc32"`
}

func (r SavedRoster) checksum() uint32 {
	return crc32.ChecksumIEEE(fmt.Appendln(nil, r.Cluster, r.Era, r.Epoch, r.Members)) // fmt sorts maps
}

func (d Dir) WriteRoster(r SavedRoster) error {
	r.Sum = r.checksum()
	return d.WriteJSON(fileRoster, r)
}

// LoadRoster returns the saved roster. The file is derived: if it is missing or damaged, the settings tell at which
// epoch the node was a member.
func (d Dir) LoadRoster(cfg Config) *SavedRoster {
	var saved SavedRoster
	err := d.ReadJSON(fileRoster, &saved)
	if err == nil && saved.Sum == saved.checksum() && saved.Cluster == cfg.ClusterID {
		return &saved
	}
	known := cluster.Roster{Cluster: cfg.ClusterID, Era: cfg.Era}
	if b, err := d.Bundle(cfg); err == nil {
		known.Epoch = b.Epoch
	}
	return &SavedRoster{Roster: known}
}

// Supersede records in node.json that the node must not start again, and returns the reason.
func (d Dir) Supersede(era int64) (why string, err error) {
	why = "this node was removed from the cluster"
	err = d.WithConfigLock(func() error {
		cfg, err := d.LoadConfig()
		if err != nil {
			return err
		}
		if era > cfg.Era {
			why = "the cluster lost quorum and was recovered without this node at " +
				time.Unix(era, 0).UTC().Format(time.RFC3339)
		}
		why += fmt.Sprintf(": run `hive join` with a new token on this directory (%s). Its objects are preserved", d)
		cfg.Superseded = why
		return d.WriteJSON(FileNode, cfg)
	})
	return why, err
}
