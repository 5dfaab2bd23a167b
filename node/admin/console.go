package admin

import "time"

// ConsoleLink opens the web console.
type ConsoleLink struct {
	URL   string    `json:"url"`
	Link  string    `json:"link"` // signs in as an operator, once
	Until time.Time `json:"until"`
}
