package log

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/quorate/quorate/internal/env"
)

// A snapshot contains the state of the idempotent and transactional producers. It has Kafka's format
// (ProducerStateManager.PID_SNAPSHOT_MAP_SCHEMA), big endian:
//
//   - version (int16), CRC-32C of the following bytes (uint32), number of entries (int32)
//   - for each entry: producer id (int64), epoch (int16), last sequence (int32), last offset (int64), offset delta
//     (int32), timestamp (int64), coordinator epoch (int32), first offset of the open transaction (int64)
//
// Entries are ordered by producer id. The timestamp is the broker's time, not the record's. Otherwise, a producer of
// records with old timestamps would expire at once.
//
// Kafka writes only the last batch of each producer. This log writes one entry for each remembered batch, oldest first.
// Kafka can read such a snapshot and uses the last entry of each producer. The other entries are needed because a
// producer may send all its unacknowledged batches again after a restart of the broker, and the log must recognise each
// of them.
const (
	snapshotVersion     = 1
	snapshotHeaderBytes = 2 + 4 + 4
	snapshotEntryBytes  = 8 + 2 + 4 + 8 + 4 + 8 + 4 + 8
	atSnapshotCRC       = 2
	atSnapshotCount     = 6

	noSequence    int32 = -1
	noOffset      int64 = -1
	noCoordinator int32 = -1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errSnapshot = errors.New("log: not a producer snapshot")

func (p *producers) marshal() []byte {
	ids := slices.Sorted(maps.Keys(p.byID))
	b := make([]byte, snapshotHeaderBytes, snapshotHeaderBytes+len(ids)*snapshotEntryBytes)
	binary.BigEndian.PutUint16(b, snapshotVersion)
	for _, id := range ids {
		e := p.byID[id]
		if e.count == 0 {
			b = e.appendSnapshot(b, id, producerBatch{lastSequence: noSequence, lastOffset: noOffset})
		}
		for _, batch := range e.remembered() {
			b = e.appendSnapshot(b, id, batch)
		}
	}
	binary.BigEndian.PutUint32(b[atSnapshotCount:], uint32((len(b)-snapshotHeaderBytes)/snapshotEntryBytes))
	binary.BigEndian.PutUint32(b[atSnapshotCRC:], crc32.Checksum(b[atSnapshotCount:], castagnoli))
	return b
}

func (e *producerEntry) appendSnapshot(b []byte, id int64, batch producerBatch) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(id))
	b = binary.BigEndian.AppendUint16(b, uint16(e.epoch))
	b = binary.BigEndian.AppendUint32(b, uint32(batch.lastSequence))
	b = binary.BigEndian.AppendUint64(b, uint64(batch.lastOffset))
	b = binary.BigEndian.AppendUint32(b, uint32(batch.offsetDelta))
	b = binary.BigEndian.AppendUint64(b, uint64(e.lastMs))
	b = binary.BigEndian.AppendUint32(b, uint32(e.coordinator))
	return binary.BigEndian.AppendUint64(b, uint64(e.transaction))
}

// unmarshal replaces the state of the producers by the content of a snapshot.
func (p *producers) unmarshal(b []byte) error {
	if len(b) < snapshotHeaderBytes || binary.BigEndian.Uint16(b) != snapshotVersion ||
		binary.BigEndian.Uint32(b[atSnapshotCRC:]) != crc32.Checksum(b[atSnapshotCount:], castagnoli) {
		return errSnapshot
	}
	n := int(int32(binary.BigEndian.Uint32(b[atSnapshotCount:])))
	b = b[snapshotHeaderBytes:]
	if n < 0 || len(b) != n*snapshotEntryBytes {
		return errSnapshot
	}
	p.byID = nil
	for ; n > 0; n-- {
		e := p.entry(int64(binary.BigEndian.Uint64(b)))
		e.epoch = int16(binary.BigEndian.Uint16(b[8:]))
		last := producerBatch{
			lastSequence: int32(binary.BigEndian.Uint32(b[10:])),
			lastOffset:   int64(binary.BigEndian.Uint64(b[14:])),
			offsetDelta:  int32(binary.BigEndian.Uint32(b[22:])),
		}
		if last.lastSequence != noSequence {
			e.add(last)
		}
		e.lastMs = int64(binary.BigEndian.Uint64(b[26:]))
		e.coordinator = int32(binary.BigEndian.Uint32(b[34:]))
		e.transaction = int64(binary.BigEndian.Uint64(b[38:]))
		b = b[snapshotEntryBytes:]
	}
	return nil
}

// save writes the producers' state to a snapshot file. The file name contains p.end, the offset after the last batch
// that the state includes. If the newest snapshot already has this offset, save does nothing. The file is not synced:
// after a crash, an incomplete snapshot has a wrong checksum, and the state is restored from the log.
func (p *producers) save(f env.FS, dir string) error {
	if p.snapshotEnd == p.end || p.blind {
		return nil
	}
	path := segmentPath(dir, p.end, kindSnapshot)
	file, err := f.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return storage("create", path, err)
	}
	_, err = file.Write(p.marshal())
	if cerr := file.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return storage("write", path, err)
	}
	p.snapshotEnd = p.end
	return nil
}

// restore loads the newest valid snapshot between the offsets from and limit (inclusive). snapshots contains the
// offsets of all snapshots in ascending order. If a snapshot is invalid, restore removes it and tries the next older
// one. If there is no valid snapshot, the state of the producers is empty.
func (p *producers) restore(f env.FS, dir string, snapshots []int64, from, limit int64) error {
	p.byID, p.verifying, p.end, p.snapshotEnd, p.blind = nil, nil, from, -1, false
	for _, offset := range slices.Backward(snapshots) {
		if offset > limit || offset < from {
			continue
		}
		path := segmentPath(dir, offset, kindSnapshot)
		data, err := env.ReadFile(f, path)
		if err != nil && !isUnreadable(err) {
			return storage("read", path, err)
		}
		if err := p.unmarshal(data); err != nil {
			if err := removeIfThere(f, path); err != nil {
				return err
			}
			continue
		}
		p.end, p.snapshotEnd = offset, offset
		return nil
	}
	return nil
}

// removeIfThere removes a file. A missing file is not an error.
func removeIfThere(f env.FS, path string) error {
	if err := f.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return storage("remove", path, err)
	}
	return nil
}
