package awsd

import (
	"encoding/json"
	"net/http"
	"strings"
)

// The server's own pages, for load balancers and monitoring. No bucket is called "-".
const (
	pathHealth = "/-/healthz" // the server runs
	pathReady  = "/-/ready"   // and requests can be answered

	pathMetrics = "/-/metrics" // for Prometheus; Config.Metrics asks for a token
	pathLogin   = "/-/login"   // for `hive login`
)

// servePage answers a request for one of the server's own pages. It returns false if the request is for a service.
func (f *front) servePage(w http.ResponseWriter, r *http.Request) bool {
	if !strings.HasPrefix(r.URL.Path, "/-/") || r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	if bucketOf(r.Host, f.Domains()) != "" || f.siteOf(r.Host) != "" {
		return false // the path is a key
	}
	switch {
	case r.URL.Path == pathHealth, r.URL.Path == pathReady:
		f.answerHealth(w, r)
	case f.checkTLS(r) != nil:
		return false // refused like a request for a service
	case r.URL.Path == pathMetrics && f.Metrics != nil:
		f.Metrics.ServeHTTP(w, r)
	case strings.HasPrefix(r.URL.Path, pathLogin) && f.Login != nil:
		f.Login.ServeHTTP(w, r)
	default:
		return f.serveServicePage(w, r)
	}
	return true
}

func (f *front) serveServicePage(w http.ResponseWriter, r *http.Request) bool {
	for _, s := range f.Services {
		if s.Pages != nil && strings.HasPrefix(r.URL.Path, "/-/"+s.API.Service.Name+"/") {
			s.Pages.ServeHTTP(w, r)
			return true
		}
	}
	return false
}

// answerHealth reports that the server runs, or whether it can answer requests.
func (f *front) answerHealth(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	answer := struct {
		Status string `json:"status"`
		Reason string `json:"reason,omitempty"`
	}{Status: "ok"}
	if err := f.Ready(); err != nil && r.URL.Path == pathReady {
		answer.Status, answer.Reason = "unavailable", err.Error()
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(answer) // a client that has gone needs no answer
}
