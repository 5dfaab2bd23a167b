package admin

import "hive/fsm"

// Key is a kind of the cluster's keys. GET /v1/keys returns them all.
type Key struct {
	Kind        fsm.KeyKind  `json:"kind"`
	Fingerprint string       `json:"fingerprint,omitempty"` // of the key in use
	Created     int64        `json:"created"`               // Unix seconds
	Ends        int64        `json:"ends,omitempty"`        // Unix seconds; when the first certificate ends
	Rotation    *KeyRotation `json:"rotation,omitempty"`    // while it is rotated

	// Kept is set in the answer of POST /v1/keys if the request starts no rotation, because the last one has not ended.
	Kept bool `json:"kept,omitempty"`
}

// KeyRotation tells how far the rotation of a key is.
type KeyRotation struct {
	Began int64        `json:"began"` // Unix seconds
	Step  string       `json:"step"`  // for people
	Done  int          `json:"steps_done"`
	Of    int          `json:"steps"`
	Waits []fsm.NodeID `json:"waits_for"` // nodes that have not carried out the step
	Down  []fsm.NodeID `json:"down"`      // of these, those that do not run
	// Until is when the old key ends. Until then it only opens sessions, and all else is done. In Unix seconds; 0: there is more to do.
	Until int64 `json:"until,omitempty"`
	// Again says that another rotation follows this one.
	Again bool `json:"again,omitempty"`
	// KeepsSessions says that the old key stays for its sessions. Another rotation needs KeyChange.EndSessions.
	KeepsSessions bool `json:"keeps_sessions,omitempty"`
}

// KeyChange is the body of POST /v1/keys, which begins rotations.
type KeyChange struct {
	Kinds []fsm.KeyKind `json:"kinds"`
	// EndSessions ends the sessions that the old seal key has sealed. Without it, that key opens them until they have ended.
	EndSessions bool `json:"end_sessions,omitempty"`
}
