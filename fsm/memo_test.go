package fsm

import (
	"errors"
	"testing"
)

type countedSource struct {
	*changes
	views int
}

func (s *countedSource) View(fn func(*View) error) error { s.views++; return fn(nil) }

func (s *countedSource) Changed(tables ...AnyTable) <-chan struct{} { return s.next(tables...) }

func TestAValueIsKeptUntilItsTablesChange(t *testing.T) {
	t.Parallel()
	from := &countedSource{changes: &changes{}}
	var k Kept[int]
	get := func(fails error) (int, error) {
		return k.Get(from, func(*View) (int, error) { return from.views, fails }, Members)
	}
	broken := errors.New("broken")
	for _, step := range []struct {
		what    string
		written map[string]bool
		fails   error
		want    int
	}{
		{"a failure", nil, broken, 1},
		{"after a failure", nil, nil, 2},
		{"nothing has changed", nil, nil, 2},
		{"another table", map[string]bool{Volumes.String(): true}, nil, 2},
		{"its table", map[string]bool{Members.String(): true}, nil, 3},
		{"kept again", nil, nil, 3},
	} {
		if step.written != nil {
			from.tell(step.written)
		}
		got, err := get(step.fails)
		if !errors.Is(err, step.fails) || err == nil && got != step.want {
			t.Errorf("%s: got %d, %v; want %d, %v", step.what, got, err, step.want, step.fails)
		}
	}
	from.tell(nil) // a snapshot was restored
	if got, err := get(nil); err != nil || got != 4 {
		t.Errorf("after a restore: got %d, %v", got, err)
	}
}
