package ebs

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"hive/ebs/qlog"
	"hive/fsm"
)

// pageWriter writes a new page from an old one and a layer. The layer's data goes into new chunks, in the order of the
// volume. The new page no longer refers to the parts of old chunks that the layer covers. If little of an old chunk is
// left in use, that rest is copied into the new chunks. So is all of a page that is encrypted for the first time.
type pageWriter struct {
	w     *mapWriter
	start int64 // first sector of the page in the volume
	old   *page
	plain bool           // the old chunks are not encrypted, and the new ones are
	keep  []uint32       // new number of each old chunk, plus one; 0: none yet
	moved map[int][]byte // data copied from mostly dead chunks, by index in the list of parts

	out    page
	buf    []byte    // the chunk being filled
	chunk  int       // its number; -1 while it is empty
	began  time.Time // start of the work on it
	upload *errgroup.Group
	refs   map[int]fsm.BlobRef // blobs of new chunks that are stored; guarded by w.mu
}

func newPageWriter(w *mapWriter, index uint32, old *page) *pageWriter {
	return &pageWriter{
		w: w, start: int64(index) * pageSector, old: old, keep: make([]uint32, len(old.chunks)), moved: map[int][]byte{},
		refs: map[int]fsm.BlobRef{},
	}
}

// part is a range of sectors of the new page. Its data is in an old chunk or, if fresh is set, in a record of the log
// that begins at sector first.
type part struct {
	extent
	at    qlog.Position
	fresh bool
}

// parts returns the parts of the new page, in order. It omits zeros of the layer.
func (p *pageWriter) parts() (out []part) {
	from := uint32(0)
	rest := func(to uint32) {
		p.old.each(from, to, func(e extent) bool {
			out = append(out, part{extent: e})
			return true
		})
	}
	p.w.layer.each(p.start, p.start+pageSector, func(s span) bool {
		rest(uint32(s.start - p.start))
		from = uint32(s.end - p.start)
		if !s.zero() {
			out = append(out, part{at: s.at, fresh: true, extent: extent{
				start: uint32(s.start - p.start), n: uint32(s.end - s.start), first: uint32(s.start - s.first),
			}})
		}
		return true
	})
	rest(pageSector)
	return out
}

// run writes the page.
func (p *pageWriter) run(ctx context.Context) (*page, error) {
	parts := p.parts()
	if err := p.findDead(ctx, parts); err != nil {
		return nil, err
	}
	var uploads context.Context
	p.upload, uploads = errgroup.WithContext(ctx)
	err := p.fill(uploads, parts)
	if err == nil {
		p.finish(uploads)
	} else if p.buf != nil {
		p.w.v.buffers <- p.buf
	}
	if failed := p.upload.Wait(); failed != nil { // the error of fill may only be a consequence of this one
		return nil, failed
	}
	for number, ref := range p.refs {
		p.out.chunks[number] = ref
	}
	return &p.out, err
}

// moveMax is how many bytes of mostly dead chunks one page copies at a checkpoint. They may come from at most
// moveChunks chunks.
const (
	moveMax    = 8 << 20
	moveChunks = 64
)

// findDead reads the live rest of old chunks that are mostly dead, smallest first. A chunk that cannot be read now
// stays in use.
func (p *pageWriter) findDead(ctx context.Context, parts []part) error {
	if p.plain {
		return nil // no old chunk stays in use
	}
	live, dead := make([]int64, len(p.old.chunks)), []uint32{}
	for _, x := range parts {
		if !x.fresh {
			live[x.chunk] += int64(x.n) * sectorSize
		}
	}
	for i, ref := range p.old.chunks {
		if live[i] > 0 && live[i]*compactBelow < ref.Size && ref.Size <= chunkMax {
			dead = append(dead, uint32(i))
		}
	}
	slices.SortFunc(dead, func(a, b uint32) int { return cmp.Compare(live[a], live[b]) })
	room := int64(moveMax)
	for _, i := range dead[:min(len(dead), moveChunks)] {
		if room -= live[i]; room < 0 || ctx.Err() != nil {
			break
		}
		if err := p.move(ctx, i, parts); err != nil {
			p.w.v.slog.Warn("cannot compact a mostly unreferenced chunk yet", "chunk", p.old.chunks[i].ID, "cause", err)
		}
	}
	return ctx.Err()
}

// move reads the parts of an old chunk into memory.
func (p *pageWriter) move(ctx context.Context, chunk uint32, parts []part) error {
	b := make([]byte, p.old.chunks[chunk].Size)
	if err := p.w.v.content.blob(ctx, p.old.chunks[chunk], b, 0); err != nil {
		return err
	}
	for i, x := range parts {
		if !x.fresh && x.chunk == chunk {
			p.moved[i] = bytes.Clone(b[int64(x.first)*sectorSize : int64(x.first+x.n)*sectorSize])
		}
	}
	return nil
}

