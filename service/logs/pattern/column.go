package pattern

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"hive/internal/budget"
)

// word is a field of a space-delimited event. Text in quotes or square brackets is one word.
type word struct {
	text string
	at   int // in the message
}

var wordText = regexp.MustCompile(`"[^"]*"|\[[^\]]*\]|\S+`)

// maxWords bounds the cost of an event. The last word has the rest of it.
const maxWords = 1000

func wordsIn(message string) (words []word) {
	for _, span := range wordText.FindAllStringIndex(message, maxWords) {
		text := message[span[0]:span[1]]
		if ends := text[:1] + text[len(text)-1:]; len(text) > 1 && (ends == `""` || ends == "[]") {
			text = text[1 : len(text)-1]
		}
		words = append(words, word{text, span[0]})
	}
	if len(words) == maxWords {
		words[maxWords-1].text = message[words[maxWords-1].at:]
	}
	return words
}

type column struct {
	name string    // "" if it has none
	test condition // may be nil
}

// ellipsis is the name of a column that stands for any number of words.
const ellipsis = "..."

// columns is a pattern for space-delimited events.
type columns []column

var columnName = regexp.MustCompile(`^\$?[A-Za-z_][\w-]*$`)

func parseColumns(of *Pattern, text string) (matcher, error) {
	tokens, err := scan(conditionToken, text)
	if err != nil || len(tokens) == 0 {
		return columns{{name: ellipsis}}, err
	}
	var all columns
	p := &parser{of: of, tokens: tokens}
	for more := true; more; more = p.accept(",") {
		c, err := p.column()
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	if len(p.tokens) > 0 {
		return nil, fmt.Errorf("%.30q is not expected", p.next())
	}
	return all, nil
}

func (p *parser) column() (c column, err error) {
	p.operand = func(name string) (operand, error) {
		own := strings.TrimPrefix(name, "$")
		if c.name = cmp.Or(c.name, own); !columnName.MatchString(name) || own != c.name {
			return nil, fmt.Errorf("%.30q is not the name of its field", name)
		}
		return func(_ *budget.Meter, text any) []any { return []any{text} }, nil
	}
	switch {
	case len(p.tokens) == 0 || p.at(","):
	case p.accept(ellipsis):
		c.name = ellipsis
	case len(p.tokens) == 1 || p.tokens[1] == ",":
		_, err = p.operand(p.next())
	default:
		test, failure := p.either()
		c.test, err = test, failure
	}
	return c, err
}

func (p columns) Has(field string) bool {
	return slices.ContainsFunc(p, func(c column) bool { return "$"+c.name == field && c.name != "" && c.name != ellipsis })
}

func (p columns) Match(e *Event) (Fields, bool) {
	if !e.meter.Spend(len(e.text)) {
		return Fields{}, false
	}
	words := e.words()
	if last := len(p) - 1; len(words) > len(p) && !slices.ContainsFunc(p, func(c column) bool { return c.name == ellipsis }) {
		words = append(slices.Clone(words[:last]), word{text: e.text[words[last].at:]}) // the last column has the rest
	}
	names, ok := p.assign(e.meter, words)
	if !ok {
		return Fields{}, false
	}
	fields := Fields{Columns: map[string]string{}}
	for i, w := range words {
		fields.Columns["$"+cmp.Or(names[i], strconv.Itoa(i+1))] = w.text
	}
	return fields, true
}

// assign returns the name of each word's column. After a mismatch, only the latest ellipsis takes one more word.
func (p columns) assign(m *budget.Meter, words []word) (names []string, ok bool) {
	names = make([]string, len(words))
	c, afterEllipsis, resume := 0, -1, 0
	for w := 0; w < len(words) || c < len(p); {
		switch {
		case !m.Spend(1):
			return nil, false
		case c < len(p) && p[c].name == ellipsis:
			c, afterEllipsis, resume = c+1, c+1, w
		case c < len(p) && w < len(words) && (p[c].test == nil || p[c].test(m, words[w].text)):
			names[w], c, w = p[c].name, c+1, w+1
		case afterEllipsis >= 0 && w < len(words):
			names[resume] = ""
			c, w, resume = afterEllipsis, resume+1, resume+1
		default:
			return nil, false
		}
	}
	return names, true
}
