package s3

import (
	"bytes"
	"context"
	"crypto/md5" //nolint:gosec // S3's entity tags are MD5
	"encoding/base64"
	"encoding/hex"
	"errors"
	"hash"
	"io"

	"hive/awsd/protocol"
	"hive/fsm"
	"hive/s3/multimd5"
	"hive/shard"
)

const (
	// smallBody is the largest body that is read into memory before it is stored.
	smallBody = 64 << 10
	// maxBody is the largest object or part that one request can store.
	maxBody = 5 << 30
)

// upload is a body that is to be stored.
type upload struct {
	body    io.Reader
	size    int64      // -1 if only the end of the body shows it
	wantMD5 []byte     // from Content-MD5, nil if missing
	sum     *algorithm // of the checksum to store, unless the client sends another one
	always  bool       // store that of sum, whatever the client sends
	crypt   *encryption
}

// stored is a blob that no record refers to yet.
type stored struct {
	blob *fsm.BlobRef // nil when the body is empty
	size int64        // of the body
	owed []fsm.Owed
	md5  []byte
	sum  fsm.Checksum
	sent fsm.Checksum // by the client, and verified
}

// bodyOf returns the upload for a request's body.
func bodyOf(body io.Reader, length *int64, contentMD5 *string) (upload, error) {
	u := upload{body: body, size: -1}
	switch b, ok := body.(protocol.Body); {
	case body == nil:
		u.body, u.size = bytes.NewReader(nil), 0
	case ok:
		u.size = b.Size()
	case length != nil:
		u.size = *length
	}
	if late, ok := body.(protocol.Late); u.size < 0 && (!ok || !late.Late()) {
		return u, notImplemented.with("Header", "Transfer-Encoding") // only a chunked body has no length
	}
	if u.size > maxBody {
		return u, entityTooLarge.with("ProposedSize", decimal(u.size), "MaxSizeAllowed", decimal(maxBody))
	}
	if contentMD5 == nil {
		return u, nil
	}
	sum, err := base64.StdEncoding.DecodeString(*contentMD5)
	if err != nil || len(sum) != md5.Size {
		return u, invalidDigest.with("Content-MD5", *contentMD5)
	}
	u.wantMD5 = sum
	return u, nil
}

// computes reports whether a checksum has to be computed. A body that the client has sent with one verifies that.
func (u upload) computes() bool {
	b, ok := u.body.(protocol.Summed)
	return u.sum != nil && (u.always || !ok || !b.Summed())
}

// store writes a body to the blob store. After a failure nothing of it remains.
//
// It refuses an upload that the blob store cannot accept before it reads the first byte, so that a client that waits
// for "100 Continue" sends no body. It does not ask for a small body, because asking costs more than the upload.
func (s *Service) store(ctx context.Context, t target, u upload) (stored, error) {
	if u.size >= 0 && u.size <= smallBody {
		return s.storeSmall(ctx, t, u)
	}
	release, err := s.cfg.Blobs.Admit(ctx, u.size)
	if err != nil {
		return stored{}, s.blobError(ctx, t, "admit", err)
	}
	defer release()
	in := &hashingReader{upload: u, ctx: ctx, md5: s.md5.Begin()}
	defer in.md5.Close()
	if u.computes() {
		in.extra = u.sum.new()
	}
	r, size := u.crypt.seal(in, u.size)
	ref, owed, err := s.cfg.Blobs.Write(ctx, t.blobKey(), r, size)
	if in.err != nil && in.err != io.EOF { //nolint:errorlint // it is the reader's own
		err = in.err
	}
	if err != nil {
		return stored{}, s.blobError(ctx, t, "write", err)
	}
	out := stored{blob: &ref, owed: owed, size: in.read, md5: u.crypt.tag(in.md5.Sum())}
	out.sum, out.sent = in.sums()
	if in.err == nil {
		s.discard(ctx, t, out)
		return stored{}, s.blobError(ctx, t, "write", errNotReadToEnd)
	}
	return out, nil
}

var errNotReadToEnd = errors.New("the blob store did not read the body to its end")

func (s *Service) storeSmall(ctx context.Context, t target, u upload) (stored, error) {
	buf := s.buffers.Get().(*[smallBody]byte) //nolint:forcetypeassert // see New
	defer s.buffers.Put(buf)
	in := &hashingReader{upload: u, ctx: ctx}
	n, err := io.ReadFull(in, buf[:u.size])
	if err == nil && in.err == nil {
		_, err = in.Read(nil) // the end of an empty body
	}
	if in.err != nil && in.err != io.EOF { //nolint:errorlint // it is the reader's own
		return stored{}, s.blobError(ctx, t, "read body", in.err)
	}
	if err != nil && err != io.EOF { //nolint:errorlint // io.ReadFull's
		return stored{}, incompleteBody.with()
	}
	sum := md5.Sum(buf[:n])
	if u.wantMD5 != nil && !bytes.Equal(sum[:], u.wantMD5) {
		return stored{}, in.badMD5(sum[:])
	}
	out := stored{size: int64(n), md5: u.crypt.tag(sum[:])}
	if u.computes() {
		in.extra = u.sum.new()
		in.extra.Write(buf[:n])
	}
	out.sum, out.sent = in.sums()
	if n == 0 {
		return out, nil
	}
	r, size := u.crypt.seal(bytes.NewReader(buf[:n]), int64(n))
	ref, owed, err := s.cfg.Blobs.Write(ctx, t.blobKey(), r, size)
	if err != nil {
		return stored{}, s.blobError(ctx, t, "write", err)
	}
	out.blob, out.owed = &ref, owed
	return out, nil
}

