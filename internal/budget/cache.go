package budget

import "sync"

// The bytes that a Cache holds.
const (
	maxPerTenant = 16 << 20
	maxCached    = 8 * maxPerTenant
)

// Cache keeps compiled patterns. A tenant that has too many compiles them again, on its own time. The zero value is ready
// for use.
type Cache[V any] struct {
	mu      sync.Mutex // guards the fields below
	tenants map[string]*shelf[V]
	bytes   int
}

type shelf[V any] struct {
	entries map[string]entry[V]
	bytes   int
}

type entry[V any] struct {
	value V
	bytes int
}

// Get returns what Put has stored, unless it has been evicted.
func (c *Cache[V]) Get(tenant, key string) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.tenants[tenant]; s != nil {
		e, ok := s.entries[key]
		return e.value, ok
	}
	return value, false
}

// Put stores a value that takes the given memory, unless that is more than a tenant may have.
func (c *Cache[V]) Put(tenant, key string, value V, bytes int) {
	if bytes += len(key) + 128; bytes > maxPerTenant {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tenants == nil {
		c.tenants = map[string]*shelf[V]{}
	}
	if c.tenants[tenant] == nil {
		c.tenants[tenant] = &shelf[V]{entries: map[string]entry[V]{}}
	}
	own := c.tenants[tenant]
	if _, ok := own.entries[key]; ok {
		return
	}
	for own.bytes+bytes > maxPerTenant {
		c.evictLocked(own)
	}
	for c.bytes+bytes > maxCached {
		largest := own
		for _, s := range c.tenants {
			if s.bytes > largest.bytes {
				largest = s
			}
		}
		c.evictLocked(largest)
	}
	own.entries[key], own.bytes, c.bytes = entry[V]{value, bytes}, own.bytes+bytes, c.bytes+bytes
}

// evictLocked removes a random entry. Patterns are used in cycles, in which the least recently used is needed next.
func (c *Cache[V]) evictLocked(s *shelf[V]) {
	for key, e := range s.entries {
		delete(s.entries, key)
		s.bytes, c.bytes = s.bytes-e.bytes, c.bytes-e.bytes
		return
	}
}
