package migrate

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/kraft"
)

const (
	// batchBytesMax limits a batch that is read. Kafka's metadata batches have at most 8 MiB, and no segment of a
	// partition is read that a coordinator has not written.
	batchBytesMax = 256 << 20
	bufferBytes   = 256 << 10
)

// logFile matches the names in the directory of a log that begin with an offset. A snapshot also has an epoch.
var logFile = regexp.MustCompile(`^(\d{20})(?:-(\d{10}))?\.(log|index|timeindex|snapshot|checkpoint)$`)

// eachBatch calls f for each batch of a file, after it has checked the checksum. The batch is valid only during the
// call. Errors name the file and the position.
func eachBatch(files env.FS, path string, f func(recordbatch.Batch) error) error {
	file, err := files.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	r := bufio.NewReaderSize(file, int(min(bufferBytes, info.Size()+recordbatch.HeaderBytes)))
	var b recordbatch.Batch
	for at := int64(0); at < info.Size(); at += int64(len(b)) {
		if b, err = readBatch(r, b, info.Size()-at); err == nil {
			err = f(b)
		}
		if err != nil {
			return fmt.Errorf("%s, at byte %d: %w", path, at, err)
		}
	}
	return nil
}

// readBatch reads the next batch into the memory of b. left is the number of bytes up to the end of the file.
func readBatch(r *bufio.Reader, b recordbatch.Batch, left int64) (recordbatch.Batch, error) {
	if left < recordbatch.HeaderBytes {
		return nil, errors.New("the file is incomplete: it ends within the header of a batch")
	}
	header, err := r.Peek(recordbatch.HeaderBytes)
	if err != nil {
		return nil, err
	}
	size, err := recordbatch.SizeOf(header)
	if err == nil && int64(size) > min(left, batchBytesMax) {
		return nil, fmt.Errorf("the file is damaged or incomplete: a batch has the length %d, and %d bytes are left", size, left)
	}
	if err == nil {
		b = slices.Grow(b[:0], size)[:size]
		if _, err := io.ReadFull(r, b); err != nil {
			return nil, err
		}
		err = b.Check()
	}
	if err != nil {
		return nil, fmt.Errorf("the file is damaged: %w", err)
	}
	return b, nil
}

func eachRecord(b recordbatch.Batch, f func(recordbatch.Record) error) error {
	r := recordbatch.NewReader(b)
	defer r.Close()
	for r.Next() {
		if err := f(r.Record); err != nil {
			return fmt.Errorf("offset %d: %w", r.Record.Offset, err)
		}
	}
	return r.Err()
}

// kafkaLog is the content of Kafka's directory __cluster_metadata-0. All its records count as committed, as they would
// if this controller won the next election.
type kafkaLog struct {
	*kafkaState
	// end is the offset after the last record, and epoch is the leader epoch of that record.
	end, epoch int64
	// knownEpoch is the epoch in the file quorum-state, or -1 without that file.
	knownEpoch int64
	timeMs     int64
	// voters are those of the last control record that replaces them. staticVoters apply if there is no such record.
	voters, staticVoters []kraft.Voter

	files env.FS
	dir   string
	// done is called with the size of each batch.
	done func(bytes int)
}

// numbered is a file with an offset in its name.
type numbered struct {
	path          string
	offset, epoch int64
	size          int64
}

// readKafkaLog replays the newest snapshot and the records after it. It checks all segments.
func readKafkaLog(files env.FS, dir string, progress Progress) (*kafkaLog, error) {
	byKind, err := listLog(files, dir)
	if err != nil {
		return nil, err
	}
	snapshots, segments := byKind["checkpoint"], byKind["log"]
	snapshots = snapshots[max(0, len(snapshots)-1):]
	var read, total int64
	for _, f := range slices.Concat(snapshots, segments) {
		total += f.size
	}
	l := &kafkaLog{kafkaState: newKafkaState(), knownEpoch: -1, files: files, dir: dir, done: func(bytes int) {
		read += int64(bytes)
		progress("reading Kafka's metadata log", read, total)
	}}
	for _, s := range snapshots {
		if err := l.readSnapshot(s); err != nil {
			return nil, err
		}
	}
	if err := l.readSegments(segments); err != nil {
		return nil, err
	}
	if err := l.readQuorumState(); err != nil {
		return nil, err
	}
	return l, l.checkComplete(byKind)
}

// listLog returns the files in the directory of a log by their suffix, in the order of their offsets.
func listLog(files env.FS, dir string) (map[string][]numbered, error) {
	entries, err := files.ReadDir(dir)
	byKind := map[string][]numbered{}
	for _, entry := range entries {
		m := logFile.FindStringSubmatch(entry.Name())
		if m == nil || (m[3] == "checkpoint") != (m[2] != "") {
			continue
		}
		f := numbered{path: filepath.Join(dir, entry.Name())}
		f.offset, _ = strconv.ParseInt(m[1], 10, 63) // a larger number becomes the largest one
		f.epoch, _ = strconv.ParseInt(m[2], 10, 31)
		if m[3] == "log" || m[3] == "checkpoint" {
			info, err := files.Stat(f.path)
			if err != nil {
				return nil, err
			}
			f.size = info.Size()
		}
		byKind[m[3]] = append(byKind[m[3]], f)
	}
	return byKind, err
}

