package rds

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"time"
)

const (
	dayMinutes     = 24 * 60
	weekMinutes    = 7 * dayMinutes
	shortestWindow = 30
)

var weekdays = strings.Fields("sun mon tue wed thu fri sat")

// window is a range of minutes in UTC that repeats each day or each week.
type window struct{ from, to, period int }

// parseWindow reads "03:00-03:30" for the period of a day, or "sun:03:00-sun:03:30" for that of a week.
func parseWindow(text string, period int) (w window, ok bool) {
	from, to, _ := strings.Cut(text, "-")
	w = window{parseMinute(from, period), parseMinute(to, period), period}
	return w, w.from >= 0 && w.to >= 0 && w.since(w.to) >= shortestWindow && w.since(w.to) < dayMinutes
}

// parseMinute returns -1 for an invalid text.
func parseMinute(text string, period int) int {
	day := 0
	if period == weekMinutes {
		name, rest, _ := strings.Cut(text, ":")
		day, text = slices.Index(weekdays, name), rest
	}
	t, err := time.Parse("15:04", text)
	if err != nil || day < 0 {
		return -1
	}
	return day*dayMinutes + t.Hour()*60 + t.Minute()
}

// since returns the minutes from the latest start of the window to a minute of the week.
func (w window) since(minute int) int { return (minute - w.from + weekMinutes) % w.period }

func (w window) has(minute int) bool { return w.since(minute) < w.since(w.to) }

func minuteOfWeek(t time.Time) int {
	t = t.UTC()
	return int(t.Weekday())*dayMinutes + t.Hour()*60 + t.Minute()
}

func checkWindows(backup, maintenance string) error {
	daily, ok := parseWindow(backup, dayMinutes)
	if !ok {
		return invalid("The backup window must have the format hh24:mi-hh24:mi, and last at least 30 minutes.")
	}
	weekly, ok := parseWindow(maintenance, weekMinutes)
	if !ok {
		return invalid("The maintenance window must have the format ddd:hh24:mi-ddd:hh24:mi, and last 30 minutes to 24 hours.")
	}
	for m := range weekly.since(weekly.to) {
		if daily.has(weekly.from + m) {
			return invalid("The backup window and maintenance window must not overlap.")
		}
	}
	return nil
}

// defaultWindows completes the windows that a request has left out. A DB instance's ID spreads them over the day.
func defaultWindows(id, backup, maintenance string) (string, string) {
	h := fnv.New32a()
	h.Write([]byte(id))
	start := int(h.Sum32() % weekMinutes)
	clock := func(m int) string { return fmt.Sprintf("%02d:%02d", m%dayMinutes/60, m%60) }
	weekly := func(m int) string { return weekdays[m%weekMinutes/dayMinutes] + ":" + clock(m) }
	for m := start; ; m++ {
		b, w := backup, maintenance
		if b == "" {
			b = clock(m) + "-" + clock(m+shortestWindow)
		}
		if w == "" {
			w = weekly(m+60) + "-" + weekly(m+60+shortestWindow)
		}
		if m == start+dayMinutes || checkWindows(b, w) == nil {
			return b, w
		}
	}
}
