package main

import (
	"fmt"
	"io"
	"time"
)

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// printRows prints rows as a Markdown table.
func printRows(out io.Writer, rows []row) {
	fmt.Fprintln(out, "| request | clients | requests/s | MiB/s | p50 ms | p99 ms | CPU ms | peak MiB: all, largest |")
	fmt.Fprintln(out, "| --- | --- | --- | --- | --- | --- | --- | --- |")
	for _, r := range rows {
		failed := ""
		if r.failed > 0 {
			failed = fmt.Sprintf(" (**%d failed**)", r.failed)
		}
		fmt.Fprintf(out, "| %s | %d | %s%s | %s | %.2f | %.2f | %s | %d, %d |", r.op, r.conc, digits(r.rate()), failed, r.mib(),
			ms(r.p50), ms(r.p99), digits(ms(r.cpu)), r.rss>>20, r.largest>>20)
		fmt.Fprintln(out)
	}
	fmt.Fprintln(out)
}

// mib returns the row's rate in MiB/s if its requests transfer objects.
func (r row) mib() string {
	for _, size := range sizes {
		if r.op == "PUT "+sizeName(size) || r.op == "GET "+sizeName(size) {
			return digits(r.rate() * float64(size) / (1 << 20))
		}
	}
	return ""
}

// digits formats a number with its significant digits.
func digits(v float64) string {
	switch {
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.2f", v)
	}
}
