package fsm

// InventoryRun tells for which day or week the last inventory of a bucket was delivered.
type InventoryRun struct {
	Meta
	Period int64 `cbor:"1,keyasint"` // number of the day or week
	Day    int64 `cbor:"2,keyasint"` // how long a day was, in ms
}

// InventoryRuns has a record for each configuration of an inventory that was delivered, and is removed with it.
var InventoryRuns = NewTable(Schema[BucketConfigKey, InventoryRun]{Name: "inventory-run"})
