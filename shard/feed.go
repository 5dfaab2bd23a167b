package shard

import (
	"context"
	"errors"
	"io"
	"time"

	"hive/fsm"
)

// origin is a source of a shard: a node that has it.
type origin struct {
	shard uint8
	node  fsm.NodeID
}

// feed delivers one shard's blocks in order.
type feed struct {
	origin
	next   int64 // stripe of the next block in ready
	ready  []piece
	done   bool // the feed has ended
	slow   bool // another node was asked because this one is slow
	begun  time.Time
	credit chan struct{} // one token for each block that may be read ahead
	cancel context.CancelFunc
	get    Get
	room   int // buffer size for the longest block
	events chan<- event
}

// piece is a block in its buffer, or the requested part of it.
type piece struct {
	b   []byte
	buf *buffer
}

// event reports a block that arrived, or the end of its feed.
type event struct {
	feed *feed
	piece
	err error
}

// readAhead is how many unused blocks of a shard may wait.
const readAhead = 3

// drop discards blocks of stripes before the given one.
func (f *feed) drop(before int64) {
	for f.next < before && len(f.ready) > 0 {
		f.ready[0].buf.release()
		f.take()
	}
}

// take removes the first block and allows one more to be read.
func (f *feed) take() {
	f.ready = f.ready[1:]
	f.next++
	if f.credit != nil {
		select {
		case f.credit <- struct{}{}:
		default:
		}
	}
}

// block returns the feed's block of a stripe, if it has arrived.
func (f *feed) block(stripe int64) (piece, bool) {
	if f.next == stripe && len(f.ready) > 0 {
		return f.ready[0], true
	}
	return piece{}, false
}

// feed reads the blocks of a shard. It sends an event for each block, and one for the end or an error.
func (s *Store) feed(ctx context.Context, f *feed) {
	defer f.cancel()
	err := s.feedPieces(ctx, f)
	if err == nil {
		err = io.EOF
	}
	select {
	case f.events <- event{feed: f, err: err}:
	case <-ctx.Done():
	}
}

func (s *Store) feedPieces(ctx context.Context, f *feed) (err error) {
	r, err := s.get(ctx, f.node, f.get)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	for at := f.get.From; at < f.get.To; {
		if f.credit != nil {
			select {
			case <-f.credit:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		p, err := s.nextPiece(r, f.room, f.get.To-at)
		if err != nil {
			return s.note(ctx, f.node, unexpectedEnd(err))
		}
		at += int64(len(p.b))
		select {
		case f.events <- event{feed: f, piece: p}:
		case <-ctx.Done():
			p.buf.release()
			return ctx.Err()
		}
	}
	return nil
}

// nextPiece reads at most room of the bytes that are left. The caller releases the piece's buffer. The last blocks are copied, because they
// may wait for a slow client after r is closed, and their stage would no longer count towards maxStages.
func (s *Store) nextPiece(r Pieces, room int, left int64) (piece, error) {
	if own, ok := r.(*diskPieces); ok && left > readAhead*blockSize {
		return own.borrow(room)
	}
	buf := s.pools.get(room)
	b, err := r.Next(buf.b)
	if err != nil {
		buf.release()
		return piece{}, err
	}
	return piece{b, buf}, nil
}

func unexpectedEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
