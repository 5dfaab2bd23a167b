package pattern

import (
	"fmt"
	"testing"
)

const access = `127.0.0.1 - ann [10/Oct/2026:13:25:15 -0700] "GET /index.html HTTP/1.0" 404 1534`

// cases are a pattern, then messages that match, and after "!" those that do not.
var cases = [][]string{
	{``, `a`},
	{`" "`, `a`},
	{`ERROR disk`, `[disk] ERRORS`, "!", `error disk`, `ERROR`},
	{`"disk full" -retry`, `a disk full`, "!", `disk is full`, `disk full, retry`},
	{`?ERROR ?WARN`, `WARN`, `ERROR`, "!", `INFO`},
	{`?ERROR disk`, `disk`, "!", `ERROR`},
	{`%^5\d\d |time.?out%`, `503 x`, `a time-out`, "!", `x 503 `},
	{`{ $.level = "error" }`, `{"level":"error"}`, `12:00 {"level":"error"}`, "!", `{"level":"errors"}`, `level error`, `{}`},
	{`{$.a.b[1]=x*z}`, `{"a":{"b":[0,"xyz"]}}`, "!", `{"a":{"b":["xyz"]}}`},
	{`{ $.a != 1 }`, `{"a":2}`, `{"a":"x"}`, "!", `{"a":1.0}`, `{}`},
	{`{ $.a = 1 || $.b >= 2 && $.c < -1e1 }`, `{"a":1}`, `{"b":2,"c":-11}`, "!", `{"b":2,"c":-10}`},
	{`{ ($.a = 1 || $.b = 1) && $.c IS TRUE }`, `{"b":1,"c":true}`, "!", `{"a":1}`, `{"a":1,"c":"true"}`},
	{`{ $.a IS NULL && $.b NOT EXISTS }`, `{"a":null}`, "!", `{}`, `{"a":null,"b":null}`},
	{`{ $.['a.b c'][*].* = %^x% }`, `{"a.b c":[{},{"k":"xy"}]}`, "!", `{"a":{"b c":[{"k":"xy"}]}}`},
	{`[ip, , user, time, request = "GET *.html*", status = 4* || status = 5*, size > 1000]`, access, "!", `a b c`},
	{`[..., status != 200, size]`, access, `1 2`, "!", `a 200 1`, `1`},
	{`[w1 = ERROR, w2]`, `ERROR disk is full`, "!", `ERROR`, `an ERROR here`},
	{`[..., a = x, b = y, ...]`, `x x y`, `x y z`, "!", `x z y`},
	{`[]`, `a b`},
}

func TestPatternsMatchWhatTheGuideSays(t *testing.T) {
	for _, c := range cases {
		p, err := Parse(c[0])
		if err != nil {
			t.Fatal(c[0], err)
		}
		want := true
		for _, message := range c[1:] {
			if _, got := p.Match(NewEvent(nil, message)); message == "!" {
				want = false
			} else if got != want {
				t.Errorf("%s on %s: want %t", c[0], message, want)
			}
		}
	}
}

func TestAMatchHasItsFields(t *testing.T) {
	for _, c := range [][4]string{
		{`[ip, ..., request, status, size]`, access, "$request", "GET /index.html HTTP/1.0"},
		{`[level, text]`, `ERROR disk  is full`, "$text", "disk  is full"},
		{`{ $.a = * }`, `{"a":1,"b":{"ms":12345678901234567890}}`, "$.b.ms", "12345678901234567890"},
	} {
		p, err := Parse(c[0])
		if err != nil {
			t.Fatal(c[0], err)
		}
		fields, _ := p.Match(NewEvent(nil, c[1]))
		if got, _ := fields.Get(c[2]); got != c[3] || !p.Has(c[2]) || p.Has("$other") {
			t.Errorf("%q: %q", c, got)
		}
	}
	fields, _ := columns{{name: ellipsis}, {name: "b"}}.Match(NewEvent(nil, "x y z"))
	if got := fmt.Sprint(fields.Columns); got != "map[$1:x $2:y $b:z]" {
		t.Error(got)
	}
}

func TestInvalidPatternsAreRefused(t *testing.T) {
	for _, text := range []string{
		`"open`, `%(a+)+%`, `%[%`, `{ $.a = 1`, `{}`, `{ a = 1 }`, `{ $.a }`, `{ $.a > x }`, `{ $.a = 1 && }`, `{ ($.a = 1 }`,
		`{ $.a = 1 $.b = 2 }`, `{ $.a IS 1 }`, `[a = 1 || b = 2]`, `[a b]`, `[a =, b]`,
	} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

func FuzzPattern(f *testing.F) {
	for _, c := range cases {
		f.Add(c[0], c[1])
	}
	f.Fuzz(func(t *testing.T, text, message string) {
		if p, err := Parse(text); err == nil {
			e := NewEvent(nil, message)
			_, first := p.Match(e)
			if _, again := p.Match(e); again != first {
				t.Error("a match has changed its event")
			}
		}
	})
}
