package log

import (
	"encoding/binary"
)

// offsetEntryBytes is the size of an entry of the offset index: the offset relative to the segment's base (int32) and
// the position in the file (int32), big endian (Kafka: OffsetIndex).
const offsetEntryBytes = 8

// offsetIndex maps offsets to positions in the .log file. An entry contains the last offset of a batch and the position
// at which the batch starts.
type offsetIndex struct{ sparseIndex }

func (x *offsetIndex) add(h *handles, relative, position int32) error {
	var e [offsetEntryBytes]byte
	binary.BigEndian.PutUint32(e[:], uint32(relative))
	binary.BigEndian.PutUint32(e[4:], uint32(position))
	return x.sparseIndex.add(h, e[:])
}

type offsetEntry struct{ relative, position int32 }

func readOffsetEntry(e []byte) offsetEntry {
	return offsetEntry{int32(binary.BigEndian.Uint32(e)), int32(binary.BigEndian.Uint32(e[4:]))}
}

// before returns the entry of the last indexed batch that ends at or before the relative offset and begins at or before
// the position limit. ok is false if there is no such batch.
func (x *offsetIndex) before(h *handles, relative int32, limit int64) (e offsetEntry, ok bool, err error) {
	_, p, err := x.floor(h, func(entry []byte) bool {
		e := readOffsetEntry(entry)
		return e.relative <= relative && int64(e.position) <= limit
	})
	if p == nil {
		return offsetEntry{}, false, err
	}
	return readOffsetEntry(p), true, nil
}

// ends returns the first entry, the last entry and the number of entries.
func (x *offsetIndex) ends(h *handles) (first, newest offsetEntry, n int, err error) {
	a, b, n, err := x.sparseIndex.ends(h)
	if n == 0 || err != nil {
		return offsetEntry{}, offsetEntry{}, 0, err
	}
	return readOffsetEntry(a), readOffsetEntry(b), n, nil
}

// truncate removes the entries of batches that end at or after the relative offset.
func (x *offsetIndex) truncate(h *handles, relative int32) error {
	n, _, err := x.floor(h, func(entry []byte) bool { return readOffsetEntry(entry).relative < relative })
	if err != nil {
		return err
	}
	return x.keep(h, n)
}
