package admin

import "time"

// ConsoleLink opens the web console.
type ConsoleLink struct {
	URL   string    `json:"url"`
	Link  string    `json:"link"` // signs in as an operator, once
	Until time.Time `json:"until"`
	// NodeLink is the same link at the node's own address, if Link is at the cluster's endpoint.
	NodeLink string `json:"node_link,omitempty"`
}