func (p *pageWriter) fill(ctx context.Context, parts []part) error {
	for i, x := range parts {
		if err := p.add(ctx, x, p.moved[i]); err != nil {
			return err
		}
	}
	return nil
}

// add adds a part to the new page. moved is its content if its old chunk is being replaced.
func (p *pageWriter) add(ctx context.Context, x part, moved []byte) error {
	v, first := p.w.v, p.start+int64(x.start)
	if x.fresh {
		return p.copy(ctx, x.start, x.n, func(dst []byte, skip int64) error {
			if v.key == nil && len(dst) <= fillUnit && v.unchanged(dst, first+skip/sectorSize, p.w.layer.cut) {
				return nil
			}
			return v.log.ReadAt(dst, x.at, int64(x.first)*sectorSize+skip)
		})
	}
	if moved != nil {
		return p.copy(ctx, x.start, x.n, func(dst []byte, skip int64) error {
			copy(dst, moved[skip:])
			return nil
		})
	}
	if p.plain {
		return p.copy(ctx, x.start, x.n, func(dst []byte, skip int64) error {
			err := v.content.blob(ctx, p.old.chunks[x.chunk], dst, int64(x.first)*sectorSize+skip)
			v.key.seal(dst, dst, first+skip/sectorSize)
			return err
		})
	}
	if p.keep[x.chunk] == 0 {
		p.out.chunks = append(p.out.chunks, p.old.chunks[x.chunk])
		p.keep[x.chunk] = uint32(len(p.out.chunks))
	}
	p.extend(extent{x.start, x.n, p.keep[x.chunk] - 1, x.first})
	return nil
}

// extend adds an extent, or lengthens the previous one if they are contiguous.
func (p *pageWriter) extend(e extent) {
	if n := len(p.out.extents); n > 0 {
		before := &p.out.extents[n-1]
		if before.chunk == e.chunk && before.end() == e.start && before.first+before.n == e.first {
			before.n += e.n
			return
		}
	}
	p.out.extents = append(p.out.extents, e)
}

// copy puts n sectors into new chunks. Zeros become holes. read returns the content encrypted if the volume is, so the
// ciphertext of the log and of old chunks is copied as it is.
func (p *pageWriter) copy(ctx context.Context, start, n uint32, read func(dst []byte, skip int64) error) error {
	for skip := int64(0); n > 0; {
		if err := p.room(ctx); err != nil {
			return err
		}
		some := min(n, uint32(chunkMax-len(p.buf))/sectorSize)
		at := len(p.buf)
		dst := p.buf[at : at+int(some)*sectorSize]
		if err := read(dst, skip); err != nil {
			return err
		}
		if !p.w.v.key.zeros(dst, p.start+int64(start)) {
			p.buf = p.buf[:at+len(dst)]
			p.extend(extent{start, some, p.number(), uint32(at / sectorSize)})
		}
		start, n, skip = start+some, n-some, skip+int64(some)*sectorSize
	}
	return nil
}

// room makes sure that the present chunk has room for a sector, or begins a new one.
func (p *pageWriter) room(ctx context.Context) error {
	if p.buf != nil && len(p.buf) < chunkMax {
		return nil
	}
	p.finish(ctx)
	if err := p.w.breathe(ctx, &p.began); err != nil {
		return err
	}
	select {
	case p.buf = <-p.w.v.buffers:
	case <-ctx.Done():
		return ctx.Err()
	}
	if p.buf == nil {
		p.buf = make([]byte, 0, chunkMax)
	}
	p.buf, p.chunk = p.buf[:0], -1
	return nil
}

// number returns the index of the present chunk in the page's list.
func (p *pageWriter) number() uint32 {
	if p.chunk < 0 {
		p.chunk = len(p.out.chunks)
		p.out.chunks = append(p.out.chunks, fsm.BlobRef{})
	}
	return uint32(p.chunk)
}

// finish starts to upload the present chunk.
func (p *pageWriter) finish(ctx context.Context) {
	buf, number := p.buf, p.chunk
	if p.buf = nil; buf == nil {
		return
	}
	if number < 0 { // all of its data was zeros
		p.w.v.buffers <- buf
		return
	}
	p.upload.Go(func() error {
		defer func() { p.w.v.buffers <- buf }()
		ref, err := p.w.store(ctx, buf)
		if err != nil {
			return err
		}
		p.w.mu.Lock()
		defer p.w.mu.Unlock()
		p.refs[number] = ref
		return nil
	})
}
