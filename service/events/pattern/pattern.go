// Package pattern selects events by an EventBridge event pattern or by a glob on the event's subject. It is pure: the
// result depends only on the pattern and the event.
package pattern

import (
	"errors"
	"fmt"
	"strings"

	"hive/internal/match"
)

// ErrInvalid means that a text is not a valid pattern.
var ErrInvalid = errors.New("invalid event pattern")

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
}

// maxLength bounds a pattern. EventBridge accepts 2048 characters.
const maxLength = 16 << 10

// Pattern is a parsed pattern.
type Pattern struct {
	glob []string // tokens of a glob; nil for an event pattern
	rule *match.Rule
}

// Parse parses an EventBridge event pattern ("Amazon EventBridge event patterns": a JSON object) or a glob on the
// subject. A glob consists of words separated by dots. In a word, * matches any characters and ? matches one. The word
// ** matches any number of words, and > at the end matches the rest. Parse returns ErrInvalid.
func Parse(text string) (*Pattern, error) {
	text = strings.TrimSpace(text)
	switch {
	case text == "":
		return nil, invalid("it is empty")
	case len(text) > maxLength:
		return nil, invalid("it has more than %d characters", maxLength)
	case text[0] != '{':
		return parseGlob(text)
	}
	rule, err := match.Compile(text, match.EventBridge)
	if err != nil {
		return nil, invalid("%v", err)
	}
	return &Pattern{rule: rule}, nil
}

// Match reports whether the pattern selects an event. event is its JSON, which a glob does not need. An event pattern
// never matches invalid JSON. It needs no meter, because the cluster's own events are small.
func (p *Pattern) Match(subject string, event []byte) bool {
	if p.glob != nil {
		return matchTokens(p.glob, strings.Split(subject, "."))
	}
	members, err := match.Decode(event)
	match.Nest(members)
	return err == nil && p.rule.Match(nil, members)
}
