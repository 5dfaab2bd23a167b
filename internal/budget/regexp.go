package budget

import (
	"io"
	"regexp"
	"regexp/syntax"
	"strings"
	"sync"
)

const (
	// MaxRegexpSize is the size of the expressions that a new pattern may have. It has room for two like .{0,1000}.
	MaxRegexpSize = 5000
	// BytesPerSize is about the memory that an expression takes for each unit of its size.
	BytesPerSize = 200
)

// Regexp is a regular expression whose size is known before it is compiled. It is safe for concurrent use.
type Regexp struct {
	// Size is about the number of its instructions, each of which may run for every byte of a text.
	Size int

	compiled func() *regexp.Regexp
}

// newRegexp takes an expression that has been parsed, which is the only step of compiling that can fail.
func newRegexp(expr string, size int) *Regexp {
	return &Regexp{size, sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })}
}

// ParseRegexp checks an expression without expanding its repetitions.
func ParseRegexp(expr string) (*Regexp, error) {
	tree, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if size := SizeOf(tree); size <= MaxRegexpSize || tree.Op != syntax.OpConcat {
		return newRegexp(expr, size), nil
	}
	// What is optional at either end does not decide whether a text contains a match.
	for len(tree.Sub) > 1 && optional(tree.Sub[0]) {
		tree.Sub = tree.Sub[1:]
	}
	for len(tree.Sub) > 1 && optional(tree.Sub[len(tree.Sub)-1]) {
		tree.Sub = tree.Sub[:len(tree.Sub)-1]
	}
	expr = tree.String()
	if tree, err = syntax.Parse(expr, syntax.Perl); err != nil {
		return nil, err
	}
	return newRegexp(expr, SizeOf(tree)), nil
}

func optional(re *syntax.Regexp) bool {
	return re.Op == syntax.OpStar || re.Op == syntax.OpQuest || re.Op == syntax.OpRepeat && re.Min == 0
}

// SizeOf returns the Regexp.Size of a parsed expression.
func SizeOf(re *syntax.Regexp) (size int) {
	for _, sub := range re.Sub {
		size += SizeOf(sub)
	}
	switch re.Op {
	case syntax.OpLiteral:
		return len(re.Rune)
	case syntax.OpCharClass:
		return 1 + len(re.Rune)/128
	case syntax.OpRepeat:
		return (size + 1) * max(re.Min, re.Max, 1)
	}
	return size + 1
}

// maxUninterrupted is the number of steps up to which a text is matched in one go, which is faster.
const maxUninterrupted = 1 << 20

// Match reports whether a text contains a match.
func (r *Regexp) Match(m *Meter, text string) bool {
	steps := r.Size * (len(text) + 1)
	if !m.Spend(min(steps, maxUninterrupted)) {
		return false
	}
	if steps <= maxUninterrupted {
		return r.compiled().MatchString(text)
	}
	return r.compiled().MatchReader(meteredText{strings.NewReader(text), m, r.Size})
}

// meteredText ends when its Meter refuses, which is the only way to interrupt package regexp.
type meteredText struct {
	text  *strings.Reader
	meter *Meter
	steps int
}

func (t meteredText) ReadRune() (rune, int, error) {
	if !t.meter.Spend(t.steps) {
		return 0, 0, io.EOF
	}
	return t.text.ReadRune()
}
