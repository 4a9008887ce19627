package history

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/fsm/image"
)

// readBufferBytes is the size of a reader's buffer.
const readBufferBytes = 256 << 10

// rescansMax limits how often one call of [History.Read] may scan a damaged file again.
const rescansMax = 100

var (
	// errEnd ends the iteration over a view, because all requested offsets were read.
	errEnd = errors.New("end")
	// errPage interrupts the iteration because the page is full.
	errPage = errors.New("page is full")
)

// Read passes the content of the history between two metadata offsets to take, in order. This content consists of whole
// entries and gaps. For offsets after the end of the history, Read passes nothing. Other reads can continue while take
// runs, so a slow caller does not delay them. If retention removes entries during the read, they become a gap.
func (h *History) Read(ctx context.Context, from, end image.MetadataOffset, take func(Piece) error) error {
	r := reader{ctx: ctx, store: &h.store, next: from, end: end}
	rescans := 0
	for whole := false; !whole; {
		name, err := h.readPage(&r)
		if name != "" {
			if rescans++; rescans > rescansMax {
				return fmt.Errorf("history: damage found %d times in one read; ask again", rescansMax)
			}
			if err := h.store.rescan(name, err); err != nil {
				return err
			}
			h.filler.wake()
		} else if err != nil && !errors.Is(err, errPage) {
			return err
		}
		whole = name == "" && err == nil
		for _, p := range r.page {
			if err := take(p); err != nil {
				return err
			}
		}
	}
	return nil
}

// readPage reads one page. It first waits until few enough other reads are running.
func (h *History) readPage(r *reader) (bad string, err error) {
	select {
	case h.readers <- struct{}{}:
		defer func() { <-h.readers }()
	case <-r.ctx.Done():
		return "", r.ctx.Err()
	}
	return r.readPage(h.store.view())
}

// End returns the log position at the end of the history.
func (h *History) End() Mark { return h.store.tail() }

// Gaps returns the gaps of the history in the order of their offsets.
func (h *History) Gaps() []Gap { return h.store.view().gaps() }

// Missing returns the number of gaps with missing entries. It does not count offsets that an offline recovery has
// skipped, because there were never entries for them.
func (h *History) Missing() int {
	n := 0
	for _, g := range h.Gaps() {
		if g.Reason != ReasonLineage {
			n++
		}
	}
	return n
}

// Begins returns the oldest metadata offset that retention has not removed.
func (h *History) Begins() image.MetadataOffset {
	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	return h.store.floor
}

// reader is the state of one call of [History.Read].
type reader struct {
	ctx       context.Context
	store     *store
	next, end image.MetadataOffset

	page  []Piece
	bytes int
	// at is the end of the previous page. The next page starts there, not at the beginning of the run.
	at placed
}

// placed is a position in a segment, with the checksum of the log up to there.
type placed struct {
	segment string
	offset  int64
	chain   image.Chain
}

// readPage reads the next page. It returns errPage if the page is full, and nil at the end of the range. If a segment
// cannot be read, bad is the segment's name.
func (r *reader) readPage(v view) (bad string, err error) {
	r.page, r.bytes = nil, 0
	if v.floor > r.next {
		if err := r.gap(Gap{From: r.next, To: v.floor - 1, Reason: ReasonRetention}); err != nil {
			return "", endOf(err)
		}
	}
	err = v.each(func(g *Gap, sp *span) error {
		if g != nil {
			return r.gap(*g)
		}
		if sp.run.after.Offset < r.next {
			return nil
		}
		if sp.run.before.Offset >= r.end {
			return errEnd
		}
		err := r.run(sp)
		if errors.Is(err, errDamaged) || errors.Is(err, fs.ErrNotExist) {
			bad = sp.segment.name
		}
		return err
	})
	return bad, endOf(err)
}

func endOf(err error) error {
	if errors.Is(err, errEnd) {
		return nil
	}
	return err
}

// put adds an entry or a gap to the page. It returns errPage if the page is full.
func (r *reader) put(p Piece, size int) error {
	r.page = append(r.page, p)
	if r.bytes += pieceBytes + size; r.bytes >= r.store.cfg.PageBytes {
		return errPage
	}
	return nil
}

