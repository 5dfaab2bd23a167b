//go:build system

package test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/node/admin"
	"hive/test/rig"
)

// bucketMove imports from a source into the account "moved", through an HTTPS proxy that injects faults.
type bucketMove struct {
	t        *testing.T
	node     *rig.Node
	from, to *s3.Client
	key      key // of the source
	owner    key
	url, ca  string
	fault    atomic.Pointer[func(*http.Response)]
	sameIDs  bool
}

type importResult struct {
	Listed, Copied, Compared, Updated, Deleted, Skipped, Failed int

	Findings []struct{ Bucket, Configuration, Key, Reason string } `json:"not_carried_over"`
}

func newBucketMove(t *testing.T, c *rig.Cluster, endpoint string, k key) *bucketMove {
	m := &bucketMove{t: t, node: c.Nodes[0], key: k, ca: shortDir(t) + "/ca.pem"}
	var made admin.RootKey
	must(t, m.node.Admin().Do(soon(t), "POST", "/v1/accounts", admin.NewAccount{Name: "moved"}, &made))
	m.owner = key{made.AccessKey, made.Secret}
	m.to = s3Client(m.node, m.owner)
	m.from = s3.New(s3Client(m.node, k).Options(), func(o *s3.Options) { o.BaseEndpoint = &endpoint })
	quiet := log.New(io.Discard, "", 0)
	server := httptest.NewUnstartedServer(&httputil.ReverseProxy{
		ErrorLog: quiet, FlushInterval: -1, Transport: &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 16},
		Rewrite: func(r *httputil.ProxyRequest) {
			if r.In.Method != "GET" && r.In.Method != "HEAD" {
				t.Errorf("the import sent %s %s", r.In.Method, r.In.URL)
			}
			r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(endpoint, "://")
		},
		ModifyResponse: func(r *http.Response) error {
			if fault := m.fault.Load(); fault != nil {
				(*fault)(r)
			}
			return nil
		},
	})
	server.Config.ErrorLog = quiet
	server.StartTLS()
	t.Cleanup(server.Close)
	m.url = server.URL
	writeFile(t, m.ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	return m
}

func (m *bucketMove) ok(_ any, err error) { m.t.Helper(); must(m.t, err) }

func (m *bucketMove) command(k key, args ...string) *exec.Cmd {
	args = append([]string{"s3", "import", "--hive-dir", m.node.Dir, "--account", "moved"}, args...)
	cmd := exec.CommandContext(m.t.Context(), program(m.t), args...)
	cmd.Env = append(cleanEnv(), "HIVE_SOURCE_ACCESS_KEY_ID="+k.id, "HIVE_SOURCE_SECRET_ACCESS_KEY="+k.secret)
	return cmd
}

