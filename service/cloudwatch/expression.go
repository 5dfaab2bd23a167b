package cloudwatch

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
)

// An expression has, from the loosest on: OR, AND, comparisons, + and -, * and /, ^, a sign, and then numbers, texts in quotes, ids of
// queries, functions and parentheses. Source: "Using math expressions with CloudWatch metrics", CloudWatch User Guide.
var binary = [][]string{{"||", "OR"}, {"&&", "AND"}, {"==", "!=", "<=", ">=", "<", ">"}, {"+", "-"}, {"*", "/"}, {"^"}}

// maxNesting is how deep parentheses and functions can be.
const maxNesting = 50

var insightsQuery = regexp.MustCompile(`(?i)^\s*SELECT\s+(AVG|COUNT|MAX|MIN|SUM)\b`)

// parser evaluates an expression while it reads it.
type parser struct {
	*evaluation
	id     string // of the query
	period int64  // of the query; 0 if it has none
	tokens []string
	depth  int
}

func (e *evaluation) expression(q *types.MetricDataQuery) (value, error) {
	tokens, ok := tokensOf(*q.Expression)
	p := &parser{evaluation: e, id: *q.Id, period: int64(max(aws.ToInt32(q.Period), 0)), tokens: tokens}
	if insightsQuery.MatchString(*q.Expression) {
		return value{}, p.fail("Metrics Insights queries are not supported: use SEARCH")
	}
	if !ok || len(tokens) == 0 {
		return value{}, p.fail("it cannot be parsed")
	}
	v, err := p.binary(0)
	if err == nil && len(p.tokens) > 0 {
		err = p.fail("%s is not expected", p.tokens[0])
	}
	return v, err
}

func (p *parser) fail(format string, args ...any) error {
	return expressionError(p.id, format, args...)
}

// tokensOf splits an expression. A text keeps its first quote.
func tokensOf(s string) (out []string, ok bool) {
	for s != "" {
		n := 1
		switch c := rune(s[0]); {
		case unicode.IsSpace(c):
			s = s[1:]
			continue
		case c == '\'' || c == '"':
			end := closingQuote(s)
			if end < 0 {
				return nil, false
			}
			out, s = append(out, s[:end]), s[end+1:]
			continue
		case isWord(c):
			for n < len(s) && (isWord(rune(s[n])) || (s[n] == '-' || s[n] == '+') && unicode.IsDigit(c) && (s[n-1] == 'e' || s[n-1] == 'E')) {
				n++
			}
		case len(s) > 1 && strings.Contains("|| && == != <= >=", s[:2]) && s[1] != ' ':
			n = 2
		case !strings.ContainsRune("+-*/^()[],<>", c):
			return nil, false
		}
		out, s = append(out, s[:n]), s[n:]
	}
	return out, true
}

// closingQuote returns the index of the unescaped quote that closes the one at the start of s, or -1.
func closingQuote(s string) int {
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case s[0]:
			return i
		}
	}
	return -1
}

func isWord(c rune) bool {
	return c < unicode.MaxASCII && (unicode.IsLetter(c) || unicode.IsDigit(c) || c == '_' || c == '.')
}

func (p *parser) next() string {
	if len(p.tokens) == 0 {
		return ""
	}
	return p.tokens[0]
}

func (p *parser) take() string {
	t := p.next()
	if t != "" {
		p.tokens = p.tokens[1:]
	}
	return t
}

// accept takes the next token if it is the given one, in any case.
func (p *parser) accept(token string) bool {
	return strings.EqualFold(p.next(), token) && p.take() != ""
}

// quoted takes the next token if it is a string, and returns its content.
func (p *parser) quoted() (string, bool) {
	if strings.IndexAny(p.next(), `'"`) != 0 {
		return "", false
	}
	return p.take()[1:], true
}

