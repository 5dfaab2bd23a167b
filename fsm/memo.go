package fsm

import "sync"

// Kept is a value that follows from some tables. It is computed again only when they have changed. It is for loops that look often.
type Kept[T any] struct {
	mu      sync.Mutex
	changed <-chan struct{} // nil: nothing is kept
	value   T
}

// Source is a Machine, or what gives access to one.
type Source interface {
	View(fn func(*View) error) error
	Changed(tables ...AnyTable) <-chan struct{}
}

// Get returns the value, which compute reads from tables. An error is not kept.
func (k *Kept[T]) Get(from Source, compute func(*View) (T, error), tables ...AnyTable) (T, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	select {
	case <-k.changed:
		k.changed = nil
	default:
	}
	if k.changed != nil {
		return k.value, nil
	}
	changed := from.Changed(tables...)
	err := from.View(func(v *View) (err error) {
		k.value, err = compute(v)
		return err
	})
	if err == nil {
		k.changed = changed
	}
	return k.value, err
}
