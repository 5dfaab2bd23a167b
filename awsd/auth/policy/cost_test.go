package policy

import (
	"runtime"
	"strings"
	"testing"
)

func TestVariablesAreNotExpandedBeyondWhatCanMatch(t *testing.T) {
	resource := "arn:aws:s3:::b/?" + strings.Repeat("${s3:prefix}", 150)
	doc, err := Parse([]byte(document(`{"Effect":"Allow","Action":"*","Resource":"`+resource+`"}`)), Identity)
	if err != nil {
		t.Fatal(err)
	}
	a := askerOf(t, "alice")
	for size, want := range map[int]bool{1: true, 1 << 20: false} {
		values := map[string][]string{"s3:prefix": {strings.Repeat("x", size)}}
		r := a.request("s3:GetObject", "arn:aws:s3:::b/"+strings.Repeat("x", 151), values)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		allowed := Decide(&Policies{Identity: []*Document{doc}}, r).Effect == Allow
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; allowed != want || used > 16<<20 {
			t.Errorf("a value of %d bytes: allowed %t, with %d bytes allocated", size, allowed, used)
		}
	}
}
