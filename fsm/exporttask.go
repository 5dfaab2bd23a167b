package fsm

// ExportTask is the export of an image to a file in a bucket.
type ExportTask struct {
	Meta
	ID          string    `cbor:"1,keyasint"` // "export-ami-…"
	Account     AccountID `cbor:"2,keyasint"`
	Image       ImageID   `cbor:"3,keyasint"`
	Node        NodeID    `cbor:"4,keyasint"` // the node that runs the export
	Status      string    `cbor:"5,keyasint"` // active, completed, deleted (EC2's word for cancelled and failed)
	Progress    int       `cbor:"6,keyasint,omitempty"`
	Message     string    `cbor:"7,keyasint,omitempty"`
	Format      string    `cbor:"8,keyasint"` // VMDK, VHD, RAW
	Bucket      string    `cbor:"9,keyasint"`
	Prefix      string    `cbor:"10,keyasint,omitempty"`
	Description string    `cbor:"11,keyasint,omitempty"`
	Created     int64     `cbor:"12,keyasint"` // Unix ms
}

// ExportTasks are the exports of all accounts.
var ExportTasks = NewTable(Schema[string, ExportTask]{
	Name: "export-task", Owner: func(x *ExportTask) AccountID { return x.Account },
	Is:      Resource{Type: "export-image-task", Prefix: "export", Service: "ec2"},
	Indexes: []TableIndex[ExportTask]{{ByState, func(x *ExportTask) []string { return Under(x.Status) }}},
})
