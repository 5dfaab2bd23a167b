package main

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"hive/internal/words"
)

// topView draws a topAnswer in a terminal of a size. A width or height of 0 is without a limit.
type topView struct {
	width, height int
	colour        bool
	lines         []string
}

// A column of a table is left out of a terminal that is too narrow: those with the highest number go first.
type topColumn struct {
	title string
	drop  int
	right bool
}

func (v *topView) add(format string, args ...any) {
	v.lines = append(v.lines, fmt.Sprintf(format, args...))
}

// mark makes a line stand out.
func (v *topView) mark(line, code string) string {
	if !v.colour {
		return line
	}
	return "\x1b[" + code + "m" + line + "\x1b[0m"
}

const (
	ansiBold = "1"
	ansiRed  = "31"
)

// table adds rows of cells. alarming tells which rows stand out.
func (v *topView) table(columns []topColumn, rows [][]string, alarming func(i int) bool) {
	keep := make([]bool, len(columns))
	widths := make([]int, len(columns))
	total := 0
	for i, c := range columns {
		keep[i], widths[i] = true, utf8.RuneCountInString(c.title)
		for _, r := range rows {
			widths[i] = max(widths[i], utf8.RuneCountInString(r[i]))
		}
		total += widths[i] + 2
	}
	for v.width > 0 && total-2 > v.width {
		worst := -1
		for i, c := range columns {
			if keep[i] && c.drop > 0 && (worst < 0 || c.drop > columns[worst].drop) {
				worst = i
			}
		}
		if worst < 0 {
			break
		}
		keep[worst] = false
		total -= widths[worst] + 2
	}
	line := func(cells func(i int) string) string {
		var parts []string
		for i, c := range columns {
			if !keep[i] {
				continue
			}
			pad := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cells(i)))
			if c.right {
				parts = append(parts, pad+cells(i))
			} else {
				parts = append(parts, cells(i)+pad)
			}
		}
		return v.cut(strings.TrimRight(strings.Join(parts, "  "), " "))
	}
	v.lines = append(v.lines, v.mark(line(func(i int) string { return columns[i].title }), ansiBold))
	for n, r := range rows {
		text := line(func(i int) string { return r[i] })
		if alarming != nil && alarming(n) {
			text = v.mark(text, ansiRed)
		}
		v.lines = append(v.lines, text)
	}
}

// cut shortens a line to the terminal's width.
func (v *topView) cut(line string) string {
	if v.width <= 0 || utf8.RuneCountInString(line) <= v.width {
		return line
	}
	return string([]rune(line)[:v.width])
}

// rate formats a number per second in at most five characters.
func rate(r float64) string {
	switch {
	case r == 0:
		return "-"
	case r < 9.95:
		return fmt.Sprintf("%.1f", r)
	default:
		return fmt.Sprintf("%.0f", r)
	}
}

func bytesRate(r float64) string {
	if r < 0.5 {
		return "-"
	}
	return words.Size(int64(r))
}

