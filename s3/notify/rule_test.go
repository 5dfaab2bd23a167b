package notify

import "testing"

func TestFiltersAreFormEncoded(t *testing.T) {
	for _, c := range []struct {
		rule Rule
		key  string
		want bool
	}{
		{Rule{Prefix: "day%3D1/"}, "day=1/a", true},
		{Rule{Prefix: "day%3d1%2F"}, "day=1/a", true},
		{Rule{Prefix: "day=1/"}, "day=1/a", true},
		{Rule{Prefix: "day%3D1/"}, "day=2/a", false},
		{Rule{Prefix: "old+mail/", Suffix: "%C3%A9.txt"}, "old mail/café.txt", true},
		{Rule{Prefix: "a%2Bb"}, "a+b", true},
		{Rule{Prefix: "a%2Bb"}, "a b", false},
		{Rule{Prefix: "c++/", Suffix: "100%"}, "c++/100%", true},
		{Rule{Prefix: "a+b", MinIO: true}, "a b", false},
	} {
		c.rule.Events = []string{"s3:ObjectCreated:*"}
		if got := c.rule.Wants("s3:ObjectCreated:Put", c.key); got != c.want {
			t.Errorf("%+v wants %q: %v", c.rule, c.key, got)
		}
	}
}
