package main

import (
	"regexp"
	"strings"
)

// pattern selects tests like the flag -run of go test. The zero value selects all.
type pattern struct {
	text   string
	levels []*regexp.Regexp // for tests, their subtests, and so on
}

func (p *pattern) set(text string) error {
	*p = pattern{text: text}
	for part := range strings.SplitSeq(text, "/") {
		level, err := regexp.Compile(part)
		if err != nil {
			return err
		}
		p.levels = append(p.levels, level)
	}
	return nil
}

// matches reports whether the pattern selects a test, or a subtest below it.
func (p pattern) matches(path ...string) bool {
	for i := range min(len(path), len(p.levels)) {
		if !p.levels[i].MatchString(path[i]) {
			return false
		}
	}
	return true
}

// subtests returns the pattern from its first slash on.
func (p pattern) subtests() string {
	if i := strings.IndexByte(p.text, '/'); i >= 0 {
		return p.text[i:]
	}
	return ""
}
