package fsm

// UsageDay is what an account has used on one day in UTC. It outlives the account, which may still have to be billed.
type UsageDay struct {
	Meta
	Name        string `cbor:"1,keyasint,omitempty"` // of the account
	VCPUSeconds int64  `cbor:"2,keyasint,omitempty"`
	MiBSeconds  int64  `cbor:"3,keyasint,omitempty"`
	// These are the day's highest measurements.
	ObjectBytes   int64 `cbor:"4,keyasint,omitempty"`
	OtherBytes    int64 `cbor:"5,keyasint,omitempty"` // logs, messages and databases' backups
	VolumeBytes   int64 `cbor:"6,keyasint,omitempty"` // as provisioned
	SnapshotBytes int64 `cbor:"7,keyasint,omitempty"` // by the sizes of their volumes
}

// CapacityDay is the cluster's usable space at the end of a day, in bytes.
type CapacityDay struct {
	Meta
	Usable int64 `cbor:"1,keyasint"`
	Free   int64 `cbor:"2,keyasint"`
}

var (
	// UsageDays has the key "2026-12-21/ACCOUNT".
	UsageDays = NewTable(Schema[string, UsageDay]{Name: "usage-day"})
	// CapacityDays has the key "2026-12-21".
	CapacityDays = NewTable(Schema[string, CapacityDay]{Name: "capacity-day"})
)
