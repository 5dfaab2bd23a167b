package node_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/node/backup/archive"
	"hive/node/testcluster"
)

// failOnce fails the first upload to each URL after it has consumed the body.
type failOnce map[string]bool

func (seen failOnce) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodPut || r.ContentLength == 0 || seen[r.URL.String()] {
		return http.DefaultTransport.RoundTrip(r)
	}
	seen[r.URL.String()] = true
	status := http.StatusTooManyRequests
	if r.Header.Get("Content-Md5") == "" {
		status = http.StatusBadRequest // as with Object Lock
	}
	_, err := io.Copy(io.Discard, r.Body)
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody}, err
}

func TestABackupBucketStoresFilesOfEverySizeDespiteThrottling(t *testing.T) {
	t.Parallel()
	s, ctx := newSiteOf(t, 1, "backups"), t.Context()
	b := &archive.Bucket{
		HTTP: failOnce{}, Endpoint: endpoint(s.Cluster), Region: testcluster.Region, Bucket: "backups", Prefix: "a b+c/",
		Keys:  aws.Credentials{AccessKeyID: s.keys.AccessKey, SecretAccessKey: s.keys.SecretKey},
		Clock: time.Now, PartSize: 5 << 20,
	}
	for _, size := range []int64{0, 1, b.PartSize + 1} {
		want := make([]byte, size)
		rand.Read(want)
		if err := b.Put(ctx, "file", bytes.NewReader(want), size); err != nil {
			t.Fatal(err)
		}
		body, err := b.Get(ctx, "file")
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(body)
		if err = errors.Join(err, body.Close()); err != nil || !bytes.Equal(got, want) {
			t.Errorf("read %d bytes of %d: %v", len(got), size, err)
		}
		if files, err := b.List(ctx, ""); err != nil || !slices.Equal(files, []archive.File{{Name: "file", Size: size}}) {
			t.Errorf("listed %v: %v", files, err)
		}
	}
	if err := b.Delete(ctx, "file"); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Get(ctx, "file"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a deleted file: %v", err)
	}
}
