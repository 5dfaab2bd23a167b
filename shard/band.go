package shard

import "io"

// band is up to bandBlocks consecutive stripes of a blob, encoded. Each shard's part of a band is the payload of one
// record.
type band struct {
	seq   uint32
	n     int // payload bytes of each shard
	final bool
	bufs  []*buffer
	sums  [][]uint32
	src   *source
	end   int64 // of its bytes in the body
}

func (g *band) release() {
	g.src.reclaim(g.end)
	for _, b := range g.bufs {
		b.release()
	}
	g.bufs = nil
}

// encoder divides a body into bands and encodes them.
type encoder struct {
	src    *source
	shape  shape // size is sizeUnknown until the end
	coders *coders
	pools  *pools
	blocks [][]byte // reused for each stripe's blocks
}

// next reads and encodes the band with that number.
func (e *encoder) next(seq uint32) (*band, error) {
	width := e.shape.k + e.shape.m
	g := &band{src: e.src, seq: seq, bufs: make([]*buffer, width), sums: make([][]uint32, width)}
	room := bandSize
	if e.shape.size >= 0 {
		room = e.shape.payload(seq)
	}
	count := (room + blockSize - 1) / blockSize
	sums := make([]uint32, width*count)
	for j := range g.bufs {
		g.bufs[j] = e.pools.get(room)
		g.sums[j] = sums[j*count : j*count : (j+1)*count]
	}
	err := e.stripes(g, count)
	if g.end = e.src.taken; err == nil {
		err = e.finish(g)
	}
	if err != nil {
		g.release()
		return nil, err
	}
	return g, nil
}

// stripes reads and encodes the band's stripes.
func (e *encoder) stripes(g *band, count int) error {
	for i := range count {
		var block int
		var err error
		if e.shape.size >= 0 {
			block = e.shape.block(int64(g.seq)*bandBlocks + int64(i))
			err = e.readKnown(g, i, block)
		} else {
			block, err = e.readUnknown(g, i)
		}
		if err != nil {
			return err
		}
		if block == 0 {
			return nil
		}
		if err := e.parity(g, i, block); err != nil {
			return err
		}
	}
	return nil
}

// at returns shard j's block of the band's stripe i.
func (g *band) at(j, i, block int) []byte {
	return g.bufs[j].b[recordRoom+i*blockSize : recordRoom+i*blockSize+block]
}

func (e *encoder) readKnown(g *band, i, block int) error {
	left := e.shape.size - e.src.taken
	for j := range e.shape.k {
		b := g.at(j, i, block)
		n := int(min(int64(block), left))
		if err := e.src.exactly(b[:n]); err != nil {
			return err
		}
		clear(b[n:])
		left -= int64(n)
	}
	return nil
}

// readUnknown reads a stripe of a body of unknown size. The blocks of the last stripe are shorter.
func (e *encoder) readUnknown(g *band, i int) (block int, err error) {
	total := 0
	for j := range e.shape.k {
		n, err := e.src.full(g.at(j, i, blockSize))
		if err != nil {
			return 0, err
		}
		total += n
	}
	if total == e.shape.k*blockSize {
		return blockSize, nil
	}
	tail := make([]byte, 0, e.shape.k*blockSize)
	for j := range e.shape.k {
		tail = append(tail, g.at(j, i, min(blockSize, max(0, total-j*blockSize)))...)
	}
	block = (total + e.shape.k - 1) / e.shape.k
	tail = tail[:e.shape.k*block]
	clear(tail[total:])
	for j := range e.shape.k {
		copy(g.at(j, i, block), tail[j*block:])
	}
	return block, nil
}

// parity computes the parity blocks of stripe i and the checksums of all its blocks.
func (e *encoder) parity(g *band, i, block int) error {
	e.blocks = e.blocks[:0]
	for j := range g.bufs {
		e.blocks = append(e.blocks, g.at(j, i, block))
	}
	if err := e.coders.encode(e.blocks, e.shape.k); err != nil {
		return err
	}
	for j, b := range e.blocks {
		g.sums[j] = append(g.sums[j], checksum(b))
	}
	g.n += block
	return nil
}

// finish finds out whether this was the last band. If the body ends with an error of its own, finish returns that.
func (e *encoder) finish(g *band) error {
	if e.shape.size >= 0 {
		if e.src.taken == e.shape.size {
			g.final = true
			return e.src.end()
		}
		return nil
	}
	more, err := e.src.more()
	if err != nil {
		return err
	}
	if !more {
		g.final = true
		e.shape.size = e.src.taken
		if g.n == 0 && g.seq > 0 {
			return io.ErrNoProgress // a band is begun only after a byte of it was seen
		}
	}
	return nil
}
