package operation

import (
	"cmp"
	"regexp"
	"testing"
	"unicode/utf8"
)

// FuzzFilterValue compares wildcards with the regular expressions of the same meaning.
func FuzzFilterValue(f *testing.F) {
	f.Add(`*a?\**`, "baé*")
	f.Add(`a\`, `a\`)
	token := regexp.MustCompile(`(?s)\\?.`)
	f.Fuzz(func(t *testing.T, pattern, value string) {
		got := wildcard(pattern, value)
		if !utf8.ValidString(pattern) || len(pattern) > 255 {
			return
		}
		same := token.ReplaceAllStringFunc(pattern, func(s string) string {
			last, _ := utf8.DecodeLastRuneInString(s)
			return cmp.Or(map[string]string{"*": ".*", "?": "."}[s], regexp.QuoteMeta(string(last)))
		})
		if got != regexp.MustCompile(`(?s)^`+same+`$`).MatchString(value) {
			t.Errorf("%q on %q: %t", pattern, value, got)
		}
	})
}
