package main

import (
	"slices"
	"strings"
	"testing"
)

func TestTheSummarySaysWhyATestFailed(t *testing.T) {
	all := tally{passed: 2}
	all.fail("s3.TestPut (1.0s)", []string{
		"=== RUN   TestPut\n",
		"    testcluster.go:321: node1 time=2026-01-02T03:04:05Z level=INFO msg=gossip\n",
		"    put_test.go:12: 404 <nil>\n",
		"--- FAIL: TestPut (1.0s)\n",
	})
	all.fail("interrupted", nil)
	var out strings.Builder
	all.summary(&out, "")
	got := slices.Collect(strings.Lines(out.String()))
	i := slices.Index(got, "!!! failed:\n")
	want := []string{"  s3.TestPut (1.0s)\n", "      put_test.go:12: 404 <nil>\n", "  interrupted\n", "\n", "2 passed, 2 failed, 0 skipped\n"}
	if i < 0 || !slices.Equal(got[i+1:], want) {
		t.Errorf("%q", got)
	}
}

func TestTheSummaryKeepsAFailureThatFollowsProgressReports(t *testing.T) {
	output := append(slices.Repeat([]string{"    put_test.go:10: progress\n"}, 20), "    put_test.go:12: 404 <nil>\n")
	got := causes(output)
	if len(got) != 2*causeLines+1 || got[len(got)-1] != "      put_test.go:12: 404 <nil>\n" {
		t.Errorf("%q", got)
	}
}

func TestATestThatIsRunningWhenItsJobEndsIsNamed(t *testing.T) {
	var all tally
	err := newReader(&all).read(strings.NewReader(`{"Action":"run","Package":"hive/s3","Test":"TestPasses"}
{"Action":"pass","Package":"hive/s3","Test":"TestPasses"}
{"Action":"run","Package":"hive/s3","Test":"TestWaitsForItsTurn"}
{"Action":"pause","Package":"hive/s3","Test":"TestWaitsForItsTurn"}
{"Action":"run","Package":"hive/s3","Test":"TestHangs","Time":"2026-01-02T03:04:05Z"}
`))
	if want := "s3.TestHangs: unfinished, running since 03:04:05"; err != nil || len(all.failed) != 1 || all.failed[0].name != want {
		t.Errorf("%v: %+v", err, all.failed)
	}
}
