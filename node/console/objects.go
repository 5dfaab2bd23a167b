package console

import (
	"net/http"
	"time"
)

// harmless answers with the bytes of objects so that a browser runs nothing of them. They belong to users, and their pages would otherwise
// act as whoever looks at them.
func harmless(objects http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		objects.ServeHTTP(&sandboxed{ResponseWriter: w}, r)
	})
}

type sandboxed struct{ http.ResponseWriter }

// WriteHeader sets the policy last, because an object's headers are its owner's.
func (s *sandboxed) WriteHeader(status int) {
	h := s.Header()
	h.Set("Content-Security-Policy", "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data:; media-src data:")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Del("Set-Cookie")
	h.Set("Cache-Control", "private, no-store")
	s.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (s *sandboxed) Unwrap() http.ResponseWriter { return s.ResponseWriter }

// ShareRequest asks for a link to an object.
type ShareRequest struct {
	Bucket, Key string
	Version     string // "" for the newest
	Seconds     int    // how long the link works
}

// Shared is a link to an object.
type Shared struct {
	URL     string    `json:"url"`
	Expires time.Time `json:"expires"`
}

func (s *Server) share(w http.ResponseWriter, r *http.Request) {
	var in ShareRequest
	if !read(w, r, &in) {
		return
	}
	c, err := CallerOf(r.Context())
	if err == nil {
		var out Shared
		if out, err = s.cfg.Share(r.Context(), &c, in); err == nil {
			answer(w, out)
			return
		}
	}
	s.fault(w, err)
}
