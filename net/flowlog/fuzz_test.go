package flowlog

import (
	"slices"
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/net/dataplane"
)

func FuzzFormat(f *testing.F) {
	f.Add("")
	f.Add("${type} ${flow-direction} ${} x")
	f.Add(strings.Repeat("${version} ", 500))
	f.Fuzz(func(t *testing.T, format string) {
		x := interval{
			nics:  map[fsm.InterfaceID]fsm.Interface{"eni-1": {}, "eni-2": {}},
			flows: map[dataplane.Flow]dataplane.Traffic{{Interface: "eni-1"}: {Packets: 1}},
		}
		x.close(Config{}, fsm.FlowLog{Format: format}, time.Unix(60, 0))
		b := x.unsent[0]
		if _, err := b.Text(); err != nil || len(b.Records) != 2 {
			t.Fatalf("%d records, %v", len(b.Records), err)
		}
		if r := b.Records[0]; len(r) > 2*len(fsm.FlowLogFields) || slices.Contains(r, "") {
			t.Errorf("%q", r)
		}
	})
}
