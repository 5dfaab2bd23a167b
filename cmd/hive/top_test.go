package main

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"hive/internal/metrics"
	"hive/node/admin"
)

// topPage is a node's page after n requests, of which one has failed.
func topPage(n int) string {
	return fmt.Sprintf(`hive_api_requests_total{service="s3",operation="GetObject",status="2xx"} %d
hive_api_requests_total{service="s3",operation="GetObject",status="5xx"} 1
hive_api_request_seconds_bucket{service="s3",operation="GetObject",le="0.001"} %d
hive_api_request_seconds_bucket{service="s3",operation="GetObject",le="0.01"} %d
hive_api_request_seconds_bucket{service="s3",operation="GetObject",le="+Inf"} %d
hive_api_request_seconds_sum{service="s3",operation="GetObject"} %g
hive_api_request_seconds_count{service="s3",operation="GetObject"} %d
hive_process_resident_bytes 1048576
`, n, n/2, n, n, float64(n)/1000, n)
}

func topAfter(t *testing.T, before, now int) topAnswer {
	t.Helper()
	start := time.Unix(1_700_000_000, 0)
	status := admin.Status{ClusterID: "c-1", Members: []admin.Member{{Node: "n-a", Health: "alive"}, {Node: "n-b", Health: "dead"}}}
	look := func(at time.Duration, n int) topLook {
		l, err := newTopLook(start.Add(at), status, []admin.Observed{
			{Node: "n-a", Metrics: topPage(n), Slow: []metrics.Request{{ID: "r1", Service: "s3", Op: "GetObject", Took: time.Second}}}, {Node: "n-b", Error: "no answer"},
		})
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	return look(2*time.Second, now).since(look(0, before))
}

func TestTopShowsWhatHasHappenedSinceThePreviousLook(t *testing.T) {
	a := topAfter(t, 100, 300)
	if n := a.Nodes[0]; n.Requests != 100 || n.Failed != 0 || n.Memory != 1<<20 {
		t.Errorf("%+v", n)
	}
	if len(a.Operations) != 1 || a.Operations[0] != (topOperation{"s3", "GetObject", 100, 0, 0.001, 0.01}) {
		t.Errorf("%+v", a.Operations)
	}
	if a := topAfter(t, 300, 100); a.Nodes[0].Requests != 50 { // the daemon has begun anew
		t.Errorf("after a restart: %+v", a.Nodes[0])
	}
}

func TestTopFitsIntoAnyTerminal(t *testing.T) {
	a := topAfter(t, 100, 300)
	for _, width := range []int{1, 20, 40, 80, 200} {
		for _, height := range []int{1, 5, 10, 50} {
			v := topView{width: width, height: height}
			lines := v.draw(a)
			if len(lines) > height {
				t.Errorf("%d lines in a height of %d", len(lines), height)
			}
			for _, l := range lines {
				if utf8.RuneCountInString(l) > width {
					t.Errorf("%q in a width of %d", l, width)
				}
			}
			if text := strings.Join(lines, "\n"); width >= 40 && height >= 10 && (!strings.Contains(text, "n-a") || !strings.Contains(text, "s3 GetObject") || strings.Contains(text, "\x1b")) {
				t.Errorf("%d by %d:\n%s", width, height, text)
			}
		}
	}
}
