package dns

import (
	"hash/maphash"
	"net/netip"
	"time"

	"golang.org/x/time/rate"
)

// Limits on the bytes by which the UDP responses to one network exceed their queries.
const (
	excessPerSecond = 4 << 10
	excessBurst     = 16 << 10
)

// responseLimit keeps queries with a forged source from being amplified. A client over the limit gets a truncated
// response no larger than its query, and retries over TCP. Networks share a fixed number of buckets, to bound memory.
type responseLimit struct {
	seed    maphash.Seed
	buckets [256]*rate.Limiter
}

func newResponseLimit() *responseLimit {
	l := &responseLimit{seed: maphash.MakeSeed()}
	for i := range l.buckets {
		l.buckets[i] = rate.NewLimiter(excessPerSecond, excessBurst)
	}
	return l
}

// allow charges the client's network for a response that is excess bytes larger than its query.
func (l *responseLimit) allow(client netip.Addr, excess int) bool {
	bits := 24
	if client = client.Unmap(); client.Is6() {
		bits = 56
	}
	hash := maphash.Comparable(l.seed, netip.PrefixFrom(client, bits).Masked())
	return excess <= 0 || l.buckets[hash%uint64(len(l.buckets))].AllowN(time.Now(), excess)
}