func (r *reader) gap(g Gap) error {
	if g.From > r.end {
		return errEnd
	}
	g.From, g.To = max(g.From, r.next), min(g.To, r.end)
	if g.From > g.To {
		return nil
	}
	r.next = g.To + 1
	return r.put(Piece{Gap: &g}, 0)
}

// run reads the entries of sp, which is a part of a segment without missing entries. If the previous page ended in the
// middle of sp, run continues there.
func (r *reader) run(sp *span) error {
	file, err := r.store.cfg.Env.FS.OpenFile(filepath.Join(r.store.cfg.Dir, sp.segment.name), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close() // opened only for reading, so the error does not matter
	at := placed{segment: sp.segment.name, offset: sp.run.start, chain: sp.run.before.Chain}
	if r.at.segment == at.segment && r.at.offset > at.offset && r.at.offset < sp.run.end {
		at = r.at
	}
	in := bufio.NewReaderSize(io.NewSectionReader(file, at.offset, sp.run.end-at.offset), readBufferBytes)
	for at.offset < sp.run.end {
		if err := r.ctx.Err(); err != nil {
			return err
		}
		i, size, err := readFrame(in)
		if err != nil {
			return err
		}
		if i.before.Chain != at.chain {
			return fmt.Errorf("%w: the entry at offset %d does not follow the one before", errDamaged, i.BaseOffset)
		}
		at.offset, at.chain = at.offset+int64(size), i.Chain
		if i.LastOffset < r.next {
			continue
		}
		if i.BaseOffset > r.end {
			return errEnd
		}
		r.next, r.at = i.LastOffset+1, at
		if err := r.put(Piece{Entry: i.Entry}, size); err != nil {
			return err
		}
	}
	return nil
}

// readFrame reads one frame and returns its size.
func readFrame(in *bufio.Reader) (i item, size int, err error) {
	head, err := in.Peek(frameHeadBytes)
	if err != nil {
		return item{}, 0, short(err)
	}
	if size, err = frameLength(head); err != nil {
		return item{}, 0, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(in, frame); err != nil {
		return item{}, 0, short(err)
	}
	i, err = decodeFrame(frame)
	return i, size, err
}

// short returns errDamaged if a file ended too early, and err otherwise.
func short(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the file is shorter than it was", errDamaged)
	}
	return err
}

// rescan scans a segment again after a read has failed. The readable parts stay in use. If the scan finds no change,
// rescan returns cause.
func (s *store) rescan(name string, cause error) error {
	s.wmu.Lock()
	defer s.wmu.Unlock()
	at := slices.IndexFunc(s.list, func(o *segment) bool { return o.name == name })
	if at < 0 {
		return nil // retention has removed it
	}
	old := s.list[at]
	if at == len(s.list)-1 {
		defer s.rollAfterDamage(old)
	}
	path := filepath.Join(s.cfg.Dir, name)
	found, err := scan(uncachedFS{s.cfg.Env.FS}, s.cfg.Dir, name, false)
	switch {
	case isUnusable(err):
		s.metrics.Damaged.Add(1)
		s.cfg.Logger.Error("history file cannot be used", "file", path, "error", err)
		s.drop(at)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return s.cfg.Env.FS.Rename(path, path+otherSuffix)
	case err != nil:
		return err
	case slices.Equal(found.segment.runs, old.runs):
		return cause
	}
	if len(found.damaged) == 0 {
		found.damaged = []int64{found.segment.size} // the end is damaged or missing
	}
	s.reportScan(path, scanned{segment: found.segment, damaged: found.damaged})
	s.noteGap()
	next := found.segment
	next.size = max(next.size, old.size)
	if old.indexed {
		s.writeIndex(next)
		next.indexed = true
	}
	s.replace(next)
	return nil
}

// rollAfterDamage starts a new segment if a rescan has changed old, the last one. Entries that are lost at its end then
// become a gap, and the files that fill its gaps are not the last ones. The caller holds wmu.
func (s *store) rollAfterDamage(old *segment) {
	if s.last() == old {
		return
	}
	h := header{before: old.after(), timeMs: s.cfg.Env.Now().UnixMilli()}
	if err := s.roll(h); err != nil {
		s.cfg.Logger.Warn("no new history file after the damaged one", "error", err)
	}
}

// drop removes a segment from the list. The caller holds wmu.
func (s *store) drop(at int) {
	if at == len(s.list)-1 {
		s.closeFile()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.Delete(slices.Clone(s.list), at, at+1)
}