func (p *parser) binary(level int) (value, error) {
	if level == len(binary) {
		return p.unary()
	}
	if p.totalDepth++; p.totalDepth > maxDepth {
		return value{}, p.fail("it is nested too deeply")
	}
	defer func() { p.totalDepth-- }()
	left, err := p.binary(level + 1)
	for err == nil {
		op := ""
		for _, o := range binary[level] {
			if strings.EqualFold(p.next(), o) {
				op = o
			}
		}
		if op == "" {
			return left, nil
		}
		p.take()
		var right value
		if op == "^" {
			right, err = p.binary(level) // 2^3^2 is 2^9
		} else {
			right, err = p.binary(level + 1)
		}
		if err == nil {
			left, err = p.combine(left, right, operations[op])
		}
	}
	return left, err
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

var operations = map[string]func(a, b float64) float64{
	"||": func(a, b float64) float64 { return truth(a != 0 || b != 0) }, "OR": func(a, b float64) float64 { return truth(a != 0 || b != 0) },
	"&&": func(a, b float64) float64 { return truth(a != 0 && b != 0) }, "AND": func(a, b float64) float64 { return truth(a != 0 && b != 0) },
	"==": func(a, b float64) float64 { return truth(a == b) }, "!=": func(a, b float64) float64 { return truth(a != b) },
	"<": func(a, b float64) float64 { return truth(a < b) }, ">": func(a, b float64) float64 { return truth(a > b) },
	"<=": func(a, b float64) float64 { return truth(a <= b) }, ">=": func(a, b float64) float64 { return truth(a >= b) },
	"+": func(a, b float64) float64 { return a + b }, "-": func(a, b float64) float64 { return a - b },
	"*": func(a, b float64) float64 { return a * b }, "/": func(a, b float64) float64 { return a / b }, "^": math.Pow,
}

func (p *parser) unary() (value, error) {
	if p.depth++; p.depth > maxNesting {
		return value{}, p.fail("it is nested too deeply")
	}
	defer func() { p.depth-- }()
	switch t := p.take(); {
	case t == "":
		return value{}, p.fail("it ends unexpectedly")
	case t == "-":
		v, err := p.unary()
		if err != nil {
			return v, err
		}
		return p.combine(scalar(0), v, operations["-"])
	case t == "(":
		v, err := p.binary(0)
		if err == nil && p.take() != ")" {
			err = p.fail("a parenthesis is not closed")
		}
		return v, err
	case t == "[":
		v, err := p.list("]")
		if err != nil {
			return value{}, err
		}
		return p.array(v)
	case unicode.IsDigit(rune(t[0])) || t[0] == '.':
		f, err := strconv.ParseFloat(t, 64)
		if err != nil {
			return value{}, p.fail("%s is not a number", t)
		}
		return scalar(f), nil
	case p.next() == "(":
		p.take()
		return p.call(strings.ToUpper(t))
	case !isWord(rune(t[0])):
		return value{}, p.fail("%s is not expected", t)
	default:
		return p.query(t)
	}
}

// list reads values up to a closing bracket.
func (p *parser) list(end string) (out []value, err error) {
	for p.next() != end {
		v, err := p.binary(0)
		if err != nil {
			return nil, err
		}
		out = append(out, v)
		if p.next() == "," {
			p.take()
		} else if p.next() != end {
			return nil, p.fail("%s is missing", end)
		}
	}
	p.take()
	return out, nil
}

// array concatenates values. A number becomes a constant series.
func (p *parser) array(values []value) (out value, err error) {
	out.all = true
	for _, v := range values {
		if v.scalar {
			if v, err = p.constant(v.number); err != nil {
				return value{}, err
			}
		}
		if len(out.series)+len(v.series) > maxSeries {
			return value{}, tooManySeries()
		}
		if err := p.spend(seriesCost * int64(len(v.series))); err != nil {
			return value{}, err
		}
		out.series = append(out.series, v.series...)
	}
	return out, nil
}

// each changes every number.
func (v value) each(f func(float64) float64) value {
	if v.scalar {
		return scalar(f(v.number))
	}
	return v.mapped(func(x series) series {
		samples := make([]sample, 0, len(x.samples))
		for _, s := range x.samples {
			samples = appendFinite(samples, s.time, f(s.value))
		}
		x.samples = samples
		return x
	})
}

// mapped changes every series.
func (v value) mapped(f func(series) series) value {
	out := value{all: v.all, series: make([]series, 0, len(v.series))}
	for _, x := range v.series {
		out.series = append(out.series, f(x))
	}
	return out
}

// appendFinite leaves out what is no number: a division by zero has no data point.
func appendFinite(to []sample, at int64, f float64) []sample {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return to
	}
	return append(to, sample{at, f})
}

// combine applies an operation to two values.
func (p *parser) combine(a, b value, f func(a, b float64) float64) (value, error) {
	cost := a.size() + b.size()
	if a.all && !b.all { // the single operand is applied to each series of the array
		cost = a.size() + b.size()*int64(len(a.series))
	} else if b.all && !a.all {
		cost = b.size() + a.size()*int64(len(b.series))
	}
	if err := p.spend(cost); err != nil {
		return value{}, err
	}
	switch {
	case a.scalar && b.scalar:
		return scalar(f(a.number, b.number)), nil
	case a.scalar:
		return b.each(func(x float64) float64 { return f(a.number, x) }), nil
	case b.scalar:
		return a.each(func(x float64) float64 { return f(x, b.number) }), nil
	case !b.all && len(b.series) == 1:
		return a.mapped(func(x series) series { return merge(x, b.series[0], f) }), nil
	case !a.all && len(a.series) == 1:
		swapped := func(x, y float64) float64 { return f(y, x) }
		return b.mapped(func(x series) series { return merge(x, a.series[0], swapped) }), nil
	case len(a.series) != len(b.series):
		return value{}, p.fail("two arrays of different lengths cannot be combined")
	}
	i := -1
	return a.mapped(func(x series) series { i++; return merge(x, b.series[i], f) }), nil
}

// merge applies f at each time at which either series has a value. A missing value counts as 0.
func merge(a, b series, f func(a, b float64) float64) series {
	left, right := a.samples, b.samples
	a.period, a.samples = max(a.period, b.period), make([]sample, 0, len(left)+len(right))
	for len(left)+len(right) > 0 {
		switch {
		case len(right) == 0 || len(left) > 0 && left[0].time < right[0].time:
			a.samples, left = appendFinite(a.samples, left[0].time, f(left[0].value, 0)), left[1:]
		case len(left) == 0 || right[0].time < left[0].time:
			a.samples, right = appendFinite(a.samples, right[0].time, f(0, right[0].value)), right[1:]
		default:
			a.samples = appendFinite(a.samples, left[0].time, f(left[0].value, right[0].value))
			left, right = left[1:], right[1:]
		}
	}
	return a
}

// at returns the value of a number or of a single series at a time.
func (v value) at(t int64) (float64, bool) {
	if len(v.series) == 0 {
		return v.number, v.scalar
	}
	if i, ok := v.series[0].find(t); ok {
		return v.series[0].samples[i].value, true
	}
	return 0, false
}
