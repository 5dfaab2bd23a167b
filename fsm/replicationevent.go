package fsm

// ReplicaTold is a notice about a copy that the worker decides to give. Only rules with metrics have any.
type ReplicaTold struct {
	Event string `cbor:"1,keyasint"`           // as in S3's event "s3:Replication:EVENT"
	Rule  string `cbor:"2,keyasint,omitempty"` // id of the replication rule
	Why   string `cbor:"3,keyasint,omitempty"` // AWS's name for the reason of a failure
}

func (w *Writer) tellReplica(id ObjectID, o *Object, to BucketName, told *ReplicaTold) {
	w.tellObject(id, o, "Hive Object Replication", map[string]string{
		"object.size#": number(o.Size), "object.etag": o.ETag(), "event": told.Event, "replication-rule-id": told.Rule,
		"destination-bucket": "arn:aws:s3:::" + string(to), "request-time#": number(o.Modified), "failure-reason": told.Why,
	})
}

// LateReplica is a copy that is due for longer than its rule permits.
type LateReplica struct {
	Copy ReplicaKey  `cbor:"1,keyasint"`
	Told ReplicaTold `cbor:"2,keyasint"`
}

// TellLateReplicas records notices about copies that are late. Each copy has one at most.
type TellLateReplicas struct {
	Late []LateReplica `cbor:"1,keyasint"`
}

func (c *TellLateReplicas) Check(*View) error { return nil }

func (c *TellLateReplicas) Record(w *Writer) {
	for i := range c.Late {
		x := &c.Late[i]
		due, ok := DueReplicas.Get(&w.View, x.Copy)
		bucket, to, key, version := x.Copy.Split()
		id := NewObjectID(bucket, key)
		o, exists := ExactVersion(&w.View, id, version)
		if !ok || due.Late || !exists {
			continue
		}
		due.Late = true
		DueReplicas.Put(w, x.Copy, due)
		w.tellReplica(id, &o, to, &x.Told)
	}
}
