package members_test

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2/hpack"

	"github.com/quorate/quorate/broker/member"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/quorum/env"
)

type record struct {
	epoch image.LeaderEpoch
	value string
}

// log implements member.Log.
type log struct {
	mu      sync.Mutex
	records []record
	high    int64 // saved only if a test sets it
}

func (l *log) Offsets() (high, end int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.high, int64(len(l.records))
}

func (l *log) EpochAt(offset int64) image.LeaderEpoch { return l.read(offset, offset+1)[0].epoch }

func (l *log) Truncate(end int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records, l.high = l.records[:end], min(l.high, end)
	return nil
}

func (l *log) read(from, to int64) []record {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.records[from:to:len(l.records)])
}

func (l *log) append(records ...record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records = append(l.records, records...)
	return nil
}

func (l *log) values() (values []string) {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.records {
		values = append(values, r.value)
	}
	return values
}

func put(l *member.Leader, value string) (end int64, err error) {
	return l.Append(func() error { return l.Log().(*log).append(record{l.Epoch(), value}) })
}

// disk contains the logs of a machine.
type disk struct {
	mu   sync.Mutex
	logs map[image.PartitionID]*log
}

func (d *disk) get(id image.PartitionID) *log {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.logs[id]
}

// clone returns a copy. No member may use the disk.
func (d *disk) clone() *disk {
	logs := map[image.PartitionID]*log{}
	for id, l := range d.logs {
		logs[id] = &log{records: slices.Clone(l.records)}
	}
	return &disk{logs: logs}
}

// store implements member.Store.
type store struct {
	n    *node
	disk *disk
	// hook is called first by each method, if it is not nil. An error is the result of the method.
	hook      func(method string) error
	killed    atomic.Bool
	fenced    atomic.Int32 // calls of Apply with Fenced
	closed    atomic.Int32
	following sync.Map // of each partition, the newest Follower
	fetches   sync.WaitGroup
}

func (s *store) enter(method string) error {
	switch {
	case s.closed.Load() > 0:
		s.n.c.t.Errorf("%s is called after Close", method)
	case s.killed.Load():
		return errors.New("killed")
	case s.hook != nil:
		return s.hook(method)
	}
	return nil
}

func (s *store) List() ([]image.PartitionID, error) {
	return slices.Collect(maps.Keys(s.disk.logs)), s.enter("List")
}

func (s *store) Open(id image.PartitionID) (member.Log, error) {
	if err := s.enter("Open"); err != nil {
		return nil, err
	}
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	if s.disk.logs[id] == nil {
		s.disk.logs[id] = &log{}
	}
	return s.disk.logs[id], nil
}

func (s *store) Delete(id image.PartitionID) error {
	if err := s.enter("Delete"); err != nil {
		return err
	}
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	delete(s.disk.logs, id)
	return nil
}

func (s *store) Apply(_ context.Context, changes member.Changes) error {
	if changes.Fenced {
		s.fenced.Add(1)
	}
	c := s.n.c
	for _, l := range changes.Lead {
		c.mu.Lock()
		for _, value := range c.acknowledged[l.Partition()] {
			if has := l.Log().(*log).values(); !slices.Contains(has, value) {
				c.t.Errorf("member %v leads %v with %q, but %q was acknowledged", s.n.id, l.Partition(), has, value)
			}
		}
		c.mu.Unlock()
	}
	for _, f := range changes.Follow {
		s.following.Store(f.Partition(), f)
		s.fetches.Go(func() {
			for f.Context().Err() == nil {
				if s.fetch(f) != nil {
					time.Sleep(100 * time.Millisecond)
				}
			}
		})
	}
	return s.enter("Apply")
}

func (s *store) Close() error {
	s.fetches.Wait() // does not return if the context of a Follower has not ended
	defer s.closed.Add(1)
	return s.enter("Close")
}

// fetch copies at most two records.
func (s *store) fetch(f *member.Follower) error {
	position, err := f.Position()
	if err != nil {
		return err
	}
	peer := s.n.c.nodes[f.Leader().ID]
	isCut := func() bool { return s.n.cut.Load() || peer.cut.Load() }
	p := peer.process.Load()
	if p == nil || isCut() {
		return net.ErrClosed
	}
	position = carry(position)
	l, err := p.Leader(position.Partition)
	if err != nil {
		return err
	}
	l.WaitFetch(f.Context(), position)
	var records []record
	reply, err := l.Fetch(position, func(from, to int64) error {
		records = l.Log().(*log).read(from, min(to, from+2))
		return nil
	})
	if err != nil || isCut() {
		return errors.Join(err, net.ErrClosed)
	}
	return f.Append(carry(reply), func() error { return f.Log().(*log).append(records...) })
}

// carry returns a value after it was sent as JSON.
func carry[T any](sent T) (received T) {
	data, err := json.Marshal(sent)
	if err = errors.Join(err, json.Unmarshal(data, &received)); err != nil {
		panic(err)
	}
	return received
}

// callCounter counts the AlterPartition requests that a member writes to its connections.
type callCounter struct{ alterPartition atomic.Int32 }

func (c *callCounter) wrap(network env.Network) env.Network { return countingNetwork{network, c} }

type countingNetwork struct {
	env.Network
	counter *callCounter
}

func (n countingNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	const prefaceBytes, tableBytes = 24, 4096
	return &countingConn{Conn: conn, skip: prefaceBytes, headers: hpack.NewDecoder(tableBytes, func(f hpack.HeaderField) {
		if f.Name == ":path" && strings.HasSuffix(f.Value, "/AlterPartition") {
			n.counter.alterPartition.Add(1)
		}
	})}, nil
}

// countingConn decodes the HEADERS frames of HTTP/2 that a client writes.
type countingConn struct {
	net.Conn
	headers *hpack.Decoder
	pending []byte
	skip    int
}

func (c *countingConn) Write(p []byte) (int, error) {
	const headBytes, typeHeaders = 9, 1
	for c.pending = append(c.pending, p...); len(c.pending) >= c.skip+headBytes; {
		frame := c.pending[c.skip:]
		size := headBytes + int(frame[0])<<16 + int(frame[1])<<8 + int(frame[2])
		if len(frame) < size {
			break
		}
		if frame[3] == typeHeaders {
			if _, err := c.headers.Write(frame[headBytes:size]); err != nil {
				return 0, err
			}
		}
		c.pending, c.skip = frame[size:], 0
	}
	return c.Conn.Write(p)
}
