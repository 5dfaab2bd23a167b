package policy

import (
	"strings"
	"unicode/utf8"
)

// glob is a pattern without variables. * matches any text and ? any character. The type is small, because a decision goes through
// hundreds of them.
type glob struct {
	shape shape
	head  string // text before the first wildcard
	tail  string // text after the last wildcard
	rest  *rest  // nil for the shapes exact and around
}

// rest is the part of a glob that is needed only after head and tail match.
type rest struct {
	middle []string // texts between the stars; only for the shape stars
	text   string   // the whole pattern; only for the shape general
}

type shape uint8

const (
	exact   shape = iota // head only
	around               // head, one *, tail
	stars                // head, *, texts with * between them, *, tail
	general              // contains a ?
)

// Wildcards in a compiled pattern. Neither byte occurs in UTF-8.
const (
	star     = '\xff'
	question = '\xfe'
)

const starText = "\xff"

// newGlob compiles a pattern with these wildcards.
func newGlob(text string) glob {
	first := indexWildcard(text)
	if first < 0 {
		return glob{head: text}
	}
	last := len(text) - 1
	for text[last] < question {
		last--
	}
	g := glob{shape: around, head: text[:first], tail: text[last+1:]}
	switch {
	case strings.IndexByte(text, question) >= 0:
		g.shape, g.rest = general, &rest{text: text}
	case first != last:
		g.shape, g.rest = stars, &rest{middle: strings.Split(text[first+1:last], starText)}
	}
	return g
}

func indexWildcard(s string) int {
	for i := range len(s) {
		if s[i] >= question {
			return i
		}
	}
	return -1
}

func (g *glob) match(s string) bool {
	if g.shape == exact {
		return s == g.head
	}
	if len(s) < len(g.head)+len(g.tail) || !strings.HasPrefix(s, g.head) || !strings.HasSuffix(s, g.tail) {
		return false
	}
	switch g.shape {
	case around:
		return true
	case stars: // the leftmost match of each text leaves the most for the next one
		s = s[len(g.head) : len(s)-len(g.tail)]
		for _, text := range g.rest.middle {
			at := strings.Index(s, text)
			if at < 0 {
				return false
			}
			s = s[at+len(text):]
		}
		return true
	}
	return matchBytes(g.rest.text, s)
}

// matchBytes matches s in one pass and goes back only to the last *. The worst case takes len(pattern) × len(s) steps.
func matchBytes[P string | []byte](pattern P, s string) bool {
	p, back, mark := 0, -1, 0 // position in pattern; position after the last *; position in s that it tried last
	for i := 0; i < len(s); {
		switch {
		case p < len(pattern) && pattern[p] == s[i] && s[i] < question:
			p++
			i++
		case p < len(pattern) && pattern[p] == star:
			p++
			back, mark = p, i
		case p < len(pattern) && pattern[p] == question:
			_, size := utf8.DecodeRuneInString(s[i:])
			p++
			i += size
		case back >= 0:
			mark++
			for mark < len(s) && !utf8.RuneStart(s[mark]) {
				mark++
			}
			p, i = back, mark
		default:
			return false
		}
	}
	for p < len(pattern) && pattern[p] == star {
		p++
	}
	return p == len(pattern)
}
