package node

import (
	"net/http"
	"sync/atomic"

	"hive/node/internal/late"
	"hive/s3"
	"hive/shard"
)

// blobHolder holds the blob layer while it runs.
type blobHolder struct {
	store   late.Value[shard.Store]
	objects late.Value[s3.Service]
	handler atomic.Pointer[http.Handler]
}

// ServeHTTP forwards peers' requests. Before the store runs, it answers 503.
func (b *blobHolder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h := b.handler.Load(); h != nil {
		(*h).ServeHTTP(w, r)
		return
	}
	http.Error(w, late.ErrNotServing.Error(), http.StatusServiceUnavailable)
}
