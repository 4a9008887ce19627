package kafka

import (
	"net"
	"slices"
	"sync"
)

// output contains the responses that a connection sends next. A part of them is in memory, and large records are sent
// directly from their files.
type output struct {
	buf     []byte
	inserts []insert
}

// insert is a group of records that is sent from a file, after the first bytes of output.buf. position is the number of
// these bytes.
type insert struct {
	position int
	records  Records
}

// insert adds records that are sent from their file, after everything that was appended before. The output releases
// them.
func (o *output) insert(r Records) { o.inserts = append(o.inserts, insert{len(o.buf), r}) }

// copy reads records into the buffer. After an error the buffer is unchanged.
func (o *output) copy(r Records) error {
	end := len(o.buf)
	o.buf = slices.Grow(o.buf, r.Len())[:end+r.Len()]
	if _, err := r.ReadAt(o.buf[end:], 0); err != nil {
		o.buf = o.buf[:end]
		return err
	}
	return nil
}

// reset empties the output and releases all records.
func (o *output) reset() {
	for _, in := range o.inserts {
		in.records.Release()
	}
	clear(o.inserts)
	o.inserts = o.inserts[:0]
	if o.buf = o.buf[:0]; cap(o.buf) > keptWriteBuffer {
		o.buf = nil
	}
}

// send writes the output to a connection in steps of at most writeStepBytes. It calls next before each step, so that
// next can set a write deadline.
func (o *output) send(c net.Conn, next func()) error {
	if len(o.inserts) == 0 {
		return sendBytes(c, o.buf, next)
	}
	buf := gatherBuffers.Get().(*[gatherBytes]byte)
	defer gatherBuffers.Put(buf)
	g, at := gatherer{c: c, next: next, buf: buf[:0]}, 0
	for _, in := range o.inserts {
		if err := g.add(o.buf[at:in.position]); err != nil {
			return err
		}
		if err := g.addRecords(in.records); err != nil {
			return err
		}
		at = in.position
	}
	if err := g.add(o.buf[at:]); err != nil {
		return err
	}
	return g.flush()
}

// gatherBytes is the size of the buffer of a gatherer.
const gatherBytes = 64 << 10

var gatherBuffers = sync.Pool{New: func() any { return new([gatherBytes]byte) }}

// gatherer collects small pieces of an output, so that a response with many partitions needs few writes.
type gatherer struct {
	c    net.Conn
	next func()
	buf  []byte
}

// reserve writes the collected bytes unless n more can be added. fits is false if n bytes must be sent by themselves.
func (g *gatherer) reserve(n int) (fits bool, err error) {
	if fits = n <= gatherBytes/2; !fits || len(g.buf)+n > gatherBytes {
		err = g.flush()
	}
	return fits, err
}

func (g *gatherer) flush() error {
	p := g.buf
	g.buf = g.buf[:0]
	return sendBytes(g.c, p, g.next)
}

func (g *gatherer) add(p []byte) error {
	switch fits, err := g.reserve(len(p)); {
	case err != nil:
		return err
	case !fits:
		return sendBytes(g.c, p, g.next)
	}
	g.buf = append(g.buf, p...)
	return nil
}

func (g *gatherer) addRecords(r Records) error {
	fits, err := g.reserve(r.Len())
	if end := len(g.buf); fits && err == nil {
		g.buf = g.buf[:end+r.Len()]
		_, err = r.ReadAt(g.buf[end:], 0)
		return err
	}
	for sent, n := 0, 0; sent < r.Len() && err == nil; sent += n {
		g.next()
		n, err = r.SendTo(g.c, sent, writeStepBytes)
	}
	return err
}

func sendBytes(c net.Conn, p []byte, next func()) error {
	for len(p) > 0 {
		next()
		n, err := c.Write(p[:min(len(p), writeStepBytes)])
		if err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}