// discard deletes a blob that no record will refer to. If that fails, the collection of unreferenced blobs deletes it
// later.
func (s *Service) discard(ctx context.Context, t target, blob stored) {
	if blob.blob == nil {
		return
	}
	if _, err := s.cfg.Blobs.Delete(context.WithoutCancel(ctx), *blob.blob); err != nil {
		s.cfg.Log.Warn("cannot delete the blob of a rejected write; leaving it for garbage collection", "key", t.blobKey(), "blob", blob.blob.ID, "err", err)
	}
}

// hashingReader reads exactly the declared length of a body, and then its end, because a self-verifying body has
// verified itself only there. It returns io.EOF together with the last bytes, or a *protocol.Error.
type hashingReader struct {
	upload
	ctx   context.Context  //nolint:containedctx // context of the request that the body belongs to
	md5   *multimd5.Digest // nil if the caller computes it
	extra hash.Hash
	read  int64
	err   error
	lent  bool // md5 reads the caller's buffers later
}

var _ shard.Borrower = (*hashingReader)(nil)

// Borrow implements shard.Borrower.
func (r *hashingReader) Borrow() { r.lent = r.md5 != nil }

// Return implements shard.Borrower.
func (r *hashingReader) Return(n int64) {
	if r.lent {
		r.md5.Return(n)
	}
}

func (r *hashingReader) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	if left := r.size - r.read; r.size >= 0 && int64(len(p)) > left {
		p = p[:left]
	}
	n, err := r.fill(p)
	r.read += int64(n)
	if r.lent {
		r.md5.Lend(p[:n])
	} else if r.md5 != nil {
		r.md5.Write(p[:n])
	}
	if r.extra != nil {
		r.extra.Write(p[:n])
	}
	switch {
	case r.size < 0 && r.read > maxBody:
		r.err = entityTooLarge.with("MaxSizeAllowed", decimal(maxBody))
	case err == io.EOF && r.size < 0: //nolint:errorlint // a reader's end
		r.err = r.verify()
	case err == nil && r.read == r.size:
		r.err = r.end()
	case err == io.EOF && r.read == r.size: //nolint:errorlint // a reader's end
		r.err = r.verify()
	case err == io.EOF: //nolint:errorlint // a reader's end
		r.err = incompleteBody.with("ExpectedSize", decimal(r.size), "ReceivedSize", decimal(r.read))
	default:
		r.err = err
	}
	if r.err != nil && r.err != io.EOF { //nolint:errorlint // set above
		r.Return(r.read) // the caller knows of fewer bytes
		return 0, r.err  // without the last bytes, so that no reader can overlook the error
	}
	return n, r.err
}

// fill reads once. It fills a lent buffer, because short pieces would shorten the turns of all digests.
func (r *hashingReader) fill(p []byte) (n int, err error) {
	for err = r.ctx.Err(); err == nil && n < len(p); err = r.ctx.Err() {
		more, err := r.body.Read(p[n:])
		if n += more; err != nil || n == len(p) || !r.lent {
			return n, err
		}
	}
	return n, err
}

// end reads the end of the body. A body that fails its own verification returns an error there.
func (r *hashingReader) end() error {
	var one [1]byte
	for {
		n, err := r.body.Read(one[:])
		switch {
		case n > 0:
			return invalidRequest.says("The body is longer than its declared length.")
		case err == io.EOF: //nolint:errorlint // a reader's end
			return r.verify()
		case err != nil:
			return err
		}
	}
}

func (r *hashingReader) verify() error {
	if r.md5 != nil && r.wantMD5 != nil {
		if sum := r.md5.Sum(); !bytes.Equal(sum, r.wantMD5) {
			return r.badMD5(sum)
		}
	}
	return io.EOF
}

func (r *hashingReader) badMD5(got []byte) error {
	return badDigest.says("The Content-MD5 you specified did not match what we received.",
		"ExpectedDigest", hex.EncodeToString(r.wantMD5), "CalculatedDigest", base64.StdEncoding.EncodeToString(got))
}

// sums returns the checksum to store and the one that the client has sent.
func (r *hashingReader) sums() (keep, sent fsm.Checksum) {
	if b, ok := r.body.(protocol.Body); ok {
		sent = keptSum(b.Checksums())
	}
	if sent.Alg != 0 && (!r.always || sent.Alg == r.sum.alg) || r.extra == nil {
		return sent, sent
	}
	return fsm.Checksum{Alg: r.sum.alg, Sum: r.extra.Sum(nil)}, sent
}
