package download

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"hive/internal/vfs"
)

const (
	partialSuffix = ".hive-partial"
	partialMaxAge = 7 * 24 * time.Hour
	maxRetries    = 4 // in a row without progress
	firstBackoff  = 250 * time.Millisecond
)

// File describes the download of a large file.
type File struct {
	URL      string
	Checksum Checksum // optional
	// Cache is the directory for partial downloads, on the file system of the destination. A download with a
	// checksum stays there after a failure, and the next Save resumes it.
	Cache string
	// Progress receives byte counts; total is 0 if unknown. An error aborts the download.
	Progress func(done, total int64) error
}

// Save downloads the file. dst appears only when it is complete and verified.
func (f File) Save(ctx context.Context, dst string) error {
	part, err := f.openPartial()
	if err != nil {
		return explain(f.URL, err)
	}
	t := transfer{File: f, part: part}
	err = explain(f.URL, t.run(ctx))
	switch {
	case err == nil:
		err = os.Rename(part.Name(), dst)
	case f.Checksum == "" || t.offset == 0 || errors.Is(err, ErrChecksum) || errors.Is(err, vfs.ErrNoSpace):
		err = errors.Join(err, os.Remove(part.Name()))
	}
	return errors.Join(err, part.Close())
}

func (f File) openPartial() (*os.File, error) {
	if err := errors.Join(os.MkdirAll(f.Cache, 0o700), prune(f.Cache)); err != nil {
		return nil, err
	}
	name := fmt.Sprintf("%x%s", sha256.Sum256([]byte(cmp.Or(string(f.Checksum), f.URL))), partialSuffix)
	part, err := os.OpenFile(filepath.Join(f.Cache, name), os.O_RDWR|os.O_CREATE|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(part.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("another process is downloading the file: %w", err), part.Close())
	}
	return part, nil
}

// prune removes the partial downloads that nobody has resumed for a week.
func prune(cache string) error {
	entries, err := os.ReadDir(cache)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		info, gone := e.Info()
		if gone == nil && strings.HasSuffix(e.Name(), partialSuffix) && time.Since(info.ModTime()) > partialMaxAge {
			err = errors.Join(err, os.Remove(filepath.Join(cache, e.Name())))
		}
	}
	return err
}

// transfer is the state of a download across requests.
type transfer struct {
	File
	part      *os.File
	offset    int64
	validator string // for If-Range
	reached   bool   // the server has responded, so a connection error is probably temporary
}

func (t *transfer) run(ctx context.Context) (err error) {
	if t.offset, err = t.part.Seek(0, io.SeekEnd); err != nil {
		return err
	}
	for failures, furthest := 0, t.offset; ; failures++ {
		retry, err := t.request(ctx)
		if err == nil {
			break
		}
		if t.offset > furthest {
			failures, furthest = 0, t.offset
		}
		if !retry || failures == maxRetries {
			return err
		}
		select {
		case <-time.After(firstBackoff << failures):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	if t.Checksum == "" {
		return nil
	}
	return t.Checksum.Verify(io.NewSectionReader(t.part, 0, t.offset))
}

// request fetches the rest of the file, and reports whether a failure is worth a retry.
func (t *transfer) request(ctx context.Context) (retry bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	defer stall.Stop()
	resp, err := get(ctx, t.URL, t.rangeHeader(), t.Checksum != "")
	if err != nil {
		return t.reached, err
	}
	defer resp.Body.Close()
	t.reached = true
	switch status := resp.StatusCode; {
	case status == http.StatusOK:
		t.offset, t.validator = 0, resp.Header.Get("ETag")
		if !strings.HasPrefix(t.validator, `"`) { // If-Range takes no weak ETag
			t.validator = resp.Header.Get("Last-Modified")
		}
	case status == http.StatusPartialContent &&
		strings.HasPrefix(resp.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", t.offset)):
	case status == http.StatusPartialContent, status == http.StatusRequestedRangeNotSatisfiable:
		t.offset = 0
		return true, statusError(resp)
	default:
		return status >= 500 || status == http.StatusTooManyRequests, statusError(resp)
	}
	if err := t.part.Truncate(t.offset); err != nil {
		return false, err
	}
	return t.receive(resp, stall)
}

// rangeHeader resumes only if a change of the file would be noticed.
func (t *transfer) rangeHeader() http.Header {
	header := http.Header{}
	if t.offset > 0 && (t.Checksum != "" || t.validator != "") {
		header.Set("Range", fmt.Sprintf("bytes=%d-", t.offset))
		if t.Checksum == "" {
			header.Set("If-Range", t.validator)
		}
	}
	return header
}

func (t *transfer) receive(resp *http.Response, stall *time.Timer) (retry bool, err error) {
	var total int64
	if resp.ContentLength >= 0 {
		total = t.offset + resp.ContentLength
	}
	for buf := make([]byte, 256<<10); ; stall.Reset(stallTimeout) {
		n, readErr := resp.Body.Read(buf)
		if err := vfs.CheckReserve(t.Cache, max(int64(n), total-t.offset)); err != nil {
			return false, err
		}
		if _, err := t.part.WriteAt(buf[:n], t.offset); err != nil {
			return false, err
		}
		t.offset += int64(n)
		if err := t.Progress(t.offset, total); err != nil || errors.Is(readErr, io.EOF) {
			return false, err
		}
		if readErr != nil {
			return true, fmt.Errorf("interrupted after %d bytes: %w", t.offset, readErr)
		}
	}
}
