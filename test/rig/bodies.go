package rig

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
)

// WholeBodies is an HTTP client for SDK clients that do not retry. The SDK closes a request's body as soon as the answer
// begins. If net/http is still reading the body then, it closes the connection in the middle of the answer.
type WholeBodies struct {
	Client *http.Client // nil means http.DefaultClient
}

// Do sends a request with a copy of its body.
func (w WholeBodies) Do(req *http.Request) (*http.Response, error) {
	if req.Body != nil {
		body, err := io.ReadAll(req.Body)
		if err != nil {
			return nil, err
		}
		req = req.Clone(req.Context())
		req.Body = io.NopCloser(bytes.NewReader(body))
	}
	return cmp.Or(w.Client, http.DefaultClient).Do(req)
}
