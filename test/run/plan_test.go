package main

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

func TestATagSelectsOnlyTheTestsThatItAdds(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"go.mod":    "module example\n",
		"a_test.go": "package a\nfunc TestUnit() {}",
		"b_test.go": "//go:build system\n\npackage a\nfunc TestSystem() {}",
		"c_test.go": "//go:build system && nightly\n\npackage a\nfunc TestLong() {}\nfunc helper() {}",
		"d_test.go": "//go:build nightly\n\npackage a_test\nfunc TestLonger() {}",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	all := regexp.MustCompile("")
	stages, err := tagged(t.Context(), "nightly", all)
	want := []string{"-tags=system,nightly", "-count=1", "-run=^(TestLong|TestLonger)$", "example"}
	if err != nil || !slices.Equal(stages[0].args, want) {
		t.Errorf("got %v, %v, want %v", stages, err, want)
	}
	if _, err := tagged(t.Context(), "misspelt", all); err == nil {
		t.Error("a tag without tests passes")
	}
}
