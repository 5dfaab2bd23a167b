package batch

import (
	"bufio"
	"compress/flate"
	"compress/gzip"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/textfile"
)

// task is one object of a manifest.
type task struct{ bucket, key, version string }

// source reads the tasks of a manifest in order. It returns io.EOF at the end.
type source interface {
	next(ctx context.Context) (task, error)
	// at returns where the next task begins.
	at() fsm.JobPosition
}

// badManifest means that a manifest cannot be read, however often it is tried.
type badManifest struct{ why string }

func (e badManifest) Error() string { return e.why }

// tasks returns the tasks of a job from a position on.
func (s *Service) tasks(ctx context.Context, c *principal.Caller, j *fsm.BatchJob, o *order, from fsm.JobPosition) (source, error) {
	if o.Generator != nil && j.Manifest == "" {
		return &scan{s: s, o: o, before: j.Created, from: from}, nil
	}
	l := generated(j, o)
	if l == nil {
		l = o.Manifest.Location
	}
	bucket, key := objectIn(*l.ObjectArn)
	file := &object{s: s, caller: c, in: sdk.GetObjectInput{Bucket: &bucket, Key: &key, VersionId: l.ObjectVersionId, IfMatch: aws.String(`"` + strings.Trim(aws.ToString(l.ETag), `"`) + `"`)}}
	if o.Manifest == nil || o.Manifest.Spec.Format == types.JobManifestFormatS3InventoryReportCsv20161130 {
		return s.openInventory(ctx, file, from)
	}
	file.off = from.Offset
	columns := map[string]int{}
	for i, f := range o.Manifest.Spec.Fields {
		columns[string(f)] = i
	}
	return &lines{columns: columns, width: len(o.Manifest.Spec.Fields), text: bufio.NewReaderSize(file.with(ctx), maxLine), pos: from}, nil
}

// generated returns where the generated manifest of a job is. It returns nil if there is none.
func generated(j *fsm.BatchJob, o *order) *types.JobManifestLocation {
	if j.Manifest == "" {
		return nil
	}
	return &types.JobManifestLocation{ETag: &j.ETag, ObjectArn: aws.String(*o.Generator.ManifestOutputLocation.Bucket + "/" + j.Manifest)}
}

// object reads an object in ranges, so that no request stays open while tasks are done.
type object struct {
	s      *Service
	caller *principal.Caller
	in     sdk.GetObjectInput
	ctx    context.Context //nolint:containedctx // io.Reader has no other way
	off    int64
	have   []byte
	ended  bool
}

// rangeSize is how much of a manifest is in memory.
const rangeSize = 4 << 20

func (f *object) with(ctx context.Context) *object {
	f.ctx = ctx
	return f
}

func (f *object) Read(p []byte) (int, error) {
	if len(f.have) == 0 {
		if f.ended {
			return 0, io.EOF
		}
		if err := f.fetch(); err != nil {
			return 0, err
		}
	}
	n := copy(p, f.have)
	f.have = f.have[n:]
	return n, nil
}

func (f *object) fetch() error {
	in := f.in
	in.Range = aws.String(fmt.Sprintf("bytes=%d-%d", f.off, f.off+rangeSize-1))
	out, err := f.s.cfg.Do(f.ctx, f.caller, "GetObject", &in)
	if refused := (*protocol.Error)(nil); errors.As(err, &refused) && refused.Code == "InvalidRange" {
		f.ended = true
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the manifest s3://%s/%s: %w", *f.in.Bucket, *f.in.Key, err)
	}
	body := out.(*sdk.GetObjectOutput).Body //nolint:forcetypeassert // the operation's output
	defer body.Close()
	if f.have, err = io.ReadAll(io.LimitReader(body, rangeSize)); err != nil {
		// Not wrapped: an interrupted read must not be taken for a truncated file.
		return fmt.Errorf("read the manifest s3://%s/%s: %v", *f.in.Bucket, *f.in.Key, err)
	}
	f.off += int64(len(f.have))
	f.ended = len(f.have) < rangeSize
	return nil
}

// maxLine is the longest line of a manifest. A key has at most 1024 bytes, each of which may be encoded in three.
const maxLine = 64 << 10

// maxBlank bounds the empty lines between two tasks. A compressed file can have terabytes of them.
const maxBlank = 16 << 20

// maxColumns is far more than an inventory has.
const maxColumns = 1000

// lines reads a manifest in CSV, without quoted line breaks: keys are URL-encoded.
type lines struct {
	columns map[string]int
	width   int // number of columns; 0: any
	text    *bufio.Reader
	pos     fsm.JobPosition
}

func (l *lines) at() fsm.JobPosition { return l.pos }

func (l *lines) next(context.Context) (task, error) {
	for start := l.pos.Offset; ; {
		if l.pos.Offset-start > maxBlank {
			return task{}, badManifest{fmt.Sprintf("The manifest has over %d bytes of empty lines: remove them.", maxBlank)}
		}
		raw, err := l.text.ReadSlice('\n')
		l.pos.Offset += int64(len(raw))
		if errors.Is(err, bufio.ErrBufferFull) {
			return task{}, badManifest{fmt.Sprintf("A line of the manifest is longer than %d bytes.", maxLine)}
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return task{}, err
		}
		// Spreadsheets write a byte-order mark, which ends up in any line of joined files, and commas for empty rows.
		line := strings.TrimPrefix(strings.TrimRight(string(raw), "\r\n"), "\ufeff")
		if strings.Trim(line, ", \t") != "" {
			return l.parse(line)
		}
		if err != nil {
			return task{}, err
		}
	}
}