// span formats a time of seconds.
func span(seconds float64) string {
	d := time.Duration(seconds * float64(time.Second))
	switch {
	case d < 10*time.Millisecond:
		return fmt.Sprintf("%.1f ms", float64(d)/1e6)
	case d < time.Second:
		return fmt.Sprintf("%.0f ms", float64(d)/1e6)
	default:
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
}

// draw returns the lines. What does not fit is left out from the end of each part.
func (v *topView) draw(a topAnswer) []string {
	v.lines = nil
	v.add("%s", v.cut(fmt.Sprintf("%s in %s, %s", a.Cluster, a.Region, a.Time.Local().Format(time.DateTime))))
	r := a.Repair
	repair := "nothing to repair"
	if r.Owed+r.Rotten+r.Unsafe > 0 {
		repair = fmt.Sprintf("%s pending, %d corrupt, %s degraded",
			words.Plural(r.Owed, "shard"), r.Rotten, words.Plural(r.Unsafe, "blob"))
	}
	if a.Problems > 0 {
		v.lines = append(v.lines, v.mark(v.cut(words.Plural(a.Problems, "problem")+": see `hive status`; "+repair), ansiRed))
	} else {
		v.add("%s", v.cut("no problems; "+repair))
	}
	v.add("")
	v.nodes(a)
	left := v.height - len(v.lines)
	operations, slow := len(a.Operations), len(a.Slow)
	slow = min(slow, 10)
	if v.height > 0 { // each part has an empty line and a title
		if slow = min(slow, 5, (left-4)/2); slow < 1 {
			slow = 0
		} else {
			left -= slow + 2
		}
		operations = max(0, min(operations, left-2))
	}
	if operations > 0 || len(a.Operations) == 0 {
		v.add("")
		v.operations(a.Operations[:operations])
	}
	if slow > 0 {
		v.add("")
		v.slow(a.Slow[:slow])
	}
	if v.height > 0 && len(v.lines) > v.height {
		v.lines = v.lines[:v.height]
	}
	return v.lines
}

func (v *topView) nodes(a topAnswer) {
	columns := []topColumn{
		{title: "NODE"}, {title: "HEALTH", drop: 2}, {title: "REQ/S", right: true}, {title: "FAIL/S", right: true, drop: 3}, {title: "IN/S", right: true, drop: 4},
		{title: "OUT/S", right: true, drop: 4}, {title: "CPU", right: true, drop: 5}, {title: "MEMORY", right: true, drop: 7},
		{title: "FREE", right: true, drop: 6},
		{title: "VOLUMES", right: true, drop: 8}, {title: "IO/S", right: true, drop: 8}, {title: "VMS", right: true, drop: 9},
		{title: "VCPUS", right: true, drop: 10},
		{title: "LEADS", drop: 11},
	}
	var rows [][]string
	for _, n := range a.Nodes {
		if n.Error != "" {
			row := make([]string, len(columns))
			if row[0], row[1] = string(n.Node), n.Health; n.Health == "alive" {
				row[1] = "no reply"
			}
			rows = append(rows, row)
			continue
		}
		vcpus := "-"
		if n.VCPUs > 0 {
			vcpus = fmt.Sprintf("%.0f/%.0f", n.Promised, n.VCPUs)
		}
		rows = append(rows, []string{
			string(n.Node), string(orDash(n.Health)), rate(n.Requests), rate(n.Failed), bytesRate(n.In), bytesRate(n.Out), fmt.Sprintf("%.0f%%", n.CPU*100),
			words.Size(int64(n.Memory)), words.Size(int64(n.DiskFree)), fmt.Sprintf("%.0f", n.Volumes), rate(n.VolumeIO), fmt.Sprintf("%.0f", n.Guests), vcpus, words.Listed(n.Leads),
		})
	}
	v.table(columns, rows, func(i int) bool { return a.Nodes[i].Error != "" || a.Nodes[i].Health != "alive" })
}

func (v *topView) operations(all []topOperation) {
	if len(all) == 0 {
		v.add("no requests")
		return
	}
	columns := []topColumn{{title: "OPERATION"}, {title: "REQ/S", right: true}, {title: "FAIL/S", right: true, drop: 3},
		{title: "MEAN", right: true, drop: 1}, {title: "P99", right: true, drop: 2}}
	var rows [][]string
	for _, o := range all {
		rows = append(rows, []string{o.Service + " " + o.Op, rate(o.Rate), rate(o.Failed), span(o.Mean), span(o.P99)})
	}
	v.table(columns, rows, func(i int) bool { return all[i].Failed > 0 })
}

func (v *topView) slow(all []topSlow) {
	columns := []topColumn{
		{title: "SLOWEST IN THE LAST MINUTE"}, {title: "TIME", right: true}, {title: "STATUS", right: true, drop: 4},
		{title: "SIZE", right: true, drop: 5}, {title: "NODE", drop: 3},
		{title: "VERIFY", right: true, drop: 7}, {title: "AUTHORIZE", right: true, drop: 7}, {title: "HANDLE", right: true, drop: 7}, {title: "RAFT", right: true, drop: 7}, {title: "SEND", right: true, drop: 7}, {title: "REQUEST", drop: 6},
	}
	var rows [][]string
	for _, r := range all {
		step := func(d time.Duration) string { return span(d.Seconds()) }
		rows = append(rows, []string{
			r.Service + " " + r.Op, step(r.Took), fmt.Sprint(r.Status), words.Size(r.In + r.Out), string(r.Node),
			step(r.Steps.Verify), step(r.Steps.Authorize), step(r.Steps.Handle), step(r.Steps.Raft), step(r.Steps.Send), r.ID,
		})
	}
	v.table(columns, rows, nil)
}
