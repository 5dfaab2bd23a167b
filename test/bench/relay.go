package main

import (
	"bufio"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"hive/ebs/nbd"
)

// The bare relay does the least that three encrypted copies take, to show what a host allows. Three processes overwrite a file each, as nbdkit
// does. One serves NBD, encrypts each write once, and sends it to the two others. A flush syncs two of the files. There are no checksums, no
// log, no map and no recovery, and the key is no secret: it is good for nothing but this measurement.
//
//	bench serve-copy FILE
//	bench serve-relay SOCKET FILE ADDRESS ADDRESS
//
// A message is the offset in 8 bytes, the length in 4, and the sealed bytes. Without bytes, it asks for a sync, which one byte answers.
const (
	relayCommand = "serve-relay"
	copyCommand  = "serve-copy"

	relayHeader = 12
	relayMax    = 1 << 20 // the longest write
	relayQueue  = 64      // messages that a copy may be behind
)

var relayNonce [12]byte

func relayCipher() (cipher.AEAD, error) {
	block, err := aes.NewCipher(make([]byte, 16))
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// relay implements nbd.Device.
type relay struct {
	*os.File
	aead    cipher.AEAD
	copies  [2]chan []byte
	buffers chan []byte // that both copies have sent
	first   net.Conn    // to the copy that syncs

	mu sync.Mutex // held while a message is queued, and by a flush
}

func (*relay) Size() int64 { return volumeSize }

func (r *relay) ReadAt(_ context.Context, p []byte, off int64) error {
	_, err := r.File.ReadAt(p, off)
	return err
}

func (r *relay) WriteAt(ctx context.Context, p []byte, off int64, fua bool) error {
	if _, err := r.File.WriteAt(p, off); err != nil {
		return err
	}
	var b []byte
	select {
	case b = <-r.buffers:
	default:
	}
	b = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(b[:0], uint64(off)), uint32(len(p)))
	b = r.aead.Seal(b, relayNonce[:], p, nil)
	r.mu.Lock()
	r.copies[0] <- b
	r.mu.Unlock()
	if fua {
		return r.Flush(ctx)
	}
	return nil
}

func (r *relay) TryRead(p []byte, off int64) bool {
	return r.ReadAt(context.Background(), p, off) == nil
}

func (r *relay) TryWrite(p []byte, off int64) bool {
	return r.WriteAt(context.Background(), p, off, false) == nil
}

func (r *relay) Flush(context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.copies[0] <- nil
	err := datasync(r.File)
	_, unanswered := io.ReadFull(r.first, make([]byte, 1))
	return errors.Join(err, unanswered)
}

func (*relay) Zero(context.Context, int64, int64, bool, bool) error { return errors.ErrUnsupported }
func (*relay) Trim(context.Context, int64, int64, bool) error       { return errors.ErrUnsupported }

func (*relay) Extents(_ context.Context, _, n int64, yield func(int64, bool, bool) bool) error {
	yield(n, false, false)
	return nil
}

// forward sends the messages of a queue to a copy, and passes their buffers on. nil stands for a request to sync.
func forward(to net.Conn, queue <-chan []byte, next chan<- []byte) error {
	for {
		var batch net.Buffers
		var sent [][]byte
		for more := true; more; more = len(queue) > 0 {
			if b := <-queue; b == nil {
				batch = append(batch, make([]byte, relayHeader))
			} else {
				batch, sent = append(batch, b), append(sent, b)
			}
		}
		if _, err := batch.WriteTo(to); err != nil {
			return err
		}
		for _, b := range sent {
			next <- b
		}
	}
}

