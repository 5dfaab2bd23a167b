package fsm

// PushedKey is a public SSH key that EC2 Instance Connect offers to a guest for a short time.
type PushedKey struct {
	User    string `cbor:"1,keyasint"` // of the guest's system
	Key     string `cbor:"2,keyasint"` // an OpenSSH line without options and comment
	Caller  string `cbor:"3,keyasint"` // ARN of who has sent it
	Request string `cbor:"4,keyasint"`
	Until   int64  `cbor:"5,keyasint"` // Unix ms
}

// InstanceKeys has the keys that were pushed to one instance, the newest last. Those that have expired stay until the next push, or until the
// instance is terminated.
type InstanceKeys struct {
	Meta
	Keys []PushedKey `cbor:"1,keyasint"`
}

// PushedKeys has them by instance.
var PushedKeys = NewTable(Schema[InstanceID, InstanceKeys]{Name: "pushed-keys"})

// ValidAt returns the keys that have not expired at now (Unix ms).
func (x InstanceKeys) ValidAt(now int64) (out []PushedKey) {
	for _, k := range x.Keys {
		if now < k.Until {
			out = append(out, k)
		}
	}
	return out
}
