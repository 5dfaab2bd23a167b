// Package cron reads recurrences in the forms that AWS's services take, and finds the next moment that one permits.
package cron

import (
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Rule is a recurrence. Each field has a bit for each value that it permits.
type Rule struct {
	minute, hour, day, month, weekday uint64
	anyDay, anyWeekday                bool                 // the field is *, so only the other one counts
	special                           func(time.Time) bool // whether a day is right, where bits cannot tell; may be nil
	years                             map[int]bool         // nil: every year
}

// Names that fields can have in place of numbers.
var (
	monthNames = strings.Fields("JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC")
	dayNames   = strings.Fields("SUN MON TUE WED THU FRI SAT")
)

// Parse reads the five fields of cron: minute, hour, day of the month, month, day of the week.
func Parse(text string) (c Rule, ok bool) {
	f := strings.Fields(text)
	if len(f) != 5 {
		return c, false
	}
	for i, field := range []struct {
		bits        *uint64
		least, most int
		names       []string
	}{{&c.minute, 0, 59, nil}, {&c.hour, 0, 23, nil}, {&c.day, 1, 31, nil}, {&c.month, 1, 12, monthNames}, {&c.weekday, 0, 7, dayNames}} {
		if *field.bits, ok = parseField(f[i], field.least, field.most, field.names); !ok {
			return c, false
		}
	}
	c.weekday |= c.weekday >> 7 // 7 is Sunday too
	c.anyDay, c.anyWeekday = f[2] == "*", f[4] == "*"
	return c, true
}

// parseField reads a list of values, ranges and steps.
func parseField(text string, least, most int, names []string) (set uint64, ok bool) {
	ok = eachValue(text, least, most, names, func(n int) { set |= 1 << n })
	return set, ok
}

// eachValue calls add with each value that a field permits.
func eachValue(text string, least, most int, names []string, add func(int)) (ok bool) {
	number := func(text string) (int, bool) {
		if i := slices.Index(names, strings.ToUpper(text)); i >= 0 {
			return i + least, true
		}
		n, err := strconv.Atoi(text)
		return n, err == nil && n >= least && n <= most
	}
	for _, part := range strings.Split(text, ",") {
		span, step, stepped := strings.Cut(part, "/")
		by := 1
		if stepped {
			var err error
			if by, err = strconv.Atoi(step); err != nil || by < 1 || by > most {
				return false
			}
		}
		from, to := least, most
		if span != "*" {
			a, b, ranged := strings.Cut(span, "-")
			if from, ok = number(a); !ok {
				return false
			}
			if to = from; ranged {
				if to, ok = number(b); !ok || to < from {
					return false
				}
			} else if stepped {
				to = most
			}
		}
		for n := from; n <= to; n += by {
			add(n)
		}
	}
	return true
}

// Next returns the first moment after t that the recurrence permits, in t's time zone; the zero time if there is none in five years. A moment
// that the clock leaves out in spring is skipped.
func (c Rule) Next(t time.Time) time.Time {
	// Days are counted in UTC: where the clock skips midnight, "tomorrow at 0:00" can be today at 23:00.
	first := time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, time.UTC)
	for day, end := first, first.AddDate(5, 0, 1); day.Before(end); day = day.AddDate(0, 0, 1) {
		if c.month&(1<<day.Month()) == 0 || c.years != nil && !c.years[day.Year()] || !c.permits(day) {
			continue
		}
		for hours := c.hour; hours != 0; hours &= hours - 1 {
			for minutes := c.minute; minutes != 0; minutes &= minutes - 1 {
				h, m := bits.TrailingZeros64(hours), bits.TrailingZeros64(minutes)
				at := time.Date(day.Year(), day.Month(), day.Day(), h, m, 0, 0, t.Location())
				if at.After(t) && at.Day() == day.Day() && at.Hour() == h && at.Minute() == m {
					return at
				}
			}
		}
	}
	return time.Time{}
}

// permits tells whether a day is right. If both the day of the month and that of the week are given, one of them is enough.
func (c Rule) permits(t time.Time) bool {
	if c.special != nil {
		return c.special(t)
	}
	day, weekday := c.day&(1<<t.Day()) != 0, c.weekday&(1<<t.Weekday()) != 0
	if c.anyDay || c.anyWeekday {
		return day && weekday
	}
	return day || weekday
}