func serveRelay(args []string) (err error) {
	if len(args) != 4 {
		return fmt.Errorf("usage: %s SOCKET FILE ADDRESS ADDRESS", relayCommand)
	}
	r := &relay{copies: [2]chan []byte{make(chan []byte, relayQueue), make(chan []byte, relayQueue)}, buffers: make(chan []byte, 1<<16)}
	if r.aead, err = relayCipher(); err != nil {
		return err
	}
	if r.File, err = os.OpenFile(args[1], os.O_RDWR, 0); err != nil {
		return err
	}
	ended := make(chan error, 3)
	for i, next := range []chan []byte{r.copies[1], r.buffers} {
		conn, err := net.Dial("tcp", args[2+i])
		if err != nil {
			return err
		}
		if i == 0 {
			r.first = conn
		}
		go func() { ended <- forward(conn, r.copies[i], next) }()
	}
	l, err := net.Listen("unix", args[0])
	if err != nil {
		return err
	}
	all := []nbd.Export{{Device: r, MaxPayload: relayMax}}
	go func() {
		ended <- nbd.New(nbd.Config{Exports: func() []nbd.Export { return all }}).Run(context.Background(), l)
	}()
	return <-ended
}

// serveCopy prints its address, and writes what the first client sends.
func serveCopy(args []string, out io.Writer) error {
	if len(args) != 1 {
		return fmt.Errorf("usage: %s FILE", copyCommand)
	}
	aead, err := relayCipher()
	if err != nil {
		return err
	}
	f, err := os.OpenFile(args[0], os.O_RDWR, 0)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Fprintln(out, l.Addr())
	conn, err := l.Accept()
	if err != nil {
		return err
	}
	in, b := bufio.NewReaderSize(conn, 32<<10), make([]byte, relayMax+aead.Overhead())
	for {
		if _, err := io.ReadFull(in, b[:relayHeader]); err != nil {
			return err
		}
		off, n := int64(binary.LittleEndian.Uint64(b)), int(binary.LittleEndian.Uint32(b[8:]))
		if n == 0 {
			if err = datasync(f); err == nil {
				_, err = conn.Write(b[:1])
			}
		} else if _, err = io.ReadFull(in, b[:n+aead.Overhead()]); err == nil {
			if _, err = aead.Open(b[:0], relayNonce[:], b[:n+aead.Overhead()], nil); err == nil {
				_, err = f.WriteAt(b[:n], off)
			}
		}
		if err != nil {
			return err
		}
	}
}

func datasync(f *os.File) error { return syscall.Fdatasync(int(f.Fd())) }

// startRelay starts the three processes of the bare relay.
func startRelay(ctx context.Context, _ *bench, dir string) (_ *blockProcess, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	all := &blockProcess{socket: filepath.Join(dir, "relay.sock")}
	var stops []func() error
	all.stop = func() (err error) {
		for _, stop := range slices.Backward(stops) {
			err = errors.Join(err, stop())
		}
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, all.stop())
		}
	}()
	file, err := rawFile(dir, "relay.raw")
	if err != nil {
		return nil, err
	}
	args := []string{relayCommand, all.socket, file}
	for i := range 2 {
		c, address, err := startCopy(ctx, self, dir, fmt.Sprintf("copy%d.raw", i))
		if err != nil {
			return nil, err
		}
		args, stops, all.procs = append(args, address), append(stops, c.end), append(all.procs, c.procs()...)
	}
	p, err := startBlock(ctx, all.socket, self, args...)
	if err != nil {
		return nil, err
	}
	stops, all.procs = append(stops, p.stop), append(all.procs, p.procs...)
	return all, nil
}

func startCopy(ctx context.Context, self, dir, name string) (_ *child, address string, err error) {
	file, err := rawFile(dir, name)
	if err != nil {
		return nil, "", err
	}
	r, w, err := os.Pipe()
	if err != nil {
		return nil, "", err
	}
	defer r.Close()
	c, err := startChild(ctx, w, self, copyCommand, file)
	if err := errors.Join(err, w.Close()); err != nil {
		return nil, "", err
	}
	if _, err := fmt.Fscanln(r, &address); err != nil {
		return nil, "", c.failed(fmt.Errorf("no address: %w", err))
	}
	return c, address, nil
}
