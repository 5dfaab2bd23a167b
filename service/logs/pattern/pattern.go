// Package pattern implements the filter patterns of CloudWatch Logs. Source: "Filter pattern syntax", Amazon CloudWatch Logs
// User Guide.
package pattern

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"hive/internal/budget"
)

// textTest compares a text with a part of a pattern.
type textTest func(m *budget.Meter, text string) bool

// Pattern is safe for concurrent use.
type Pattern struct {
	matcher
	// RegexpSize is the sum of the sizes of its regular expressions, which are compiled at their first use.
	RegexpSize int
}

type matcher interface {
	// Match returns the fields of an event that matches.
	Match(e *Event) (fields Fields, ok bool)
	// Has reports whether matching events can have a field, such as $size or $.latency.
	Has(field string) bool
}

// Fields are the parts of an event.
type Fields struct {
	Columns map[string]string // of a space-delimited event, by $name or $position
	object  any
}

// Get returns the text of a field.
func (f Fields) Get(field string) (string, bool) {
	if path, err := parseSelector(field); err == nil {
		for _, value := range path.in(nil, f.object) {
			return textOf(value)
		}
	}
	text, ok := f.Columns[field]
	return text, ok
}

func textOf(value any) (string, bool) {
	switch value := value.(type) {
	case string:
		return value, true
	case json.Number:
		return string(value), true
	case bool:
		return strconv.FormatBool(value), true
	}
	return "", false
}

// Event is a message, which is parsed at most once for all patterns.
type Event struct {
	text   string
	meter  *budget.Meter
	object func() any
	words  func() []word
}

// NewEvent returns the Event of a message, whose matches are charged to a meter.
func NewEvent(m *budget.Meter, text string) *Event {
	return &Event{text, m, sync.OnceValue(func() any { return objectIn(text) }), sync.OnceValue(func() []word { return wordsIn(text) })}
}

// Parse reads a pattern. An empty one matches everything.
func Parse(text string) (p *Pattern, err error) {
	text, p = strings.TrimSpace(text), new(Pattern)
	switch {
	case strings.HasPrefix(text, "{") && strings.HasSuffix(text, "}"):
		p.matcher, err = parseJSON(p, text[1:len(text)-1])
	case strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]"):
		p.matcher, err = parseColumns(p, text[1:len(text)-1])
	case strings.HasPrefix(text, "{"), strings.HasPrefix(text, "["):
		err = errors.New("its bracket is not closed")
	default:
		p.matcher, err = parseTerms(p, text)
	}
	return p, err
}

const (
	quotedText = `"(?:[^"\\]|\\.)*"`
	regexText  = `%(?:[^%\\]|\\.)+%`
)

// scan divides a text into tokens, between which there can be only white space.
func scan(token *regexp.Regexp, text string) (tokens []string, err error) {
	for text = strings.TrimSpace(text); text != ""; text = strings.TrimSpace(text) {
		next := token.FindString(text)
		if next == "" {
			return nil, fmt.Errorf("it is not valid from %.20q on", text)
		}
		tokens, text = append(tokens, next), text[len(next):]
	}
	return tokens, nil
}

var unescape = strings.NewReplacer(`\"`, `"`, `\\`, `\`)

// literal returns the text of a token without its quotes, or else its regular expression.
func (p *Pattern) literal(token string) (text string, re *budget.Regexp, err error) {
	switch {
	case token[0] == '"':
		return unescape.Replace(token[1 : len(token)-1]), nil, nil
	case len(token) > 2 && token[0] == '%' && token[len(token)-1] == '%':
		// As in AWS, which has no parentheses.
		if strings.ContainsAny(token, "()") {
			return "", nil, errors.New("a regular expression cannot have parentheses")
		}
		if re, err = budget.ParseRegexp(token[1 : len(token)-1]); err == nil {
			p.RegexpSize += re.Size
		}
		return "", re, err
	}
	return token, nil, nil
}
