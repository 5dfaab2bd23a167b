package console

import (
	"net/http"
)

// operate passes on the requests of operators. Whoever may not operate the cluster gets none of them.
func (s *Server) operate(w http.ResponseWriter, r *http.Request) {
	c, err := CallerOf(r.Context())
	if err == nil {
		err = s.cfg.MayOperate(r.Context(), &c, r.Method != http.MethodGet)
	}
	if err != nil {
		s.fault(w, err)
		return
	}
	s.cfg.Operate(&c).ServeHTTP(w, r)
}
