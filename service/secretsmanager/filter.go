package secretsmanager

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/secretsmanager/types"

	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/secretsmanager/secretsfsm"
)

const maxFilterValue = 512

// filter matches a secret that has one of the wanted values and none of the excluded ones. Descriptions, and all
// attributes together, are searched by the beginnings of words in any case; the others by a prefix.
type filter struct {
	key              types.FilterNameStringType
	wanted, excluded [][]string // each value as the prefixes that must all be found
}

// filters matches a secret that each of its filters matches.
type filters []filter

func parseFilters(in []types.Filter) (out filters, err error) {
	for _, given := range in {
		f := filter{key: given.Key}
		if f.key == "" || len(given.Values) == 0 {
			return nil, invalid("A filter needs a key and at least one value.")
		}
		for _, text := range given.Values {
			if utf8.RuneCountInString(text) > maxFilterValue {
				return nil, invalid("A filter value can have at most %d characters.", maxFilterValue)
			}
			if rest, negated := strings.CutPrefix(text, "!"); negated {
				f.excluded = append(f.excluded, f.terms(rest))
			} else {
				f.wanted = append(f.wanted, f.terms(text))
			}
		}
		out = append(out, f)
	}
	return out, nil
}

func (all filters) match(x *secretsfsm.Secret) bool {
	return !slices.ContainsFunc(all, func(f filter) bool { return !f.match(x) })
}

func (f filter) match(x *secretsfsm.Secret) bool {
	have := f.terms(f.attributes(x)...)
	missing := func(prefix string) bool {
		i, _ := slices.BinarySearch(have, prefix)
		return i == len(have) || !strings.HasPrefix(have[i], prefix)
	}
	found := func(prefixes []string) bool { return len(prefixes) > 0 && !slices.ContainsFunc(prefixes, missing) }
	return (f.wanted == nil || slices.ContainsFunc(f.wanted, found)) && !slices.ContainsFunc(f.excluded, found)
}

// attributes returns the texts of a secret that the filter searches.
func (f filter) attributes(x *secretsfsm.Secret) []string {
	keys := operation.Each(x.Tags, func(t fsm.Tag) string { return t.Key })
	values := operation.Each(x.Tags, func(t fsm.Tag) string { return t.Value })
	switch f.key {
	case types.FilterNameStringTypeName:
		return []string{x.Name}
	case types.FilterNameStringTypeDescription:
		return []string{x.Description}
	case types.FilterNameStringTypeTagKey:
		return keys
	case types.FilterNameStringTypeTagValue:
		return values
	case types.FilterNameStringTypeOwningService:
		return strings.Fields(x.Owner)
	case types.FilterNameStringTypeAll:
		return slices.Concat([]string{x.Name, x.Description}, keys, values)
	}
	return nil // no secret has a primary region
}

// terms returns the units in which the filter compares texts, sorted.
func (f filter) terms(texts ...string) []string {
	if f.key == types.FilterNameStringTypeAll || f.key == types.FilterNameStringTypeDescription {
		texts = words(strings.Join(texts, " "))
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}

// words splits a text at punctuation, between letters and digits, and before the capital that begins a word:
// "credsDBHost#892" has creds, db, host and 892.
func words(text string) (out []string) {
	apart := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	for field := range strings.FieldsFuncSeq(text, apart) {
		runes, start := []rune(field), 0
		for i := 1; i <= len(runes); i++ {
			if i == len(runes) || beginsWord(runes, i) {
				out, start = append(out, strings.ToLower(string(runes[start:i]))), i
			}
		}
	}
	return out
}

func beginsWord(runes []rune, i int) bool {
	before, r := runes[i-1], runes[i]
	if unicode.IsDigit(before) != unicode.IsDigit(r) {
		return true
	}
	return unicode.IsUpper(r) && (!unicode.IsUpper(before) || i+1 < len(runes) && unicode.IsLower(runes[i+1]))
}
