package download

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hive/internal/vfs"
)

const content = "0123456789"

var contentSum = Checksum(fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(content))))

// served returns a download whose requests the handlers answer in turn.
func served(t *testing.T, sum Checksum, handlers ...http.HandlerFunc) (f File, dst string) {
	var n atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handlers[min(int(n.Add(1)), len(handlers))-1](w, r)
	}))
	t.Cleanup(server.Close)
	f = File{URL: server.URL, Checksum: sum, Cache: t.TempDir(), Progress: func(_, _ int64) error { return nil }}
	return f, filepath.Join(f.Cache, "file")
}

func interrupted(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("ETag", `"1"`)
	w.Header().Set("Content-Length", "10")
	fmt.Fprint(w, content[:4])
}

func version(etag, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", etag)
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(body))
	}
}

// onlyTheRest gives the right file only to a client that resumes.
var onlyTheRest = version(`"1"`, "...."+content[4:])

func TestAnInterruptedDownloadContinues(t *testing.T) {
	for name, c := range map[string]struct {
		sum  Checksum
		next http.HandlerFunc
		want string
	}{
		"by checksum":    {contentSum, onlyTheRest, content},
		"by ETag":        {"", onlyTheRest, content},
		"changed file":   {"", version(`"2"`, "another"), "another"},
		"without ranges": {contentSum, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, content) }, content},
	} {
		f, dst := served(t, c.sum, interrupted, c.next)
		if err := f.Save(t.Context(), dst); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got, err := os.ReadFile(dst); string(got) != c.want {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestTheNextSaveResumesAFailedOne(t *testing.T) {
	f, dst := served(t, contentSum, interrupted, http.NotFound, onlyTheRest)
	f.URL = strings.Replace(f.URL, "//", "//user:secret@", 1) + "/?signature=secret"
	if err := f.Save(t.Context(), dst); err == nil || strings.Contains(err.Error(), "secret") {
		t.Fatalf("first attempt: %v", err)
	}
	if err := f.Save(t.Context(), dst); err != nil {
		t.Fatal(err)
	}
}

func TestARefusedDownloadLeavesNoFile(t *testing.T) {
	for want, handler := range map[error]http.HandlerFunc{
		ErrChecksum:    version(`"1"`, "damaged"),
		vfs.ErrNoSpace: func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "1000000000000000000") },
	} {
		f, dst := served(t, contentSum, handler)
		if err := f.Save(t.Context(), dst); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		if left, err := os.ReadDir(f.Cache); err != nil || len(left) > 0 {
			t.Errorf("left behind: %v, %v", left, err)
		}
	}
}

func TestBytesHasALimit(t *testing.T) {
	f, _ := served(t, "", version(`"1"`, content))
	if _, err := Bytes(t.Context(), f.URL, 9); err == nil || !strings.Contains(err.Error(), "larger than 9 bytes") {
		t.Error(err)
	}
}
