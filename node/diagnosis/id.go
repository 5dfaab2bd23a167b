package diagnosis

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"hive/fsm"
	"hive/node/admin"
)

// NodeDown is the kind of a suspect or dead node's problem.
const NodeDown = "node-down"

// Kinds of the problems that only a node's own status shows.
const (
	localRaft       = "raft-log-hangs"
	localCorruption = "corrupt-shards"
	localWarning    = "node-warning"
)

func id(kind string, subjects ...any) string {
	for _, subject := range subjects {
		if text := fmt.Sprint(subject); text != "" {
			kind += "/" + strings.TrimPrefix(text, "/")
		}
	}
	return kind
}

func troubleID(node fsm.NodeID, t admin.Trouble) string {
	return id(t.Kind, node, t.Copy, t.Disk, t.Worker)
}

func warningID(node fsm.NodeID, text string) string {
	if strings.HasPrefix(text, "this node") {
		return id(localWarning, node)
	}
	return id("warning", crc32.ChecksumIEEE([]byte(text)))
}

// Kind returns the first part of the ID.
func (p Problem) Kind() string {
	kind, _, _ := strings.Cut(p.ID, "/")
	return kind
}

// IsAbout reports whether the problem is that of a node.
func (p Problem) IsAbout(node fsm.NodeID) bool {
	return strings.HasPrefix(p.ID+"/", id(p.Kind(), node)+"/")
}

// Local reports whether the status of other nodes lacks the problem. Its texts then speak of "this node".
func (p Problem) Local() bool {
	return slices.Contains([]string{localRaft, localCorruption, localWarning}, p.Kind())
}
