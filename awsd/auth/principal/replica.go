package principal

// These headers of a request fill in Replica. Other S3 services ignore them.
const (
	ReplicaVersionHeader  = "X-Hive-Replica-Version"
	ReplicaModifiedHeader = "X-Hive-Replica-Modified" // Unix ms
	ReplicaOwnerHeader    = "X-Hive-Replica-Owner"    // "Destination"
)
