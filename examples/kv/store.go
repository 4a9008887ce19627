package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate/broker/member"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/quorum/env"
)

const keyBytesMax, valueBytesMax, fetchRecordsMax = 1 << 10, 64 << 10, 100
const requestMax, retryPause = 5 * time.Second, 50 * time.Millisecond

// record sets the value of a key.
type record struct {
	Epoch image.LeaderEpoch
	Key   string
	Value []byte
}

// shard is the replica of one partition, and implements member.Log. Its file has a line with a checksum for each record.
type shard struct {
	mu      sync.Mutex
	file    env.File
	records []record
	values  map[string][]byte // result of the first records
	applied int64             // number of these records
}

func (n *node) path(id image.PartitionID) string {
	return fmt.Sprintf("%s/%v.%d.log", n.dir, id.Topic, id.Partition)
}

func (n *node) List() (ids []image.PartitionID, err error) {
	entries, err := n.env.FS.ReadDir(n.dir)
	for _, e := range entries {
		var id image.PartitionID
		topic, rest, _ := strings.Cut(e.Name(), ".")
		if _, err := fmt.Sscanf(rest, "%d.log", &id.Partition); err == nil {
			id.Topic, _ = image.ParseUUID(topic)
			ids = append(ids, id)
		}
	}
	return ids, err
}

func (n *node) Open(id image.PartitionID) (member.Log, error) {
	file, err := n.env.FS.OpenFile(n.path(id), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	s := &shard{file: file}
	n.shards[id] = s
	data, err := io.ReadAll(file)
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(data) {
		var r record
		if _, text, _ := bytes.Cut(line, []byte(" ")); json.Unmarshal(text, &r) != nil || !bytes.Equal(line, encode(r)) {
			break
		}
		s.records = append(s.records, r)
	}
	// Truncate removes an incomplete write, and syncs what a killed process has only written.
	return s, s.Truncate(int64(len(s.records)))
}

func (n *node) Delete(id image.PartitionID) error {
	if s := n.shards[id]; s != nil {
		s.file.Close()
		delete(n.shards, id)
	}
	return errors.Join(n.env.FS.RemoveAll(n.path(id)), n.env.FS.SyncDir(n.dir))
}

func (n *node) Apply(_ context.Context, c member.Changes) error {
	for _, f := range c.Follow {
		n.followers.Go(func() { n.follow(f) })
	}
	return nil
}

func (n *node) Close() (err error) {
	n.followers.Wait()
	for _, s := range n.shards {
		err = errors.Join(err, s.file.Close())
	}
	return err
}

func encode(records ...record) (lines []byte) {
	for _, r := range records {
		text, _ := json.Marshal(r)
		lines = fmt.Appendf(lines, "%08x %s\n", crc32.ChecksumIEEE(text), text)
	}
	return lines
}

// append returns when the records are on the disk.
func (s *shard) append(records ...record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.file.Write(encode(records...))
	s.records = append(s.records, records...)
	return errors.Join(err, s.file.Sync())
}

func (s *shard) read(from, to int64) []record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.records[from:to])
}

// get returns the value of a key after the records below a high watermark, or after a later one.
func (s *shard) get(key string, highWatermark int64) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ; s.applied < min(highWatermark, int64(len(s.records))); s.applied++ {
		s.values[s.records[s.applied].Key] = s.records[s.applied].Value
	}
	return s.values[key]
}

func (s *shard) Offsets() (highWatermark, end int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return 0, int64(len(s.records))
}

func (s *shard) EpochAt(offset int64) image.LeaderEpoch { return s.read(offset, offset+1)[0].Epoch }

func (s *shard) Truncate(end int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records, s.values, s.applied = s.records[:end], map[string][]byte{}, 0
	return errors.Join(s.file.Truncate(int64(len(encode(s.records...)))), s.file.Sync())
}

// serveKey answers GET and PUT. Status 503 means that nothing was changed, and 504 that the outcome is unknown.
func (n *node) serveKey(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestMax)
	defer cancel()
	key, im := r.PathValue("key"), n.member.Image()
	value, err := io.ReadAll(http.MaxBytesReader(w, r.Body, valueBytesMax))
	if err != nil || len(key) > keyBytesMax || !utf8.ValidString(key) {
		http.Error(w, "a key is at most 1 KiB of UTF-8, and a value at most 64 KiB", http.StatusBadRequest)
		return
	}
	id := image.PartitionID{Partition: int32(crc32.ChecksumIEEE([]byte(key)) % uint32(shards.Partitions))}
	if t, ok := im.TopicByName(shards.Name); ok {
		id.Topic = t.ID()
	}
	l, err := n.member.Leader(id)
	if err != nil {
		p, exists := im.Partition(id)
		if b, ok := im.Broker(p.Leader); exists && ok && int(b.ID) != n.id {
			http.Redirect(w, r, "http://"+b.Address("HTTP")+r.URL.RequestURI(), http.StatusTemporaryRedirect)
		} else {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
		return
	}
	s := l.Log().(*shard)
	if r.Method != http.MethodPut {
		// Leadership is not a lock: without WaitReadable, a replaced leader would answer with old values.
		if highWatermark, err := l.WaitReadable(ctx); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		} else if value := s.get(key, highWatermark); value == nil {
			http.NotFound(w, r)
		} else {
			w.Header().Set("Content-Type", "application/octet-stream")
			_, _ = w.Write(value)
		}
		return
	}
	end, err := l.Append(func() error { return s.append(record{l.Epoch(), key, value}) })
	if errors.Is(err, member.ErrNotLeader) || errors.Is(err, member.ErrNotEnoughReplicas) {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	} else if err != nil || l.WaitCommitted(ctx, end) != nil {
		http.Error(w, "the write may or may not be applied", http.StatusGatewayTimeout)
	} else {
		w.WriteHeader(http.StatusNoContent)
	}
}

// fetched is the leader's answer to a follower.
type fetched struct {
	Reply   member.Reply
	Records []record
}

// serveFetch sends a follower the records after its position.
func (n *node) serveFetch(w http.ResponseWriter, r *http.Request) {
	var p member.Position
	var l *member.Leader
	var answer fetched
	err := json.NewDecoder(io.LimitReader(r.Body, valueBytesMax)).Decode(&p)
	if err == nil {
		l, err = n.member.Leader(p.Partition)
	}
	if err == nil {
		l.WaitFetch(r.Context(), p)
		answer.Reply, err = l.Fetch(p, func(from, to int64) error {
			answer.Records = l.Log().(*shard).read(from, min(to, from+fetchRecordsMax))
			return nil
		})
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_ = json.NewEncoder(w).Encode(answer) // after an error, the follower fetches again
}

// follow copies the leader's records until the leader changes.
func (n *node) follow(f *member.Follower) {
	for f.Context().Err() == nil {
		if n.fetch(f) != nil {
			time.Sleep(retryPause)
		}
	}
}

func (n *node) fetch(f *member.Follower) error {
	p, err := f.Position()
	if err != nil {
		return err
	}
	body, _ := json.Marshal(p)
	request, err := http.NewRequestWithContext(f.Context(), http.MethodPost, "http://"+f.Leader().Address("HTTP")+"/fetch", bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := n.peers.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var answer fetched
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil {
		return err // a refusal is plain text
	}
	return f.Append(answer.Reply, func() error { return f.Log().(*shard).append(answer.Records...) })
}
