package cron

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

// FuzzNext includes zones whose clocks skip midnight, half an hour, or a whole day.
func FuzzNext(f *testing.F) {
	var zones []*time.Location
	for i, name := range strings.Fields("UTC America/Santiago America/Havana Australia/Lord_Howe Pacific/Apia") {
		zone, err := time.LoadLocation(name)
		if err != nil {
			f.Fatal(err)
		}
		zones = append(zones, zone)
		for _, text := range []string{"0 0 1 1 *", "*/7 1-3 30 FEB *", "cron(0 9 LW * ? 2030)", "cron(5 0 ? * FRI#5 *)"} {
			f.Add(text, uint8(i), uint32(1_300_000_000))
		}
	}
	f.Fuzz(func(t *testing.T, text string, zone uint8, seconds uint32) {
		rule, ok := Parse(text)
		if !ok {
			if rule, ok = ParseAWS(text); !ok {
				return
			}
		}
		after := time.Unix(int64(seconds), 0).In(zones[int(zone)%len(zones)])
		if next := rule.Next(after); !next.IsZero() && (!next.After(after) || !rule.permits(next)) {
			t.Errorf("%s after %v: %v", text, after, next)
		}
	})
}
