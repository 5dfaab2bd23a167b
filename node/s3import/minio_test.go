package s3import

import (
	"strings"
	"testing"
)

func TestAResourceOfMinIOCoversItsBucket(t *testing.T) {
	for _, c := range [][4]string{
		{"Allow", "Resource", "b/*", `"b","b/*"`},
		{"Deny", "Resource", "b/*", `"b","b/*"`},
		{"Allow", "NotResource", "b/*", `"b","b/*"`},
		{"Allow", "Resource", "b-*/*", `"b-*","b-*/*"`},
		{"Allow", "Resource", "b/k/*", `"b/k/*"`},
		{"Allow", "Resource", "*-logs/*", `"*-logs/*"`}, // the bucket's pattern would match the object secret/a-logs
		{"Deny", "Resource", "*-logs/*", `"*-logs","*-logs/*"`},
	} {
		const arn = "arn:aws:s3:::"
		p := minioPolicy{Statement: []map[string]any{{"Effect": c[0], "Action": []any{"s3:*"}, c[1]: []any{arn + c[2]}}}}
		if got, err := p.translate(""); err != nil || !strings.Contains(strings.ReplaceAll(got, arn, ""), "["+c[3]+"]") {
			t.Errorf("%v: %s, %v", c, got, err)
		}
	}
}
