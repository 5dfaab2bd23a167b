package admin

import (
	"strings"
	"testing"
)

func TestNamesStayTextInASpreadsheet(t *testing.T) {
	for name, want := range map[string]string{"shop": "shop", "=1+1": "'=1+1", "007": "'007", "march-1": "'march-1", "a,b": `"a,b"`} {
		var out strings.Builder
		err := WriteUsageCSV(&out, []DailyUsage{{Day: "2026-12-21", Account: "012345678901", Name: name, VCPUHours: 1.5}})
		if err != nil || !strings.HasSuffix(out.String(), "\n2026-12-21,0123-4567-8901,"+want+",1.500,0.000,0,0,0,0\n") {
			t.Errorf("%s: %q, %v", name, out.String(), err)
		}
	}
}
