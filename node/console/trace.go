package console

import "net/http"

// trace answers ?from=END&to=END&port=PORT. An end is an instance, an interface, or "internet".
func (s *Server) trace(w http.ResponseWriter, r *http.Request) {
	c, err := CallerOf(r.Context())
	if err == nil {
		q := r.URL.Query()
		var out any
		if out, err = s.cfg.Trace(r.Context(), &c, q.Get("from"), q.Get("to"), q.Get("port")); err == nil {
			answer(w, out)
			return
		}
	}
	s.fault(w, err)
}
