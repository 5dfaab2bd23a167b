package dbagent

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strconv"
	"strings"
)

// serve answers RDS until ctx ends.
func (a *agent) serve(ctx context.Context, l net.Listener) error {
	server := &http.Server{Handler: a.handler(), ReadTimeout: callTimeout, WriteTimeout: callTimeout, MaxHeaderBytes: 4 << 10}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })() // Serve reports the result
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func (a *agent) handler() http.Handler {
	mux := http.NewServeMux()
	route := func(pattern string, answer func(*http.Request) ([]byte, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if body, err := answer(r); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			} else {
				_, _ = w.Write(body) // the client notices a failure
			}
		})
	}
	route("GET /v1/status", func(*http.Request) ([]byte, error) { return json.Marshal(a.observed()) })
	route("PUT /v1/spec", accepting(a.accept))
	route("PUT /v1/exported", accepting(a.volume.setExported))
	route("GET /v1/logs", func(*http.Request) ([]byte, error) {
		logs, err := a.volume.logs()
		if err != nil {
			return nil, err
		}
		return json.Marshal(logs)
	})
	route("GET /v1/logs/{name}", func(r *http.Request) ([]byte, error) {
		offset, badOffset := strconv.ParseInt(r.FormValue("offset"), 10, 64)
		size, badSize := strconv.ParseInt(r.FormValue("size"), 10, 64)
		if err := errors.Join(badOffset, badSize); err != nil {
			return nil, err
		}
		return a.volume.readLog(LogPosition{r.PathValue("name"), offset}, size)
	})
	// Security groups may let other instances reach the port.
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hash := sha256.Sum256([]byte(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")))
		if subtle.ConstantTimeCompare(hash[:], a.boot.TokenHash) != 1 {
			http.Error(w, "invalid token", http.StatusUnauthorized)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

func accepting[T any](use func(T) error) func(*http.Request) ([]byte, error) {
	return func(r *http.Request) ([]byte, error) {
		var in T
		if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
			return nil, err
		}
		return nil, use(in)
	}
}
