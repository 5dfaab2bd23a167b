package batch

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"testing"

	"hive/fsm"
)

func csvOf(text string) *lines {
	return &lines{columns: map[string]int{"Bucket": 0, "Key": 1, "VersionId": 2}, width: 3, text: bufio.NewReaderSize(strings.NewReader(text), maxLine)}
}

func TestAManifestIsReadFromWhereTheLastStepEnded(t *testing.T) {
	const text = "\ufeffb,a%20%2B%C3%BC/x,\r\n\n,,\r\n \n\ufeff\"b\",\"q,%22\",v1\nb,last+one,null"
	want := []task{{"b", "a +ü/x", ""}, {"b", `q,"`, "v1"}, {"b", "last one", "null"}}
	for first := range want {
		l := csvOf(text)
		for range first {
			if _, err := l.next(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		again := csvOf(text[l.at().Offset:])
		again.pos = fsm.JobPosition{Offset: l.at().Offset}
		for _, w := range want[first:] {
			if got, err := again.next(t.Context()); err != nil || got != w {
				t.Errorf("%+v, %v; want %+v", got, err, w)
			}
		}
		if _, err := again.next(t.Context()); !errors.Is(err, io.EOF) {
			t.Errorf("after the last task: %v", err)
		}
		if got := again.at().Offset; got != int64(len(text)) {
			t.Errorf("it ends at %d", got)
		}
	}
}

func TestABadManifestIsToldFromOneThatCannotBeReadNow(t *testing.T) {
	for name, text := range map[string]string{
		"UTF-16": "\xff\xfeb\x00,\x00k\x00,\x00", "Latin-1": "b,\xe9,\n", "CR": "b,k\rb,l\r", "semicolons": "b;k;\n",
		"a missing column": "b,k\n", "no key": "b,,\n", "a key that is not encoded": "b,100%,\n", "an open quote": "b,\"k,\n", "a long line": "b," + strings.Repeat("k", maxLine) + ",\n",
	} {
		if _, err := csvOf(text).next(t.Context()); !errors.As(err, &badManifest{}) {
			t.Errorf("%s: %v", name, err)
		}
	}
	broken := errors.New("no quorum")
	l := &lines{text: bufio.NewReader(io.MultiReader(strings.NewReader("b,"), brokenReader{broken}))}
	if _, err := l.next(t.Context()); !errors.Is(err, broken) {
		t.Errorf("a broken connection: %v", err)
	}
}

type brokenReader struct{ err error }

func (f brokenReader) Read([]byte) (int, error) { return 0, f.err }
