package node

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"hive/s3"
	"hive/shard"
)

// blobHolder holds the blob layer while it runs.
type blobHolder struct {
	store   atomic.Pointer[shard.Store]
	objects atomic.Pointer[s3.Service]
	handler atomic.Pointer[http.Handler]
}

// ServeHTTP forwards peers' requests. Before the store runs, it answers 503.
func (b *blobHolder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h := b.handler.Load(); h != nil {
		(*h).ServeHTTP(w, r)
		return
	}
	http.Error(w, errNotServing.Error(), http.StatusServiceUnavailable)
}

// errNotServing is the answer of a node whose services do not run.
var errNotServing = errors.New("the services of this node do not run yet: try again in a moment")

// servicesWithin is how long an operator's command waits for the services of a node that has just started.
const servicesWithin = 30 * time.Second

// started returns a service that runs from the start of a node on, and waits for it if the node has just started.
func started[T any](ctx context.Context, service *atomic.Pointer[T]) (*T, error) {
	limit := time.After(servicesWithin)
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		if s := service.Load(); s != nil {
			return s, nil
		}
		select {
		case <-tick.C:
		case <-limit:
			return nil, errNotServing
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
