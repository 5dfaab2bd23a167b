package fsm

// Ids of the Reachability Analyzer.
type (
	InsightsPathID     string // "nip-…"
	InsightsAnalysisID string // "nia-…"
)

// InsightsPath is a way through the networks that an account wants analysed.
type InsightsPath struct {
	Meta
	ID      InsightsPathID `cbor:"1,keyasint"`
	Account AccountID      `cbor:"2,keyasint"`
	// Source and Destination are ids of instances, interfaces or internet gateways. A path can have an address as its only destination.
	Source        string      `cbor:"3,keyasint"`
	Destination   string      `cbor:"4,keyasint,omitempty"`
	SourceIP      string      `cbor:"5,keyasint,omitempty"`
	DestinationIP string      `cbor:"6,keyasint,omitempty"`
	Protocol      string      `cbor:"7,keyasint"`           // tcp or udp
	Port          int32       `cbor:"8,keyasint,omitempty"` // of the destination; 0: any
	AtSource      *PathFilter `cbor:"9,keyasint,omitempty"`
	AtDestination *PathFilter `cbor:"10,keyasint,omitempty"`
	Created       int64       `cbor:"11,keyasint"` // Unix ms
}

// PathFilter says which packets a path is about.
type PathFilter struct {
	Source           string     `cbor:"1,keyasint,omitempty"` // an IPv4 address
	Destination      string     `cbor:"2,keyasint,omitempty"` // an IPv4 address
	SourcePorts      *PortRange `cbor:"3,keyasint,omitempty"`
	DestinationPorts *PortRange `cbor:"4,keyasint,omitempty"`
}

// PortRange is a range of ports with both of its ends.
type PortRange struct {
	From int32 `cbor:"1,keyasint"`
	To   int32 `cbor:"2,keyasint"`
}

// InsightsAnalysis is what was found out about a path at one time.
type InsightsAnalysis struct {
	Meta
	ID      InsightsAnalysisID `cbor:"1,keyasint"`
	Account AccountID          `cbor:"2,keyasint"`
	Path    InsightsPathID     `cbor:"3,keyasint"`
	Started int64              `cbor:"4,keyasint"` // Unix ms
	Trace   Trace              `cbor:"5,keyasint"`
	Failure string             `cbor:"6,keyasint,omitempty"` // why there is no Trace
	Through []string           `cbor:"7,keyasint,omitempty"` // ARNs of resources that a path must lead through to count
}

// Tables of the Reachability Analyzer.
var (
	InsightsPaths = NewTable(Schema[InsightsPathID, InsightsPath]{
		Name: "network-insights-path", Owner: func(x *InsightsPath) AccountID { return x.Account },
		Is: Resource{
			Type: "network-insights-path", Prefix: "nip", Service: "ec2", Trail: "AWS::EC2::NetworkInsightsPath", Quota: "network-insights-paths", Limit: 100,
			Event: "Network Insights Path",
		},
	})
	InsightsAnalyses = NewTable(Schema[InsightsAnalysisID, InsightsAnalysis]{
		Name: "network-insights-analysis", Owner: func(x *InsightsAnalysis) AccountID { return x.Account },
		Is: Resource{
			Type: "network-insights-analysis", Prefix: "nia", Service: "ec2", Trail: "AWS::EC2::NetworkInsightsAnalysis", Quota: "network-insights-analyses",
			Limit: 1_000, Event: "Network Insights Analysis", Needs: []string{"network-insights-path"},
		},
		Indexes: []TableIndex[InsightsAnalysis]{{ByInsightsPath, func(x *InsightsAnalysis) []string { return Under(x.Path) }}},
	})
)
