package faultenv

import (
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"time"
)

// stream is one direction of a link. It holds the data in flight and applies the rules of the network.
type stream struct {
	link *link
	way  direction

	reading, writing   sync.Mutex // held during calls of read and write
	readable, writable alarm      // ring when read or write must check the state again; mu protects them

	mu            sync.Mutex
	rule          rule
	ruleChanges   uint64 // Network.changes when rule was read
	queue         []chunk
	bytes         int  // in queue
	written       bool // the sender has closed its end
	unread        bool // the receiver has closed its end
	readDeadline  time.Time
	writeDeadline time.Time
	passed        int // number of delivered bytes, for CloseAfter
	// dropAt is the number of further bytes after which a drop rule closes the connection. It is 0 without such a rule.
	dropAt int
}

// chunk is the data of one write.
type chunk struct {
	data    []byte
	due     time.Time // zero if the data is not delayed
	counted bool      // limit was called
	last    bool      // the connection closes after this chunk
}

func newStream(l *link, way direction) *stream {
	return &stream{link: l, way: way, readable: newAlarm(), writable: newAlarm()}
}

// wake makes calls of read and write in progress check the state again.
func (s *stream) wake() {
	s.readable.ring()
	s.writable.ring()
}

// update changes the state of the stream.
func (s *stream) update(change func()) {
	s.mu.Lock()
	change()
	s.mu.Unlock()
	s.wake()
}

// stopReading removes the data in flight, because the receiver has closed its end. s.mu must be locked.
func (s *stream) stopReading() { s.unread, s.queue, s.bytes = true, nil, 0 }

func (s *stream) isUnread() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unread
}

// read waits until data has arrived or the stream has ended.
func (s *stream) read(p []byte) (int, error) {
	s.reading.Lock()
	defer s.reading.Unlock()
	for {
		s.mu.Lock()
		n, last, until, err := s.take(p)
		if n == 0 && err == nil {
			s.readable.set(until)
		}
		s.mu.Unlock()
		if last {
			s.link.kill()
		}
		if n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
		if !last {
			s.readable.wait()
		}
	}
}

// take copies the data that has arrived to p. If there is none, it returns the time until which read must wait, or zero
// if there is no such time. last is set if the connection must be closed now. s.mu must be locked.
func (s *stream) take(p []byte) (n int, last bool, until time.Time, err error) {
	r := s.currentRule()
	switch until = s.readDeadline; {
	case s.unread:
		return 0, false, until, io.ErrClosedPipe
	case isOver(until):
		return 0, false, until, os.ErrDeadlineExceeded
	case r.cut:
		return 0, false, until, nil
	case len(s.queue) == 0 && s.written:
		return 0, false, until, io.EOF
	}
	for n < len(p) && len(s.queue) > 0 && !last {
		head := &s.queue[0]
		if !head.due.IsZero() && !isOver(head.due) {
			if until.IsZero() || head.due.Before(until) {
				until = head.due
			}
			break
		}
		s.limit(head, r)
		k := copy(p[n:], head.data)
		n, head.data = n+k, head.data[k:]
		s.bytes -= k
		if len(head.data) == 0 {
			last = head.last
			s.dequeue()
		}
	}
	if n > 0 {
		s.writable.ring()
	}
	return n, last, until, nil
}

// dequeue removes the first chunk. An empty queue keeps its memory.
func (s *stream) dequeue() {
	if s.queue[0] = (chunk{}); len(s.queue) == 1 {
		s.queue = s.queue[:0]
	} else {
		s.queue = s.queue[1:]
	}
}

// currentRule returns the rule of the network for this stream. s.mu must be locked.
func (s *stream) currentRule() rule {
	if n := s.link.network.changes.Load(); s.ruleChanges != n {
		s.rule, _ = s.link.network.ruleFor(s.way)
		s.ruleChanges = n
	}
	return s.rule
}

// limit removes the part of a chunk that is not delivered because a rule closes the connection before.
func (s *stream) limit(c *chunk, r rule) {
	if c.counted {
		return
	}
	c.counted = true
	size := len(c.data)
	cut := func(n int) {
		s.bytes -= len(c.data) - n
		c.data, c.last = c.data[:n], true
	}
	if r.closeAfter > 0 && s.passed+size >= r.closeAfter {
		s.link.network.takeClose(s.way)
		cut(max(0, r.closeAfter-s.passed))
		return
	}
	if !r.drop {
		s.dropAt = 0
	} else if s.dropAt == 0 {
		s.dropAt = 1 + rand.IntN(dropBytesMax>>rand.IntN(8)) // often few, so that quiet connections close too
	}
	if r.drop && s.dropAt <= size {
		cut(s.dropAt - 1)
		return
	}
	s.dropAt = max(0, s.dropAt-size)
	s.passed += size
}

// write adds data to the stream. It waits while too much data is in flight.
func (s *stream) write(p []byte) (int, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	for {
		s.mu.Lock()
		r := s.currentRule()
		until, full := s.writeDeadline, s.bytes >= inFlightMax
		var err error
		switch {
		case s.written, s.unread && !r.cut: // during a cut, the sender does not learn that the receiver has closed its end
			err = io.ErrClosedPipe
		case isOver(until):
			err = os.ErrDeadlineExceeded
		case full:
			s.writable.set(until)
		case !s.unread:
			s.enqueue(p, r)
		}
		s.mu.Unlock()
		if err != nil {
			return 0, err
		}
		if !full {
			return len(p), nil
		}
		s.writable.wait()
	}
}

func isOver(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// enqueue adds a copy of p to the data in flight. A waiting reader wakes only when the data arrives. s.mu must be locked.
func (s *stream) enqueue(p []byte, r rule) {
	c := chunk{data: append([]byte(nil), p...)}
	if r.delay+r.jitter == 0 {
		s.readable.ring()
	} else {
		c.due = time.Now().Add(r.delay + rand.N(r.jitter+1))
		s.readable.set(c.due)
	}
	s.queue = append(s.queue, c)
	s.bytes += len(p)
}

// alarm wakes one goroutine, immediately or at a time. It may also wake the goroutine without a reason.
type alarm struct {
	rung  chan struct{}
	timer *time.Timer
	at    time.Time // when the timer expires
}

func newAlarm() alarm {
	a := alarm{rung: make(chan struct{}, 1), timer: time.NewTimer(time.Hour)}
	a.timer.Stop()
	return a
}

// ring wakes the goroutine now. It needs no lock.
func (a *alarm) ring() {
	select {
	case a.rung <- struct{}{}:
	default:
	}
}

// set wakes the goroutine at the time t or earlier. Zero has no effect.
func (a *alarm) set(t time.Time) {
	if t.IsZero() || !a.at.IsZero() && !t.Before(a.at) && !isOver(a.at) {
		return
	}
	if a.timer.Reset(time.Until(t)) && isOver(a.at) {
		a.ring() // Reset has discarded an expiry that was not received yet
	}
	a.at = t
}

// wait waits until the alarm rings. It needs no lock.
func (a *alarm) wait() {
	select {
	case <-a.rung:
	case <-a.timer.C:
	}
}
