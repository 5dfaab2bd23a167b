package protocol

import "context"

// Poller is the server's part in a long poll. The context that it returns also ends when the server stops. end is
// called when the wait is over.
type Poller func(context.Context) (waiting context.Context, end func())

type pollerKey struct{}

// WithPoller returns a context in which BeginPoll calls p.
func WithPoller(ctx context.Context, p Poller) context.Context {
	return context.WithValue(ctx, pollerKey{}, p)
}

// BeginPoll tells the server that a handler waits for an event on its client's behalf. The call then holds no seat, is
// not reported as slow, and does not delay a shutdown.
func BeginPoll(ctx context.Context) (waiting context.Context, end func()) {
	if p, ok := ctx.Value(pollerKey{}).(Poller); ok {
		return p(ctx)
	}
	return ctx, func() {}
}
