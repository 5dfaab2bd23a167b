package operation

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// Page is what a listing was asked for: up to Max items whose key is after a key.
type Page struct {
	After string // key of the last item that the client has; "" from the start
	Max   int    // 0: all
}

// placed begins every token. The front door seals tokens and binds them to their request; this tells one that comes from an
// older version, or from no version at all, from a key.
const placed = "="

// Token is the token of the page behind the item of a key.
func Token(key string) *string {
	t := placed + key
	return &t
}

// After is the key that a token was made of; false when it was not made by Token.
func After(token string) (key string, ok bool) {
	key, ok = strings.CutPrefix(token, placed)
	return key, ok && key != ""
}

// Cut is the page of items, which are sorted by key, and the next page's token; nil when there is none.
func Cut[T any](p Page, items []T, key func(T) string) ([]T, *string) {
	if p.After != "" {
		items = items[sort.Search(len(items), func(i int) bool { return key(items[i]) > p.After }):]
	}
	if p.Max == 0 || len(items) <= p.Max {
		return items, nil
	}
	return slices.Clip(items[:p.Max]), Token(key(items[p.Max-1]))
}

// Page returns the page after a token, which is nil for the first one. Its size is limit, or else usual.
func (s *Steps) Page(token *string, limit *int32, usual int) (Page, error) {
	after, ok := After(aws.ToString(token))
	if token != nil && !ok {
		return Page{}, s.Service.BadPage
	}
	return Page{After: after, Max: cmp.Or(int(aws.ToInt32(limit)), usual)}, nil
}
