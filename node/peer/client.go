package peer

import "net/http"

// NewClient returns a client of the internal HTTP API for a process without a port. It keeps no connections.
func NewClient(cfg Config) *http.Client {
	transport := (&Port{cfg: cfg}).newCalls().http
	transport.DisableKeepAlives = true
	return &http.Client{Transport: transport}
}
