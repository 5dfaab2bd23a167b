package peer

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"hive/internal/fastaes"
)

// Conn is a connection between two nodes. A TLS handshake authenticates both and agrees on secrets. Behind it, Conn encrypts the
// bytes itself, in records of up to 66 KiB. TLS records have 16 KiB at most, so the same bytes would take four times as many
// system calls, and would be copied once more.
//
//	record   4 bytes length of the plain bytes, little endian; all bits set when nothing follows
//	         the bytes, encrypted with AES-128-GCM, and their tag of 16 bytes
//
// The length is authenticated too. The nonce is made of the record's number, so that no record can be left out, repeated or moved.
type Conn struct {
	net.Conn                     // TCP
	state    tls.ConnectionState // of the handshake
	in       incoming
	out      outgoing
}

const (
	lengthSize = 4
	tagSize    = 16
	// maxRecord has room for a block of a shard, 64 KiB, with what is sent in front of it.
	maxRecord = 66 << 10
	endOfData = 1<<32 - 1

	// smallRead is how much an idle connection is ready to take. Buffers for larger records are borrowed when one comes.
	smallRead = 4 << 10
	// headRoom is the room for small records in front of a large one, so that they leave together.
	headRoom = 2 << 10

	// rekeyAfter is the number of records after which both ends change the key. So at most 2^35 blocks are encrypted with each,
	// and AES-GCM permits many more.
	rekeyAfter = 1 << 22

	exporterLabel = "EXPORTER-hive-conn"
)

var errBroken = errors.New("the other node sent something that is no record: it has refused the connection, or the bytes were changed on their way")

// recordBuffer holds one large record, the small ones in front of it, and the length of the next one.
type recordBuffer [headRoom + lengthSize + maxRecord + tagSize + lengthSize]byte

var recordBuffers = sync.Pool{New: func() any { return new(recordBuffer) }}

// newConn continues on raw after the handshake of t, which has read nothing beyond its own records.
func newConn(raw net.Conn, t *tls.Conn, client bool) (*Conn, error) {
	c := &Conn{Conn: raw, state: t.ConnectionState()}
	secrets, err := c.state.ExportKeyingMaterial(exporterLabel, nil, 2*sha256.Size)
	if err != nil {
		return nil, fmt.Errorf("secrets of the connection: %w", err)
	}
	fromClient, fromServer := secrets[:sha256.Size], secrets[sha256.Size:]
	if client {
		fromClient, fromServer = fromServer, fromClient
	}
	if err := c.in.begin(fromClient); err != nil {
		return nil, err
	}
	return c, c.out.begin(fromServer)
}

// cipherState is the key of one direction.
type cipherState struct {
	secret []byte
	aead   cipher.AEAD
	iv     [12]byte
	nonce  [12]byte
	number uint64 // of the next record
}

func (s *cipherState) begin(secret []byte) error {
	material, err := hkdf.Expand(sha256.New, secret, "key and iv", 16+len(s.iv))
	if err != nil {
		return err
	}
	if s.aead, err = fastaes.NewGCM(material[:16]); err != nil {
		return err
	}
	copy(s.iv[:], material[16:])
	s.secret, err = hkdf.Expand(sha256.New, secret, "next secret", sha256.Size)
	return err
}

// next returns the nonce of the next record. It is valid until the following call.
func (s *cipherState) next() ([]byte, error) {
	if s.number > 0 && s.number%rekeyAfter == 0 {
		if err := s.begin(s.secret); err != nil {
			return nil, err
		}
	}
	s.nonce = s.iv
	tail := s.nonce[4:]
	binary.BigEndian.PutUint64(tail, binary.BigEndian.Uint64(tail)^s.number)
	s.number++
	return s.nonce[:], nil
}

// outgoing is the direction in which this node writes.
type outgoing struct {
	mu sync.Mutex // held during a write; guards what is below
	cipherState
	err error // after a failed write the other node could not tell where the next record begins
}

// Write sends p.
func (c *Conn) Write(p []byte) (int, error) { return c.send(p) }

// send writes parts one after the other, with as few system calls as possible.
func (c *Conn) send(parts ...[]byte) (sent int, err error) {
	o := &c.out
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil {
		return 0, o.err
	}
	buf := recordBuffers.Get().(*recordBuffer) //nolint:forcetypeassert // the pool has nothing else
	defer recordBuffers.Put(buf)
	b, waiting := buf[:0], 0
	flush := func() {
		if _, o.err = c.Conn.Write(b); o.err == nil {
			sent += waiting
		}
		b, waiting = buf[:0], 0
	}
	for _, part := range parts {
		for len(part) > 0 && o.err == nil {
			n := min(len(part), maxRecord)
			if len(b)+lengthSize+n+tagSize > len(buf) {
				if flush(); o.err != nil {
					break
				}
			}
			b, o.err = o.seal(b, uint32(n), part[:n])
			part, waiting = part[n:], waiting+n
		}
	}
	if o.err == nil && len(b) > 0 {
		flush()
	}
	return sent, o.err
}

// seal appends a record to b, which has room for it.
func (o *outgoing) seal(b []byte, length uint32, plain []byte) ([]byte, error) {
	nonce, err := o.next()
	if err != nil {
		return b, err
	}
	start := len(b)
	b = binary.LittleEndian.AppendUint32(b, length)
	return o.aead.Seal(b, nonce, plain, b[start:]), nil
}

