package quoratetest

import (
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/quorum/raftnode"
	"github.com/quorate/quorate/quorum/raftnode/simstorage"
)

// raftStorage ends a controller whose term or vote cannot be written, and hides the error from the raft library. The
// library would panic, which ends the whole test. A real process exits before the library receives the error.
type raftStorage struct {
	simstorage.Storage
	fail func(error) // afterwards, nothing that the controller does has an effect
}

// OpenTable implements raftnode.Storage.
func (s raftStorage) OpenTable(files env.FS, path string, readOnly bool) (raftnode.Table, error) {
	inner, err := s.Storage.OpenTable(files, path, readOnly)
	return raftTable{inner, s.fail}, err
}

type raftTable struct {
	raftnode.Table
	fail func(error)
}

// Set implements raftnode.Table.
func (t raftTable) Set(pairs ...raftnode.Pair) error {
	if err := t.Table.Set(pairs...); err != nil {
		t.fail(err)
	}
	return nil
}
