package admin

// ScrapeTokenRequest is the body of POST /v1/metrics/token.
type ScrapeTokenRequest struct {
	Rotate bool `json:"rotate"` // makes another token; the old one is refused from then on
}

// ScrapeToken is its answer: what monitoring needs to read the metrics of all nodes.
type ScrapeToken struct {
	Token   string         `json:"token"`
	CA      string         `json:"ca"` // certificate of the cluster, PEM
	Targets []ScrapeTarget `json:"targets"`
}

// ScrapeTarget is a node with an AWS port.
type ScrapeTarget struct {
	Node string `json:"node_id"`
	Addr string `json:"address"` // host:port
	Zone string `json:"zone"`
}
