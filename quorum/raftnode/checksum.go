package raftnode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"
)

// errChecksum is wrapped by the errors for data whose checksum is wrong.
var errChecksum = errors.New("the checksum does not match")

// isDamaged reports whether a read has failed because of the content of the file.
func isDamaged(err error) bool { return errors.Is(err, errChecksum) || errors.Is(err, errBoltDamaged) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// boltLog is the raft library's bolt log store with a checksum for each entry. Bolt itself checks only its meta pages.
// Without the checksum, an entry with a changed bit would be applied and replicated like any other.
//
// The checksum is stored in the entry's Extensions field, and only on disk: each write sets the field and each read
// clears it. Entries without a checksum were written by an older release.
type boltLog struct{ *raftboltdb.BoltStore }

// GetLog implements raft.LogStore.
func (l boltLog) GetLog(index uint64, log *raft.Log) error {
	log.Extensions = nil
	switch err := l.BoltStore.GetLog(index, log); {
	case err == raft.ErrLogNotFound, errors.Is(err, bbolterrors.ErrDatabaseNotOpen):
		return err
	case err != nil:
		return fmt.Errorf("raftnode: log entry %d is %w: %w", index, errBoltDamaged, err)
	}
	return checkEntry(index, log)
}

// checkEntry checks the index and the checksum of an entry from the disk, and removes the checksum.
func checkEntry(index uint64, log *raft.Log) error {
	sum := log.Extensions
	log.Extensions = nil
	if len(sum) == 0 && log.Index == index {
		return nil
	}
	if log.Index != index || string(sum) != string(entrySum(log)) {
		return fmt.Errorf("raftnode: log entry %d is damaged: %w", index, errChecksum)
	}
	return nil
}

// coveredLog is a log store that returns raft.ErrLogNotFound for a damaged entry if a snapshot includes this entry. The
// raft library then sends the snapshot to a follower that needs the entry. If coveredLog returned the checksum error,
// the library would send nothing to this follower as long as this node leads.
type coveredLog struct {
	raft.LogStore
	// covered returns the last index of the newest valid snapshot. It may be called from any goroutine.
	covered func() uint64
}

// IsMonotonic implements raft.MonotonicLogStore with the value of the inner store.
func (l coveredLog) IsMonotonic() bool { return isMonotonic(l.LogStore) }

// GetLog implements raft.LogStore.
func (l coveredLog) GetLog(index uint64, log *raft.Log) error {
	err := l.LogStore.GetLog(index, log)
	if isDamaged(err) && index <= l.covered() {
		return raft.ErrLogNotFound // exactly this value, because the library compares it
	}
	return err
}

// StoreLog implements raft.LogStore.
func (l boltLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. It does not change the given entries, because the raft library sends them to
// followers.
func (l boltLog) StoreLogs(logs []*raft.Log) error {
	copies, summed := make([]raft.Log, len(logs)), make([]*raft.Log, len(logs))
	for i, log := range logs {
		copies[i] = raft.Log{Index: log.Index, Term: log.Term, Type: log.Type, Data: log.Data, AppendedAt: log.AppendedAt}
		copies[i].Extensions = entrySum(log)
		summed[i] = &copies[i]
	}
	return l.BoltStore.StoreLogs(summed)
}

// entrySum returns the checksum of an entry. It does not include the field AppendedAt, which is only informative.
func entrySum(log *raft.Log) []byte {
	var head [17]byte
	binary.BigEndian.PutUint64(head[:], log.Index)
	binary.BigEndian.PutUint64(head[8:], log.Term)
	head[16] = byte(log.Type)
	return binary.BigEndian.AppendUint32(nil, crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, log.Data))
}

// keyStableSum is the key for the checksum of the term and the vote. Its value also contains the number of the bolt
// transaction that wrote it. If an older release, which writes no checksum, has changed the file later, the number is
// outdated and the checksum is ignored.
var keyStableSum = []byte("Sum")

// checkStable returns an error if the term and the vote do not match their checksum. In a transaction that writes, it
// must be called before the first write.
func checkStable(tx *bbolt.Tx) error {
	b := tx.Bucket(stableBucket)
	if b == nil {
		return nil // the file is open for reading, and nothing was ever written
	}
	newest := tx.ID() // the last transaction that wrote
	if tx.Writable() {
		newest--
	}
	sum := b.Get(keyStableSum)
	if sum == nil || len(sum) == 12 && binary.BigEndian.Uint64(sum) != uint64(newest) {
		return nil
	}
	if len(sum) != 12 || binary.BigEndian.Uint32(sum[8:]) != stableSum(tx) {
		return fmt.Errorf("%w: term and vote: %w", errBoltDamaged, errChecksum)
	}
	return nil
}

// sumStable writes the checksum of the term and the vote. It must be the last write of a transaction.
func sumStable(tx *bbolt.Tx) error {
	sum := binary.BigEndian.AppendUint64(nil, uint64(tx.ID()))
	return tx.Bucket(stableBucket).Put(keyStableSum, binary.BigEndian.AppendUint32(sum, stableSum(tx)))
}

func stableSum(tx *bbolt.Tx) uint32 {
	var all []byte
	for _, key := range [][]byte{keyCurrentTerm, keyLastVoteTerm, keyLastVoteCand} {
		value := tx.Bucket(stableBucket).Get(key)
		all = binary.BigEndian.AppendUint32(all, uint32(len(value)))
		all = append(all, value...)
	}
	return crc32.Checksum(all, castagnoli)
}