// run imports, and expects a number of failed items.
func (m *bucketMove) run(failed int, args ...string) (r importResult) {
	m.t.Helper()
	cmd := m.command(m.key, append([]string{m.url, "--source-ca", m.ca, "--output", "json", "--yes"}, args...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	start := time.Now()
	out, err := cmd.Output()
	if json.Unmarshal(out, &r) != nil || r.Failed != failed || (err != nil) != (failed > 0) {
		m.t.Fatalf("import %v: %v\n%s%s", args, err, out, &stderr)
	}
	m.t.Logf("import %v in %v: %+v", args, time.Since(start), r)
	return r
}

func (m *bucketMove) refuses(words string, k key, args ...string) {
	m.t.Helper()
	out, err := m.command(k, args...).CombinedOutput()
	refused(m.t, string(out), err, words)
	if bytes.Contains(out, []byte(k.secret)) {
		m.t.Errorf("the error has the secret: %s", out)
	}
}

// inventory describes each version and delete marker of a bucket.
func (m *bucketMove) inventory(c *s3.Client, bucket string) (lines []string) {
	t := m.t
	page, err := c.ListObjectVersions(soon(t), &s3.ListObjectVersionsInput{Bucket: &bucket, EncodingType: "url"})
	must(t, err)
	listed := func(encoded, id *string, latest *bool, at *time.Time) (key, line string) {
		key, err := url.QueryUnescape(*encoded)
		must(t, err)
		if !m.sameIDs && *id != "null" {
			id = new("id")
		}
		return key, fmt.Sprintf("%q %s latest=%t %d", key, *id, *latest, at.UnixMilli())
	}
	for _, v := range page.DeleteMarkers {
		_, line := listed(v.Key, v.VersionId, v.IsLatest, v.LastModified)
		lines = append(lines, line)
	}
	for _, v := range page.Versions {
		key, line := listed(v.Key, v.VersionId, v.IsLatest, v.LastModified)
		o, err := c.GetObject(soon(t), &s3.GetObjectInput{Bucket: &bucket, Key: &key, VersionId: v.VersionId})
		must(t, err)
		sum := sha256.New()
		m.ok(io.Copy(sum, o.Body))
		must(t, o.Body.Close())
		tags, err := c.GetObjectTagging(soon(t),
			&s3.GetObjectTaggingInput{Bucket: &bucket, Key: &key, VersionId: v.VersionId})
		must(t, err)
		details, err := json.Marshal([]any{
			o.ETag, sum.Sum(nil), o.ContentType, o.ContentEncoding, o.CacheControl, o.Metadata, tags.TagSet,
			o.ObjectLockMode, o.ObjectLockRetainUntilDate, o.ObjectLockLegalHoldStatus, o.ServerSideEncryption,
		})
		must(t, err)
		lines = append(lines, line+string(details))
	}
	return lines
}

func (m *bucketMove) same(buckets ...string) {
	m.t.Helper()
	for _, name := range buckets {
		if want, got := m.inventory(m.from, name), m.inventory(m.to, name); len(want) == 0 || !slices.Equal(got, want) {
			m.t.Errorf("%s has\n%s\nwant\n%s", name, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}

func (m *bucketMove) versioning(bucket string, status types.BucketVersioningStatus) {
	m.ok(m.from.PutBucketVersioning(soon(m.t), &s3.PutBucketVersioningInput{
		Bucket: &bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: status},
	}))
}

func (m *bucketMove) remove(bucket, key string, version *string) *string {
	out, err := m.from.DeleteObject(soon(m.t), &s3.DeleteObjectInput{Bucket: &bucket, Key: &key, VersionId: version})
	must(m.t, err)
	return out.VersionId
}

func (m *bucketMove) tag(c *s3.Client, bucket, key, value string) {
	tags := &types.Tagging{TagSet: []types.Tag{{Key: new("team"), Value: &value}}}
	if key == "" {
		m.ok(c.PutBucketTagging(soon(m.t), &s3.PutBucketTaggingInput{Bucket: &bucket, Tagging: tags}))
	} else {
		m.ok(c.PutObjectTagging(soon(m.t), &s3.PutObjectTaggingInput{Bucket: &bucket, Key: &key, Tagging: tags}))
	}
}

func (m *bucketMove) putParts(bucket, key string, sizes ...int) {
	upload, err := m.from.CreateMultipartUpload(soon(m.t), &s3.CreateMultipartUploadInput{
		Bucket: &bucket, Key: &key, ChecksumAlgorithm: "CRC32",
	})
	must(m.t, err)
	var all types.CompletedMultipartUpload
	for i, size := range sizes {
		n := new(int32(i + 1))
		part, err := m.from.UploadPart(soon(m.t), &s3.UploadPartInput{
			Bucket: &bucket, Key: &key, UploadId: upload.UploadId, PartNumber: n, ChecksumAlgorithm: "CRC32",
			Body: bytes.NewReader(noise(fmt.Sprint(key, i), size)),
		})
		must(m.t, err)
		all.Parts = append(all.Parts,
			types.CompletedPart{PartNumber: n, ETag: part.ETag, ChecksumCRC32: part.ChecksumCRC32})
	}
	m.ok(m.from.CompleteMultipartUpload(soon(m.t), &s3.CompleteMultipartUploadInput{
		Bucket: &bucket, Key: &key, UploadId: upload.UploadId, MultipartUpload: &all,
	}))
}

func (m *bucketMove) fill(oddKeys ...string) {
	t := m.t
	bucket(t, m.from, "plain")
	for _, key := range append(oddKeys, "a b+c%2F&=?#", "grüße/日本語", `<"'>`, "tab\there", "dir/file", "gone", "both",
		"edited") {
		put(t, m.from, "plain", key, []byte(key))
	}
	put(t, m.from, "plain", "dir/", nil)
	m.ok(m.from.PutObject(soon(t), &s3.PutObjectInput{
		Bucket: new("plain"), Key: new("rich"), Body: strings.NewReader("not gzip"), ContentEncoding: new("gzip"),
		ContentType: new("text/csv"), CacheControl: new("no-cache"), Metadata: map[string]string{"by": "me"},
		Tagging: new("team=a%20b"), ServerSideEncryption: "AES256",
	}))
	for _, name := range []string{"history", "suspended"} {
		bucket(t, m.from, name)
		m.tag(m.from, name, "", "first")
		put(t, m.from, name, "doc", []byte("null"))
		m.versioning(name, "Enabled")
		put(t, m.from, name, "dir/", nil)
		for _, key := range []string{"doc", "deleted", "big"} {
			put(t, m.from, name, key, []byte("one"))
			m.remove(name, key, nil)
			put(t, m.from, name, key, []byte("two"))
		}
	}
	m.versioning("suspended", "Suspended")
	put(t, m.from, "suspended", "doc", []byte("null on top"))
	m.remove("suspended", "deleted", nil)
	m.putParts("history", "big", 5<<20+1, 6<<20, 7)
	m.ok(m.from.PutBucketLifecycleConfiguration(soon(t), &s3.PutBucketLifecycleConfigurationInput{
		Bucket: new("history"), LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{{
			ID: new("old"), Status: "Enabled", Filter: &types.LifecycleRuleFilter{Prefix: new("tmp/")},
			Expiration: &types.LifecycleExpiration{Days: new(int32(30))},
		}}},
	}))
	m.ok(m.from.PutBucketPolicy(soon(t), &s3.PutBucketPolicyInput{Bucket: new("plain"), Policy: new(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",` +
			`"Resource":"arn:aws:s3:::plain/dir/*"}]}`)}))
	m.ok(m.from.CreateBucket(soon(t), &s3.CreateBucketInput{Bucket: new("locked"), ObjectLockEnabledForBucket: new(true),
		CreateBucketConfiguration: &types.CreateBucketConfiguration{LocationConstraint: rig.Region}}))
	put(t, m.from, "locked", "free", []byte("older than the default retention"))
	m.ok(m.from.PutObjectLockConfiguration(soon(t), &s3.PutObjectLockConfigurationInput{
		Bucket: new("locked"), ObjectLockConfiguration: &types.ObjectLockConfiguration{ObjectLockEnabled: "Enabled",
			Rule: &types.ObjectLockRule{DefaultRetention: &types.DefaultRetention{Mode: "COMPLIANCE", Days: new(int32(1))}}},
	}))
	put(t, m.from, "locked", "retained", []byte("x"))
	m.hold("retained", "ON")
}

func (m *bucketMove) hold(key string, status types.ObjectLockLegalHoldStatus) {
	m.ok(m.from.PutObjectLegalHold(soon(m.t), &s3.PutObjectLegalHoldInput{
		Bucket: new("locked"), Key: &key, LegalHold: &types.ObjectLockLegalHold{Status: status},
	}))
}

func (m *bucketMove) badSourcesLeaveNothing() {
	closed := httptest.NewServer(nil)
	closed.Close()
	m.refuses("cannot reach the source", m.key, closed.URL)
	m.refuses("--source-ca", m.key, m.url)
	m.refuses("check the source's access key", key{m.key.id, "wrong-secret"}, m.url, "--source-ca", m.ca)
	m.refuses("without a bucket or credentials", m.key, strings.Replace(m.url, "//", "//id:"+m.key.secret+"@", 1))
	m.refuses("NoSuchBucket", m.key, m.url, "--source-ca", m.ca, "plain", "missing")
	m.refuses("InvalidBucketName", m.key, m.url, "--source-ca", m.ca, "plain", "history=Bad_Name")
	if out, err := m.to.ListBuckets(soon(m.t), nil); err != nil || len(out.Buckets) > 0 {
		m.t.Fatalf("refused imports left buckets: %v, %v", out, err)
	}
}

// onDownload replaces the bodies of complete downloads of a size.
func (m *bucketMove) onDownload(size int64, change func(r *http.Response) io.Reader) {
	m.fault.Store(new(func(r *http.Response) {
		if r.Request.Method == "GET" && r.ContentLength == size && r.Header.Get("ETag") != "" {
			r.Body = struct {
				io.Reader
				io.Closer
			}{change(r), r.Body}
		}
	}))
}

func (m *bucketMove) awaitUploads(want int) {
	waitFor(m.t, "incomplete uploads", func() error {
		out, err := m.to.ListMultipartUploads(soon(m.t), &s3.ListMultipartUploadsInput{Bucket: new("history")})
		if err == nil && len(out.Uploads) != want {
			err = fmt.Errorf("%d uploads, want %d", len(out.Uploads), want)
		}
		return err
	})
}

func (m *bucketMove) survivesFaults() {
	t := m.t
	const big = 11<<20 + 8
	stalled, release := io.Pipe()
	defer release.Close()
	m.onDownload(big, func(r *http.Response) io.Reader { return io.MultiReader(io.LimitReader(r.Body, 7<<20), stalled) })
	for _, daemonToo := range []bool{false, true} {
		m.killDuringUpload(daemonToo)
	}
	m.onDownload(big, func(r *http.Response) io.Reader { return io.LimitReader(r.Body, 7<<20) }) // needs a range request
	m.run(0, "history")
	m.awaitUploads(0)

	m.onDownload(int64(len("edited")), func(*http.Response) io.Reader { return strings.NewReader("EDITED") })
	if r := m.run(1); !strings.Contains(fmt.Sprint(r), "edited the download is corrupt") {
		t.Errorf("the damaged download is not listed: %+v", r)
	}
	wantCode(t, second(m.to.HeadObject(soon(t), &s3.HeadObjectInput{Bucket: new("plain"), Key: new("edited")})),
		"NotFound")
	wantCode(t, second(m.to.GetBucketPolicy(soon(t), &s3.GetBucketPolicyInput{Bucket: new("plain")})),
		"NoSuchBucketPolicy")
	corrupt := m.fault.Swap(nil)
	if r := m.run(0, "--allow-public"); r.Copied != 1 {
		t.Errorf("the rerun copied %d versions, want 1", r.Copied)
	}
	m.ok(m.to.GetBucketPolicy(soon(t), &s3.GetBucketPolicyInput{Bucket: new("plain")}))
	m.fault.Store(corrupt)
	m.run(1, "--verify", "plain")
	m.fault.Store(nil)
	m.same("plain", "history", "suspended", "locked")
}

// killDuringUpload kills the command, and perhaps the daemon before it, in the middle of a multipart object.
func (m *bucketMove) killDuringUpload(daemonToo bool) {
	t, cmd := m.t, m.command(m.key, m.url, "--source-ca", m.ca, "history")
	must(t, cmd.Start())
	m.awaitUploads(1)
	if daemonToo {
		must(t, m.node.Kill())
	}
	must(t, cmd.Process.Kill())
	if cmd.Wait() == nil {
		t.Fatal("the import ended before it was killed")
	}
	if !daemonToo {
		m.awaitUploads(0)
		return
	}
	must(t, m.node.Start())
	must(t, m.node.Serves(soon(t)))
}

func (m *bucketMove) catchesUp() {
	t := m.t
	marker := m.remove("history", "deleted", nil)
	m.run(0, "history")
	m.remove("history", "deleted", marker)
	m.remove("history", "doc", new("null"))
	m.remove("plain", "gone", nil)
	for _, name := range []string{"plain/new", "plain/dir/file", "history/doc", "suspended/doc", "suspended/deleted"} {
		bucket, key, _ := strings.Cut(name, "/")
		put(t, m.from, bucket, key, []byte("later"))
	}
	m.tag(m.from, "plain", "rich", "later")
	m.hold("free", "ON")
	m.hold("retained", "OFF")
	m.ok(m.from.PutObjectRetention(soon(t), &s3.PutObjectRetentionInput{Bucket: new("locked"), Key: new("retained"),
		Retention: &types.ObjectLockRetention{Mode: "COMPLIANCE", RetainUntilDate: new(time.Now().AddDate(0, 0, 3))}}))
	if r := m.run(0, "--final"); r.Copied != 5 || r.Deleted != 3 || r.Updated != 3 {
		t.Errorf("want 5 copied, 3 deleted and 3 updated: %+v", r)
	}
	m.same("plain", "history", "suspended", "locked")
	m.ok(m.to.GetBucketLifecycleConfiguration(soon(t), &s3.GetBucketLifecycleConfigurationInput{Bucket: new("history")}))
	if r := m.run(0, "--verify"); r.Compared != r.Listed || r.Listed == 0 {
		t.Errorf("not all versions were compared: %+v", r)
	}
	m.refuses("--source-moved", m.key, m.url, "--source-ca", m.ca, "--final", "--yes", "locked=plain")

	m.fault.Store(new(func(r *http.Response) {
		if r.Request.Method == "HEAD" && r.Request.URL.Path == "/plain/new" {
			r.StatusCode = http.StatusNotFound
		}
	}))
	if r := m.run(1, "--final", "plain"); r.Copied+r.Deleted+r.Updated != 0 {
		t.Errorf("a false 404 changed something: %+v", r)
	}
	m.fault.Store(nil)
}

func (m *bucketMove) keepsUsersWrites() {
	t := m.t
	written := [][2]string{{"plain", "own"}, {"plain", "both"}, {"history", "doc"}, {"suspended", "doc"}}
	for i, o := range written {
		if put(t, m.to, o[0], o[1], []byte("user")); i > 0 {
			put(t, m.from, o[0], o[1], []byte("newer at the source"))
		}
	}
	m.tag(m.to, "plain", "edited", "user")
	m.remove("plain", "edited", nil)
	m.tag(m.to, "history", "", "user")
	m.tag(m.from, "history", "", "second")
	m.tag(m.from, "suspended", "", "second")
	if r := m.run(0, "--final"); r.Copied != 1 || r.Deleted != 0 || strings.Count(fmt.Sprint(r), "changed in Hive") != 4 {
		t.Errorf("want one noncurrent version and 4 conflicts: %+v", r)
	}
	for _, o := range written {
		if got := get(t, m.to, o[0], o[1]); string(got) != "user" {
			t.Errorf("%v is %q", o, got)
		}
	}
	get(t, m.to, "plain", "edited")
	for bucket, want := range map[string]string{"history": "user", "suspended": "second"} {
		out, err := m.to.GetBucketTagging(soon(t), &s3.GetBucketTaggingInput{Bucket: &bucket})
		if err != nil || aws.ToString(out.TagSet[0].Value) != want {
			t.Errorf("the tag of %s is not %s: %v", bucket, want, err)
		}
	}
}

func (m *bucketMove) operate(args ...string) string {
	m.t.Helper()
	out, err := hive(m.t, append(args, "--hive-dir", m.node.Dir)...)
	must(m.t, err)
	return strings.Join(strings.Fields(out), " ")
}

func (m *bucketMove) obeysQuotas() {
	t := m.t
	if out := m.operate("account", "quota", "moved", "s3-bytes=12MiB"); !strings.Contains(out, "s3-bytes 11 MiB 12 MiB") {
		t.Errorf("usage and limit are missing: %s", out)
	}
	m.refuses("account's storage quota", m.key, m.url, "--source-ca", m.ca, "history=second")
	m.operate("account", "quota", "moved", "s3-bytes=default")
	m.run(0, "history=second")
	if out := m.operate("s3", "quota", "second", "1KiB"); !strings.Contains(out, "11 MiB 1 KiB") {
		t.Errorf("usage and limit are missing: %s", out)
	}
	_, err := m.to.PutObject(soon(t),
		&s3.PutObjectInput{Bucket: new("second"), Key: new("k"), Body: strings.NewReader("x")})
	wantCode(t, err, "QuotaExceeded")
	m.operate("s3", "quota", "second", "none")
	put(t, m.to, "second", "k", []byte("x"))
}

func TestBucketsAreImportedFromAnotherHive(t *testing.T) {
	t.Parallel()
	source := form(t, 1)
	must(t, second(hive(t, "cluster", "settings", "s3.acls=true", "--hive-dir", source.Nodes[0].Dir)))
	m := newBucketMove(t, form(t, 1), source.Nodes[0].Endpoint(), root(source))
	m.sameIDs = true
	m.fill("/leading", "a//b/../c", "dir", "line\r\nbreak\x01", strings.Repeat("k", 1024))
	m.ok(m.from.PutBucketCors(soon(t),
		&s3.PutBucketCorsInput{Bucket: new("plain"), CORSConfiguration: &types.CORSConfiguration{
			CORSRules: []types.CORSRule{{AllowedMethods: []string{"GET"}, AllowedOrigins: []string{"*"}}},
		}}))
	m.badSourcesLeaveNothing()
	m.survivesFaults()
	m.ok(m.to.GetBucketCors(soon(t), &s3.GetBucketCorsInput{Bucket: new("plain")}))
	m.catchesUp()
	m.keepsUsersWrites()
	m.obeysQuotas()
	m.keepsAccessKeyAndRegion()
}
