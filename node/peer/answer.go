package peer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"runtime/debug"
	"strconv"
	"sync"
	"time"
)

const (
	// watchAfter is how long a handler runs before the connection is watched, so that its context ends when the caller has gone.
	watchAfter = 500 * time.Millisecond
	// maxUnread is how much of a body is read after a handler that did not want it. Beyond it, the connection is closed.
	maxUnread = 8 << 20
	// maxKept is the longest response that is kept until its handler ends, so that it needs no pieces.
	maxKept = 32 << 10
)

// answer serves the calls of a connection until it ends.
func (p *Port) answer(ctx context.Context, conn *Conn, handler http.Handler) {
	stop := context.AfterFunc(ctx, func() { conn.Close() }) //nolint:errcheck // ends what is under way
	defer stop()
	defer conn.Close() //nolint:errcheck // nothing is owed to the caller
	for {
		err := answerOne(ctx, conn, handler)
		if wrong := (*panicked)(nil); errors.As(err, &wrong) {
			p.cfg.Log.Error("handler of the cluster port panicked", "cause", wrong.value, "stack", wrong.stack)
		}
		if err != nil {
			return
		}
	}
}

// errAborted means that the response ends too early.
var errAborted = errors.New("handler aborted")

func answerOne(ctx context.Context, conn *Conn, handler http.Handler) error {
	req, err := readRequest(conn)
	if err != nil {
		return err
	}
	body := &requestBody{conn: conn, left: req.ContentLength}
	if req.Body = http.NoBody; body.left > 0 {
		req.Body = body
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watch := watching{conn: conn, gone: cancel}
	timer := time.AfterFunc(watchAfter, func() { watch.begin(body) })
	w := &response{conn: conn, head: http.Header{}}
	err = run(handler, w, req.WithContext(ctx))
	timer.Stop()
	watch.end()
	if err == nil {
		err = w.end()
	}
	if err == nil {
		err = body.skip()
	}
	return err
}

// panicked is a handler's panic, which must not end the process.
type panicked struct {
	value any
	stack string
}

func (p *panicked) Error() string { return fmt.Sprintf("panic: %v", p.value) }

// run calls a handler. One that panics breaks its response off, on purpose with http.ErrAbortHandler.
func run(handler http.Handler, w *response, req *http.Request) (err error) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		if err = errAborted; p != http.ErrAbortHandler { //nolint:errorlint // as net/http compares it
			err = &panicked{p, string(debug.Stack())}
		}
		err = errors.Join(err, w.out.flush())
	}()
	handler.ServeHTTP(w, req)
	return nil
}

func readRequest(conn *Conn) (*http.Request, error) {
	head, err := readHead(conn)
	if err != nil {
		return nil, err
	}
	req := &http.Request{
		Method: head.text(), RequestURI: head.text(), Header: head.headers(), ContentLength: head.length(),
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, TLS: &conn.state, RemoteAddr: conn.RemoteAddr().String(),
	}
	if head.bad || req.ContentLength < 0 {
		return nil, errBroken
	}
	req.URL, err = url.ParseRequestURI(req.RequestURI)
	return req, err
}

// requestBody is the body of a request.
type requestBody struct {
	mu   sync.Mutex // held during a read; guards left
	conn *Conn
	left int64
}

// Read reads at most to the end of the body.
func (b *requestBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.left == 0 {
		return 0, io.EOF
	}
	n, err := b.conn.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// Close does nothing: the rest is read after the response.
func (b *requestBody) Close() error { return nil }

func (b *requestBody) whole() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.left == 0
}

// skip reads what the handler has left, because the caller may still be sending it.
func (b *requestBody) skip() error {
	if b.whole() {
		return nil
	}
	if b.left > maxUnread {
		return errAborted
	}
	_, err := io.Copy(io.Discard, b)
	return err
}

// watching ends the context of a request when its caller closes the connection.
type watching struct {
	conn *Conn
	gone context.CancelFunc

	mu    sync.Mutex // guards what is below
	ended bool
	done  chan struct{} // nil before it has begun
}

func (w *watching) begin(body *requestBody) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ended || !body.whole() {
		return // a handler that reads its body sees for itself that the caller has gone
	}
	done := make(chan struct{})
	w.done = done
	go func() {
		defer close(done)
		if err := w.conn.await(); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			w.gone()
		}
	}()
}

func (w *watching) end() {
	w.mu.Lock()
	w.ended = true
	done := w.done
	w.mu.Unlock()
	if done == nil {
		return
	}
	// What was read so far stays in the connection.
	if err := w.conn.SetReadDeadline(time.Unix(1, 0)); err == nil {
		<-done
		w.conn.SetReadDeadline(time.Time{}) //nolint:errcheck // the next read fails then
	}
}

// response implements http.ResponseWriter and http.Flusher.
type response struct {
	conn   *Conn
	head   http.Header
	status int    // 0 before WriteHeader
	kept   []byte // the body while its length is not known
	sent   bool   // the head has been sent
	pieces bool   // the body is sent in pieces
	left   int64  // bytes of the body that are still to come, when its length is known
	out    gather
}

// Header returns the headers, which are sent with the first byte.
func (w *response) Header() http.Header { return w.head }

// WriteHeader sets the status.
func (w *response) WriteHeader(status int) {
	if w.status != 0 {
		return
	}
	w.status = status
	if text := w.head.Get("Content-Length"); text != "" {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
			w.begin(n)
		}
	}
}

func (w *response) begin(length int64) {
	w.sent, w.left, w.pieces = true, length, length < 0
	w.out.conn = w.conn
	w.out.begin()
	w.out.b = binary.LittleEndian.AppendUint16(w.out.b, uint16(w.status))
	w.out.headers(w.head)
	w.out.length(length)
	w.out.headEnds()
}

// Write sends a part of the body, or keeps it while the whole may be short.
func (w *response) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	switch {
	case !w.sent && len(w.kept)+len(p) <= maxKept:
		w.kept = append(w.kept, p...)
		return len(p), nil
	case !w.sent:
		if err := w.stream(); err != nil {
			return 0, err
		}
	}
	if w.pieces {
		return len(p), w.piece(p)
	}
	if int64(len(p)) > w.left {
		return 0, http.ErrContentLength
	}
	w.left -= int64(len(p))
	return w.out.Write(p)
}

// stream sends the body in pieces from now on.
func (w *response) stream() error {
	w.begin(-1)
	kept := w.kept
	w.kept = nil
	return w.piece(kept)
}

func (w *response) piece(p []byte) error {
	if len(p) == 0 {
		return nil // an empty piece is the last one
	}
	var size [4]byte
	binary.LittleEndian.PutUint32(size[:], uint32(len(p)))
	if _, err := w.out.Write(size[:]); err != nil {
		return err
	}
	_, err := w.out.Write(p)
	return err
}

// Flush sends what was written so far.
func (w *response) Flush() { _ = w.FlushError() }

// FlushError is Flush, and tells whether the caller has gone.
func (w *response) FlushError() error {
	w.WriteHeader(http.StatusOK)
	if !w.sent {
		if err := w.stream(); err != nil {
			return err
		}
	}
	return w.out.flush()
}

// end sends the rest of the response.
func (w *response) end() error {
	w.WriteHeader(http.StatusOK)
	var err error
	switch {
	case !w.sent:
		w.begin(int64(len(w.kept)))
		_, err = io.Copy(&w.out, bytes.NewReader(w.kept))
	case w.pieces:
		_, err = w.out.Write(make([]byte, 4))
	case w.left > 0:
		err = errAborted
	}
	return errors.Join(err, w.out.flush())
}