// CloseWrite tells the other node that nothing follows. It can still send.
func (c *Conn) CloseWrite() error {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	if c.out.err != nil {
		return c.out.err
	}
	b, err := c.out.seal(nil, endOfData, nil)
	if err == nil {
		_, err = c.Conn.Write(b)
	}
	if c.out.err = err; err == nil {
		c.out.err = net.ErrClosed
	}
	return err
}

// incoming is the direction in which this node reads. What was read stays when a deadline ends a read, so that the next one
// continues.
type incoming struct {
	mu sync.Mutex // held during a read; guards what is below
	cipherState
	small  []byte        // of smallRead bytes
	large  *recordBuffer // nil while no large record is being read
	r, w   int           // the bytes from r to w of the buffer in use are not decrypted yet
	plain  []byte        // decrypted bytes that nobody has taken yet, in the buffer in use
	ending error
}

// Read returns bytes of at most one record.
func (c *Conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	in := &c.in
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.plain) == 0 {
		n, err := in.record(c.Conn, p)
		if n > 0 || err != nil {
			return n, err
		}
	}
	n := copy(p, in.plain)
	in.plain = in.plain[n:]
	return n, nil
}

// await returns nil once there is something to read.
func (c *Conn) await() error {
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	if len(c.in.plain) > 0 {
		return nil
	}
	_, err := c.in.record(c.Conn, nil)
	return err
}

// record decrypts the next record: into p, or, when p is too short for it, into plain.
func (in *incoming) record(from io.Reader, p []byte) (int, error) {
	for in.ending == nil {
		b := in.buffer()
		need := lengthSize
		if in.w-in.r >= lengthSize {
			length := binary.LittleEndian.Uint32(b[in.r:])
			n := int(length)
			if length == endOfData {
				n = 0
			} else if n > maxRecord || n == 0 {
				in.ending = errBroken
				break
			}
			if need += n + tagSize; in.w-in.r >= need {
				if n, err := in.open(b[in.r:in.r+need], length, p); n > 0 || err != nil || len(in.plain) > 0 {
					return n, err
				}
				continue
			}
		}
		if err := in.fill(from, need); err != nil {
			return 0, err
		}
	}
	return 0, in.ending
}

func (in *incoming) buffer() []byte {
	if in.large != nil && in.r == in.w { // the connection may be idle from now on
		recordBuffers.Put(in.large)
		in.large = nil
	}
	switch {
	case in.large != nil:
		return in.large[:]
	case in.small == nil:
		in.small = make([]byte, smallRead)
	}
	if in.r == in.w {
		in.r, in.w = 0, 0
	}
	return in.small
}

// open decrypts a whole record.
func (in *incoming) open(record []byte, length uint32, p []byte) (int, error) {
	nonce, err := in.next()
	if err != nil {
		return 0, err
	}
	in.r += len(record)
	head, sealed := record[:lengthSize], record[lengthSize:]
	n := len(sealed) - tagSize
	to := sealed[:0]
	if len(p) >= n {
		to = p[:0]
	}
	plain, err := in.aead.Open(to, nonce, sealed, head)
	switch {
	case err != nil:
		in.ending = errBroken
	case length == endOfData:
		in.ending = io.EOF
	case len(p) >= n:
		return n, nil
	default:
		in.plain = plain
	}
	return 0, in.ending
}

// fill reads more of a record that has need bytes, and possibly what follows it.
func (in *incoming) fill(from io.Reader, need int) error {
	b := in.buffer()
	if need > len(b) { // only a small buffer can be too small
		in.large = recordBuffers.Get().(*recordBuffer) //nolint:forcetypeassert // the pool has nothing else
		in.r, in.w = 0, copy(in.large[:], b[in.r:in.w])
		b = in.large[:]
	} else if in.r+need > len(b) || in.large != nil && in.r > 0 {
		in.r, in.w = 0, copy(b, b[in.r:in.w])
	}
	end := len(b)
	if in.large != nil { // more than the length of the next record would have to be moved
		end = min(end, in.r+need+lengthSize)
	}
	n, err := from.Read(b[in.w:end])
	in.w += n
	if n > 0 {
		return nil
	}
	if errors.Is(err, io.EOF) && in.w > in.r {
		err = io.ErrUnexpectedEOF
	}
	return err
}

// wholeRecords lets a TLS handshake read no further than its current record, because what follows the handshake is not TLS.
type wholeRecords struct {
	net.Conn
	head  [5]byte // type, version and length of a record
	have  int     // bytes of head
	left  int     // of the record
	ended bool    // the handshake is over, and TLS goes on
}

// Read reads a part of the current record.
func (c *wholeRecords) Read(p []byte) (int, error) {
	switch {
	case c.ended:
		return c.Conn.Read(p)
	case c.left > 0:
		n, err := c.Conn.Read(p[:min(len(p), c.left)])
		c.left -= n
		return n, err
	}
	n, err := c.Conn.Read(p[:min(len(p), len(c.head)-c.have)])
	copy(c.head[c.have:], p[:n])
	if c.have += n; c.have == len(c.head) {
		c.have, c.left = 0, int(binary.BigEndian.Uint16(c.head[3:]))
	}
	return n, err
}
