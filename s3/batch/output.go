package batch

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/md5" //nolint:gosec // the manifest's format has it
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// A generated manifest that the job's owner wants to have is an inventory with the columns Bucket, Key and VersionId. It is written
// while the job is prepared. The job then reads its tasks from there, so they are those that the manifest lists.

// outputFile is the size at which a compressed file of a generated manifest ends.
const outputFile = 16 << 20

// output writes a generated manifest. Its names follow from the job, so another node that prepares the job again replaces the files.
type output struct {
	s      *Service
	caller *principal.Caller
	o      *order
	began  time.Time
	folder string // "prefix/source/job/"
	packed bytes.Buffer
	zip    *gzip.Writer
	rows   int // of the current file
	files  []outputEntry
}

// outputEntry is a file in the manifest.json.
type outputEntry struct {
	Key  string `json:"key"`
	Size int    `json:"size"`
	MD5  string `json:"MD5checksum"`
}

// newOutput returns nil if the manifest is not wanted.
func (s *Service) newOutput(c *principal.Caller, j *fsm.BatchJob, o *order) *output {
	if o.Generator == nil || !o.Generator.EnableManifestOutput {
		return nil
	}
	w := &output{s: s, caller: c, o: o, began: *timeOf(j.Created), folder: bucketIn(*o.Generator.SourceBucket) + "/" + string(j.ID) + "/"}
	if p := strings.Trim(aws.ToString(o.Generator.ManifestOutputLocation.ManifestPrefix), "/"); p != "" {
		w.folder = p + "/" + w.folder
	}
	w.zip = gzip.NewWriter(&w.packed)
	return w
}

func (w *output) add(ctx context.Context, t task) error {
	if w == nil {
		return nil
	}
	if _, err := fmt.Fprintf(w.zip, "\"%s\",\"%s\",\"%s\"\n", t.bucket, escaped(t.key), t.version); err != nil {
		return fmt.Errorf("compress a manifest: %w", err)
	}
	if w.rows++; w.packed.Len() < outputFile {
		return nil
	}
	return w.endFile(ctx)
}

func (w *output) endFile(ctx context.Context) error {
	if err := w.zip.Close(); err != nil {
		return fmt.Errorf("compress a manifest: %w", err)
	}
	sum := md5.Sum(w.packed.Bytes()) //nolint:gosec // the manifest's format has it
	e := outputEntry{w.folder + "data/" + strconv.Itoa(len(w.files)) + ".csv.gz", w.packed.Len(), hex.EncodeToString(sum[:])}
	if _, err := w.put(ctx, e.Key, "application/octet-stream", w.packed.Bytes()); err != nil {
		return err
	}
	w.files, w.rows = append(w.files, e), 0
	w.packed.Reset()
	w.zip.Reset(&w.packed)
	return nil
}

// conclude writes the manifest.json and returns its key and ETag.
func (w *output) conclude(ctx context.Context) (key, etag string, err error) {
	if w == nil {
		return "", "", nil
	}
	if w.rows > 0 || len(w.files) == 0 {
		if err := w.endFile(ctx); err != nil {
			return "", "", err
		}
	}
	text, err := json.MarshalIndent(struct {
		Source      string        `json:"sourceBucket"`
		Destination string        `json:"destinationBucket"`
		Version     string        `json:"version"`
		Created     string        `json:"creationTimestamp"`
		Format      string        `json:"fileFormat"`
		Schema      string        `json:"fileSchema"`
		Files       []outputEntry `json:"files"`
	}{
		bucketIn(*w.o.Generator.SourceBucket), *w.o.Generator.ManifestOutputLocation.Bucket, "2021-11-30",
		strconv.FormatInt(w.began.UnixMilli(), 10), "CSV", "Bucket, Key, VersionId", w.files,
	}, "", "  ")
	if err != nil {
		return "", "", fmt.Errorf("generated manifest: %w", err)
	}
	key = w.folder + w.began.Format("2006-01-02T15-04Z") + "/manifest.json"
	etag, err = w.put(ctx, key, "application/json", text)
	return key, etag, err
}

func (w *output) put(ctx context.Context, key, kind string, text []byte) (etag string, err error) {
	to := w.o.Generator.ManifestOutputLocation
	in := &sdk.PutObjectInput{
		Bucket: aws.String(bucketIn(*to.Bucket)), Key: &key, Body: bytes.NewReader(text), ContentLength: aws.Int64(int64(len(text))), ContentType: &kind,
		ExpectedBucketOwner: to.ExpectedManifestBucketOwner, ServerSideEncryption: s3types.ServerSideEncryptionAes256,
	}
	if e := to.ManifestEncryption; e != nil && e.SSEKMS != nil {
		in.ServerSideEncryption, in.SSEKMSKeyId = s3types.ServerSideEncryptionAwsKms, e.SSEKMS.KeyId
	}
	out, err := w.s.cfg.Do(ctx, w.caller, "PutObject", in)
	if refused := (*protocol.Error)(nil); errors.As(err, &refused) && refused.Status < 500 {
		return "", jobFailure{refused.Code, fmt.Sprintf("The manifest cannot be written to s3://%s/%s: %s", *in.Bucket, key, refused.Message)}
	}
	if err != nil {
		return "", err
	}
	return strings.Trim(aws.ToString(out.(*sdk.PutObjectOutput).ETag), `"`), nil //nolint:forcetypeassert // the operation's output
}
