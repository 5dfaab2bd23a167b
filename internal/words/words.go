// Package words puts numbers and lists into sentences for people. It knows nothing of what they are about.
package words

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Plural returns a number with its noun: "1 node", "2 nodes".
func Plural(n int, noun string) string {
	if n == 1 {
		return fmt.Sprintf("1 %s", noun)
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Listed returns items with commas between them, or "-" if there are none.
func Listed[T ~string](items []T) string {
	if len(items) == 0 {
		return "-"
	}
	s := make([]string, len(items))
	for i, it := range items {
		s[i] = string(it)
	}
	return strings.Join(s, ",")
}

// Duration formats a duration in whole seconds, and from two days on in whole days.
func Duration(d time.Duration) string {
	const day = 24 * time.Hour
	if d >= 2*day {
		return Plural(int(d.Round(day)/day), "day")
	}
	return d.Round(time.Second).String()
}

// Size formats a number of bytes.
func Size(n int64) string {
	unit, names := float64(n), []string{"bytes", "KiB", "MiB", "GiB", "TiB"}
	i := 0
	for unit >= 1024 && i < len(names)-1 {
		unit, i = unit/1024, i+1
	}
	if i == 0 {
		return fmt.Sprintf("%d bytes", n)
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", unit), ".0") + " " + names[i]
}

// Printable quotes a user's text if it has characters that a terminal would act on or hide.
func Printable(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsGraphic(r) || r == unicode.ReplacementChar }) {
		return strconv.Quote(text)
	}
	return text
}
