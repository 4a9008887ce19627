package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/quorate/quorate/internal/env"
)

// replacementSuffix ends the name of a store's file that is not complete yet, or is a copy for a check.
const replacementSuffix = ".new"

// tableKeys are all keys of the table with the votes.
var tableKeys = [][]byte{keyCurrentTerm, keyLastVoteTerm, keyLastVoteCand, keyNothingHeld, keyOwner, keyIncarnations}

// mirroredTable is a Table with a copy of its values in memory. Damage to the file then cannot change a term or a vote of
// the running node, and the file can be written again.
type mirroredTable struct {
	mu     sync.Mutex // held during writes
	file   Table
	values map[string][]byte
}

func mirror(file Table) (*mirroredTable, error) {
	t := &mirroredTable{file: file, values: make(map[string][]byte)}
	for _, key := range tableKeys {
		switch value, err := file.Get(key); {
		case err == nil:
			t.values[string(key)] = value
		case !errors.Is(err, ErrKeyNotFound):
			return nil, errors.Join(err, file.Close())
		}
	}
	return t, nil
}

// Get implements Table.
func (t *mirroredTable) Get(key []byte) ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	value, ok := t.values[string(key)]
	if !ok {
		return nil, ErrKeyNotFound
	}
	return append([]byte{}, value...), nil
}

// Set implements Table.
func (t *mirroredTable) Set(pairs ...Pair) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.file.Set(pairs...); err != nil {
		return err
	}
	for _, p := range pairs {
		t.values[string(p.Key)] = bytes.Clone(p.Value)
	}
	return nil
}

// Close implements Table.
func (t *mirroredTable) Close() error { return t.file.Close() }

// check returns an error if the next start would refuse the file on the disk, or read other values. The open file is
// locked, so check opens a copy.
func (t *mirroredTable) check(e *env.Env, path string) error {
	t.mu.Lock()
	data, err := env.ReadFile(uncachedFS{e.FS}, path)
	want := t.pairs()
	t.mu.Unlock()
	if err != nil {
		return err
	}
	copied := path + replacementSuffix
	defer e.FS.RemoveAll(copied) // the next check replaces a file that remains
	if env.WriteFileAtomic(e.FS, copied, data, storeFileMode) != nil {
		return nil // a full disk is no damage
	}
	table, err := storageOf(e).OpenTable(e.FS, copied, true)
	if err != nil {
		return err
	}
	defer table.Close()
	for _, p := range want {
		if value, err := table.Get(p.Key); err != nil || !bytes.Equal(value, p.Value) {
			return fmt.Errorf("the value of %s has changed", p.Key)
		}
	}
	return nil
}

// pairs returns all values. The caller holds t.mu.
func (t *mirroredTable) pairs() (out []Pair) {
	for key, value := range t.values {
		out = append(out, Pair{[]byte(key), value})
	}
	return out
}

// rewrite replaces the file by a new one with the values in memory.
func (t *mirroredTable) rewrite(e *env.Env, path string, g *guard) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return replaceFile(e, path, g, &t.file, func(name string) (Table, error) { return storageOf(e).OpenTable(e.FS, name, false) },
		func(table Table) error { return table.Set(t.pairs()...) })
}

// replaceFile creates a store under a temporary name, fills it, and renames it to path. It then closes the store in
// current, and puts the new one there. After a crash, path is the old file or the complete new one.
func replaceFile[S interface{ Close() error }](e *env.Env, path string, g *guard, current *S, open func(name string) (S, error), fill func(S) error) error {
	name := path + replacementSuffix
	if err := e.FS.RemoveAll(name); err != nil {
		return err
	}
	next, err := open(name)
	if err != nil {
		return err
	}
	if err = fill(next); err == nil {
		e.At(pointReplace)
		err = e.FS.Rename(name, path)
	}
	if err != nil {
		return errors.Join(err, next.Close(), e.FS.RemoveAll(name))
	}
	_ = (*current).Close() // its file is damaged and has no name any more
	*current = next
	// Later writes would be lost with the new name, so an error ends the process.
	return g.write(callSyncDir, func() error { return e.FS.SyncDir(filepath.Dir(path)) })
}
