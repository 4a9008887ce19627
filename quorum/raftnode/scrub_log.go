package raftnode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/env"
)

const (
	// rewrittenEntriesMax and rewrittenBytesMax limit the entries of a rewritten log that a snapshot contains too. They
	// spare a snapshot to followers that are slightly behind. No entry can be appended while they are copied.
	rewrittenEntriesMax = 1024
	rewrittenBytesMax   = 8 << 20
	// blockBytes is the unit in which a scrub reads a bolt file.
	blockBytes = 4096
)

// logBucket is the bucket in which raft-boltdb stores each entry: the index as a big-endian key, the entry in MessagePack.
const logBucket = "logs"

// errStepDone ends the walk of one step.
var errStepDone = errors.New("raftnode: the step is complete")

// checkLog reads the structure of the log file and all entries from the disk. It works in small steps beside the writes.
// A write can reuse pages that a step reads, so a step that fails is repeated while no write is possible.
func (n *Node) checkLog(path string, pace func(int) error) error {
	l, step := n.stores.file, n.checkBoltStep
	if _, bolt := storageOf(n.cfg.Env).(boltStorage); !bolt {
		step = n.checkOtherLog
	}
	for from := uint64(0); ; {
		next, bytes, err := step(path, from)
		if err != nil {
			l.writing.Lock()
			next, bytes, err = step(path, from)
			l.writing.Unlock()
		}
		if err == nil {
			err = pace(bytes)
		}
		if from = next; err != nil || next == 0 {
			return err
		}
	}
}

// checkBoltStep checks entries from an index on. It returns the index for the next step, or 0 at the end of the log. That
// index is the last checked one, so that no gap between two steps is missed.
func (n *Node) checkBoltStep(path string, from uint64) (next uint64, bytes int, err error) {
	last := n.stores.file.last.Load()
	file, err := n.cfg.Env.FS.OpenFile(path, os.O_RDONLY|env.Uncached, 0)
	if err != nil {
		return 0, 0, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return 0, 0, err
	}
	blocks, seen := &blockReader{file: file, blocks: make(map[int64][]byte)}, uint64(0)
	c := &boltChecker{file: blocks, size: info.Size(), seen: make(map[uint64]bool), from: uint64Bytes(from)}
	c.visit = func(key, value []byte) error {
		if len(key) != 8 {
			return fmt.Errorf("the key after entry %d has %d bytes", seen, len(key))
		}
		index := binary.BigEndian.Uint64(key)
		// Compaction removes only the start of the log, and only what a snapshot contains.
		if seen > 0 && index != seen+1 || seen == 0 && index != from && index > n.snapshots.covered.Load()+1 {
			return fmt.Errorf("entries before %d are missing", index)
		}
		var entry raft.Log
		if err := codec.NewDecoderBytes(value, new(codec.MsgpackHandle)).Decode(&entry); err != nil {
			return fmt.Errorf("log entry %d cannot be decoded: %w", index, err)
		}
		if err := checkEntry(index, &entry); err != nil {
			return err
		}
		if seen = index; blocks.bytes >= scrubStepBytes && index > from {
			return errStepDone
		}
		return nil
	}
	switch err := c.check(); {
	case errors.Is(err, errStepDone):
		return seen, blocks.bytes, nil
	case err != nil:
		return 0, 0, err
	case seen < last && (seen > 0 || last >= from && last > n.snapshots.covered.Load()):
		return 0, 0, fmt.Errorf("the log ends at entry %d instead of %d", seen, last)
	}
	return 0, blocks.bytes, nil
}

// checkOtherLog checks a log of another [Storage] in one step, by opening it a second time.
func (n *Node) checkOtherLog(path string, _ uint64) (next uint64, bytes int, err error) {
	want, err := n.stores.file.LastIndex()
	if err != nil {
		return 0, 0, err
	}
	log, err := storageOf(n.cfg.Env).OpenLog(uncachedFS{n.cfg.Env.FS}, path, true)
	if err != nil {
		return 0, 0, err
	}
	defer log.Close()
	if last, err := log.LastIndex(); err != nil || last < want {
		return 0, 0, errors.Join(err, fmt.Errorf("the log ends at entry %d instead of %d", last, want))
	}
	return 0, 0, nil
}

// rewriteLog replaces the log file by a new one. It contains all entries after the index covered, which a good snapshot
// ends with, and some readable entries before. The newest entries come from the cache.
func (n *Node) rewriteLog(path string, covered uint64) error {
	l, e := n.stores.file, n.cfg.Env
	l.writing.Lock()
	defer l.writing.Unlock()
	var entries []*raft.Log
	for index, bytes := l.last.Load(), 0; index > covered || index > 0 && len(entries) < rewrittenEntriesMax && bytes < rewrittenBytesMax; index-- {
		entry := new(raft.Log)
		if err := n.stores.log.GetLog(index, entry); err != nil && index > covered {
			return fmt.Errorf("entry %d is unreadable and not in a snapshot yet: %w", index, err)
		} else if err != nil {
			break
		}
		entries, bytes = append(entries, entry), bytes+len(entry.Data)
	}
	slices.Reverse(entries)
	l.replacing.Lock()
	defer l.replacing.Unlock()
	file := l.inner.(LogFile)
	err := replaceFile(e, path, l.guard, &file, func(name string) (LogFile, error) { return storageOf(e).OpenLog(e.FS, name, false) },
		func(log LogFile) error { return log.StoreLogs(entries) })
	l.inner = file
	l.damaged.Store(err != nil)
	return err
}

// blockReader reads each block of a file only once. The check of a bolt page needs many small reads.
type blockReader struct {
	file   io.ReaderAt
	blocks map[int64][]byte
	bytes  int // read from the file
}

// ReadAt implements io.ReaderAt.
func (r *blockReader) ReadAt(p []byte, at int64) (int, error) {
	start, skip := at-at%blockBytes, int(at%blockBytes)
	if skip+len(p) > blockBytes {
		r.bytes += len(p)
		return r.file.ReadAt(p, at)
	}
	block := r.blocks[start]
	if block == nil {
		block = make([]byte, blockBytes)
		if _, err := r.file.ReadAt(block, start); err != nil {
			return 0, err
		}
		r.blocks[start], r.bytes = block, r.bytes+blockBytes
	}
	return copy(p, block[skip:]), nil
}
