package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"hive/internal/metrics"
)

var update = flag.Bool("update", false, "write the table of metrics into the manual")

// Files that users copy.
const (
	alertsFile    = "../../packaging/monitoring/alerts.yml"
	dashboardFile = "../../packaging/monitoring/grafana.json"
	manualFile    = "../../docs/reference/metrics.md"
)

func readText(t *testing.T, name string) string {
	t.Helper()
	raw, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func TestTheManualHasEveryMetric(t *testing.T) {
	const head = "| metric | type | labels | meaning |\n| --- | --- | --- | --- |\n"
	var table strings.Builder
	for _, m := range metrics.Catalogue {
		fmt.Fprintf(&table, "| `%s` | %s | %s | %s |\n", m.Name, m.Kind, strings.ReplaceAll(m.Labels, " ", ", "), m.Help)
	}
	text := readText(t, manualFile)
	before, have, ok := strings.Cut(text, head)
	if !ok {
		t.Fatalf("%s has no table that begins with\n%s", manualFile, head)
	}
	if have == table.String() {
		return
	}
	if !*update {
		t.Fatalf("the table in %s is not that of internal/metrics: run this test with -update", manualFile)
	}
	if err := os.WriteFile(manualFile, []byte(before+head+table.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestAlertsAndDashboardNameMetricsThatExist also holds that each has the labels by which a query chooses or groups.
func TestAlertsAndDashboardNameMetricsThatExist(t *testing.T) {
	known := map[string]metrics.Metric{}
	for _, m := range metrics.Catalogue {
		known[m.Name] = m
		if m.Kind == metrics.Histogram {
			for _, suffix := range []string{"_bucket", "_sum", "_count"} {
				known[m.Name+suffix] = m
			}
		}
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(readText(t, dashboardFile)), &dashboard); err != nil {
		t.Fatal(err)
	}
	queries := map[string]string{}
	for _, p := range dashboard.Panels {
		for i, q := range p.Targets {
			queries[fmt.Sprintf("panel %q, query %d", p.Title, i+1)] = q.Expr
		}
	}
	alert := ""
	for line := range strings.Lines(readText(t, alertsFile)) {
		line = strings.TrimSpace(line)
		if name, ok := strings.CutPrefix(line, "- alert: "); ok {
			alert = name
		}
		if expr, ok := strings.CutPrefix(line, "expr: "); ok {
			queries["alert "+alert] = expr
		}
	}
	if len(queries) < 50 {
		t.Fatalf("only %d queries were found", len(queries))
	}
	metric := regexp.MustCompile(`\bhive_[a-z0-9_]+(?:\{([^}]*)\})?`)
	label := regexp.MustCompile(`([a-z_]+)[!=]`)
	for where, q := range queries {
		for _, found := range metric.FindAllStringSubmatch(q, -1) {
			name, _, _ := strings.Cut(found[0], "{")
			m, ok := known[name]
			if !ok {
				t.Errorf("%s: there is no metric %s", where, name)
			}
			for _, l := range label.FindAllStringSubmatch(found[1], -1) {
				if l[1] != "instance" && !strings.Contains(" "+m.Labels+" ", " "+l[1]+" ") {
					t.Errorf("%s: %s has no label %s", where, name, l[1])
				}
			}
		}
	}
}

// TestEveryAlertSaysWhatToDo by a command that the program has.
func TestEveryAlertSaysWhatToDo(t *testing.T) {
	alerts := strings.Split(readText(t, alertsFile), "- alert: ")[1:]
	command := regexp.MustCompile("`hive ([a-z -]+)[^`]*`")
	for _, a := range alerts {
		name, _, _ := strings.Cut(a, "\n")
		for _, part := range []string{"expr: ", "labels: {severity: ", `summary: "`, `description: "`} {
			if strings.Count(a, part) != 1 {
				t.Errorf("%s has no %s", name, part)
			}
		}
		all := command.FindAllStringSubmatch(a, -1)
		if len(all) == 0 {
			t.Errorf("%s names no command", name)
		}
		for _, c := range all {
			if !isCommand(newApp().Commands, strings.Fields(c[1])) {
				t.Errorf("%s: unknown command hive %s", name, c[1])
			}
		}
	}
}

// isCommand tells whether words begin with a command that does something. What follows are its arguments.
func isCommand(commands []*cli.Command, words []string) bool {
	if len(words) == 0 {
		return false
	}
	for _, c := range commands {
		if c.HasName(words[0]) {
			return len(c.Subcommands) == 0 || isCommand(c.Subcommands, words[1:])
		}
	}
	return false
}