// readSnapshot loads a snapshot. The snapshot with the offset 0 is the result of formatting. Its metadata records are
// only the input for the first active controller, which has written them to the log.
func (l *kafkaLog) readSnapshot(s numbered) error {
	var next int64
	var first, last kraft.ControlType
	err := eachBatch(l.files, s.path, func(b recordbatch.Batch) error {
		if b.BaseOffset() != next || last == kraft.ControlSnapshotFooter {
			return fmt.Errorf("the file is damaged: a batch begins at offset %d, after %d records", b.BaseOffset(), next)
		}
		next = b.NextOffset()
		l.done(len(b))
		return eachRecord(b, func(r recordbatch.Record) (err error) {
			if last = 0; b.IsControl() {
				last, err = l.control(r)
			} else if s.offset > 0 {
				err = l.replay(s.offset-1, r.Value)
			}
			if r.Offset == 0 {
				first = last
			}
			return err
		})
	})
	if err == nil && (first != kraft.ControlSnapshotHeader || last != kraft.ControlSnapshotFooter) {
		return fmt.Errorf("%s is incomplete: it lacks the header or the footer of a snapshot", s.path)
	}
	l.end, l.epoch = s.offset, s.epoch
	return err
}

func (l *kafkaLog) control(r recordbatch.Record) (kraft.ControlType, error) {
	c, err := kraft.DecodeControl(r.Key, r.Value)
	switch l.timeMs = max(l.timeMs, c.TimeMs); c.Type {
	case kraft.ControlVoters:
		l.voters = c.Voters
	case kraft.ControlLeaderChange:
		l.staticVoters = c.Voters
	}
	return c.Type, err
}

// readSegments replays the records after the snapshot. Compaction never changes this log, so its offsets have no gaps.
func (l *kafkaLog) readSegments(segments []numbered) error {
	var next int64
	for i, s := range segments {
		if i == 0 {
			next = min(s.offset, l.end)
		}
		if s.offset != next {
			return fmt.Errorf("the log is incomplete: %s begins at offset %d, but the segment or snapshot before it ends at %d", s.path, s.offset, next)
		}
		err := eachBatch(l.files, s.path, func(b recordbatch.Batch) error {
			if b.BaseOffset() != next || b.Count() != b.LastOffsetDelta()+1 {
				return fmt.Errorf("the file is damaged: a batch has %d records from offset %d to %d, but offset %d is next", b.Count(), b.BaseOffset(), b.LastOffset(), next)
			}
			next = b.NextOffset()
			l.done(len(b))
			return l.replayBatch(b)
		})
		if err != nil {
			return err
		}
		if i == len(segments)-1 && next < l.end {
			return fmt.Errorf("the log is incomplete: %s ends at offset %d, before the snapshot at %d", s.path, next, l.end)
		}
	}
	return nil
}

func (l *kafkaLog) replayBatch(b recordbatch.Batch) error {
	if b.NextOffset() <= l.end {
		return nil
	}
	if int64(b.LeaderEpoch()) < l.epoch {
		return fmt.Errorf("the file is damaged: the leader epoch %d follows %d", b.LeaderEpoch(), l.epoch)
	}
	from := l.end
	l.end, l.epoch, l.timeMs = b.NextOffset(), int64(b.LeaderEpoch()), max(l.timeMs, b.MaxTimestamp())
	return eachRecord(b, func(r recordbatch.Record) (err error) {
		switch {
		case r.Offset < from:
		case b.IsControl():
			_, err = l.control(r)
		default:
			err = l.replay(r.Offset, r.Value)
		}
		return err
	})
}

// readQuorumState reads the file with the epoch and the vote. With kraft.version 0, it also contains the voters.
func (l *kafkaLog) readQuorumState() error {
	path := filepath.Join(l.dir, "quorum-state")
	data, err := env.ReadFile(l.files, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var state struct {
		LeaderEpoch   int32
		CurrentVoters []struct{ VoterID int32 }
	}
	if err == nil {
		err = json.Unmarshal(data, &state)
	}
	if l.knownEpoch = int64(state.LeaderEpoch); err == nil && l.knownEpoch < l.epoch {
		err = fmt.Errorf("it has the epoch %d, but the log ends with the later epoch %d: one of them is damaged", l.knownEpoch, l.epoch)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if len(state.CurrentVoters) > 0 {
		l.staticVoters = nil
	}
	for _, v := range state.CurrentVoters {
		l.staticVoters = append(l.staticVoters, kraft.Voter{ID: v.VoterID})
	}
	return nil
}

// checkComplete returns an error if another file shows that the log was longer. Kafka takes a snapshot of the producers
// at the end of the log when it stops, and stores the first offset of each epoch.
func (l *kafkaLog) checkComplete(byKind map[string][]numbered) error {
	segments := byKind["log"]
	if len(segments) == 0 {
		if l.knownEpoch >= 0 {
			return fmt.Errorf("the log is incomplete: %s has no segment", l.dir)
		}
		return nil // Kafka has not run since the directory was formatted or exported
	}
	last := segments[len(segments)-1]
	for _, f := range slices.Concat(byKind["index"], byKind["timeindex"]) {
		if f.offset > last.offset {
			return fmt.Errorf("the log is incomplete: %s exists, but %020d.log is missing", f.path, f.offset)
		}
	}
	later := byKind["snapshot"]
	path := filepath.Join(l.dir, "leader-epoch-checkpoint")
	epochs, _ := env.ReadFile(l.files, path) // Kafka can build this file again
	for line := range strings.Lines(string(epochs)) {
		f := numbered{path: path}
		if n, _ := fmt.Sscanf(line, "%d %d\n", &f.epoch, &f.offset); n == 2 {
			later = append(later, f)
		}
	}
	for _, f := range later {
		if f.offset > l.end {
			return fmt.Errorf("the log is incomplete: %s ends at offset %d, but %s shows that the log has reached %d", last.path, l.end, f.path, f.offset)
		}
	}
	return nil
}