func (l *lines) parse(line string) (task, error) {
	if encoding := protocol.Encoding(line); encoding != "" {
		return task{}, badManifest{"The manifest is in " + encoding + ": save it as UTF-8."}
	}
	if strings.Contains(line, "\r") {
		return task{}, badManifest{"The lines of the manifest end in CR: save it with LF or CRLF."}
	}
	fields := strings.Split(line, ",")
	if strings.Contains(line, `"`) {
		var err error
		if fields, err = csv.NewReader(strings.NewReader(line)).Read(); err != nil {
			return task{}, badManifest{fmt.Sprintf("The manifest is not valid CSV at byte %d: %v", l.pos.Offset, err)}
		}
	}
	if l.width != 0 && len(fields) != l.width {
		return task{}, badManifest{fmt.Sprintf("A line of the manifest has %d fields, not %d, at byte %d. "+
			"Separate fields with commas, and URL-encode keys.", len(fields), l.width, l.pos.Offset)}
	}
	get := func(name string) string {
		if i, ok := l.columns[name]; ok && i < len(fields) {
			return strings.TrimSpace(fields[i])
		}
		return ""
	}
	key, err := url.QueryUnescape(get("Key"))
	if err != nil || key == "" || get("Bucket") == "" {
		return task{}, badManifest{fmt.Sprintf("A line of the manifest has no bucket or no URL-encoded key at byte %d.", l.pos.Offset)}
	}
	return task{get("Bucket"), key, get("VersionId")}, nil
}

// inventory reads the files that an inventory's manifest.json names.
type inventory struct {
	*lines
	s       *Service
	caller  *principal.Caller
	bucket  string
	files   []string
	columns map[string]int
}

// maxInventory is the greatest size of a manifest.json: more than 100,000 files.
const maxInventory = 32 << 20

func (s *Service) openInventory(ctx context.Context, file *object, from fsm.JobPosition) (source, error) {
	raw, err := io.ReadAll(io.LimitReader(file.with(ctx), maxInventory))
	if err == nil {
		raw, err = textfile.Decode(raw)
	}
	if err != nil {
		return nil, err
	}
	var m struct {
		DestinationBucket, FileFormat, FileSchema string
		Files                                     []struct{ Key string }
	}
	if err := json.Unmarshal(raw, &m); err != nil {
		return nil, badManifest{"The manifest is not a valid inventory manifest.json: " + err.Error()}
	}
	if !strings.EqualFold(m.FileFormat, "CSV") {
		return nil, badManifest{"The inventory has the format " + m.FileFormat + ": only CSV is supported."}
	}
	v := &inventory{s: s, caller: file.caller, bucket: bucketIn(m.DestinationBucket), columns: map[string]int{}}
	for i, f := range strings.SplitN(m.FileSchema, ",", maxColumns) {
		v.columns[strings.TrimSpace(f)] = i
	}
	for _, f := range m.Files {
		v.files = append(v.files, f.Key)
	}
	if v.bucket == "" || !slices.Contains(slices.Collect(keysOf(v.columns)), "Key") {
		return nil, badManifest{"The inventory manifest has no destinationBucket, or no Key in its fileSchema."}
	}
	v.lines = &lines{pos: from}
	if from.Part < len(v.files) {
		return v, v.file(ctx, from)
	}
	return v, nil
}

func keysOf(m map[string]int) func(func(string) bool) {
	return func(yield func(string) bool) {
		for k := range m {
			if !yield(k) {
				return
			}
		}
	}
}

// file opens a file at a position, which counts the bytes of its text.
func (v *inventory) file(ctx context.Context, at fsm.JobPosition) error {
	f := &object{s: v.s, caller: v.caller, in: sdk.GetObjectInput{Bucket: &v.bucket, Key: &v.files[at.Part]}}
	plain, err := gzip.NewReader(bufio.NewReader(f.with(ctx)))
	if err != nil {
		return unzipped(err)
	}
	if _, err := io.CopyN(io.Discard, plain, at.Offset); err != nil {
		return unzipped(err)
	}
	v.lines = &lines{columns: v.columns, text: bufio.NewReaderSize(plain, maxLine), pos: at}
	return nil
}

func unzipped(err error) error {
	_, corrupt := errors.AsType[flate.CorruptInputError](err)
	if corrupt || errors.Is(err, gzip.ErrHeader) || errors.Is(err, gzip.ErrChecksum) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return badManifest{"An inventory file is corrupt: " + err.Error()}
	}
	return err
}

func (v *inventory) next(ctx context.Context) (task, error) {
	for v.pos.Part < len(v.files) {
		t, err := v.lines.next(ctx)
		if !errors.Is(err, io.EOF) {
			return t, unzipped(err)
		}
		at := fsm.JobPosition{Part: v.pos.Part + 1}
		if v.pos = at; at.Part < len(v.files) {
			if err := v.file(ctx, at); err != nil {
				return task{}, err
			}
		}
	}
	return task{}, io.EOF
}
