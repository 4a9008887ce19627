package engine

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

func local(n byte, partitions ...int32) (list []image.LocalPartition) {
	for _, p := range partitions {
		list = append(list, image.LocalPartition{ID: image.PartitionID{Topic: metadatatest.TopicID(n), Partition: p}})
	}
	return list
}

// The list is used only if it is complete. A last line that was not written completely is ignored.
func TestUsedLogs(t *testing.T) {
	dir, here := t.TempDir(), image.UUID{7}
	path := filepath.Join(dir, usedLogsFile)
	open := func(directory image.UUID) *usedLogs {
		u := newUsedLogs(env.OS(""), dir, directory, slog.New(slog.DiscardHandler))
		u.load()
		return u
	}
	used, unused := image.PartitionID{Topic: metadatatest.TopicID(1), Partition: 4}, image.PartitionID{Topic: metadatatest.TopicID(1), Partition: 5}
	u := open(here)
	if u.neverUsed(0, unused) {
		t.Error("without a list a log may have been used")
	}
	if err := u.begin(0, nil, nil); err != nil {
		t.Fatal(err)
	}
	if err := u.add(u.missing(local(1, 4), local(2, 0))); err != nil {
		t.Fatal(err)
	}
	if missing := u.missing(local(1, 4, 5), local(2, 0)); len(missing) != 1 || missing[0].ID != unused {
		t.Errorf("missing %v", missing)
	}
	if u = open(here); u.neverUsed(0, used) || !u.neverUsed(0, unused) {
		t.Error("the list does not contain what was added")
	}
	if open(image.UUID{8}).neverUsed(0, unused) {
		t.Error("the list of another directory is used")
	}
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for i := range whole { // any changed byte, except the last one, which only removes the last line
		bad := bytes.Clone(whole)
		bad[i] ^= 0x15
		write(t, path, bad)
		if u := open(here); u.neverUsed(0, used) || i < len(whole)-1 && u.neverUsed(0, unused) {
			t.Errorf("byte %d of %d: the damaged list %q is used", i, len(whole), bad)
		}
	}
	for n := range whole { // truncated to any size
		write(t, path, whole[:n])
		if first := bytes.IndexByte(whole, '\n'); open(here).neverUsed(0, unused) != (n > first) {
			t.Errorf("truncated to %d bytes", n)
		}
	}

	// A new version of the file contains the assigned logs and the logs on disk.
	write(t, path, whole)
	u = open(here)
	if err := u.begin(0, []image.PartitionID{unused}, func(id image.PartitionID) bool { return id == used }); err != nil {
		t.Fatal(err)
	}
	if u = open(here); u.neverUsed(0, used) || u.neverUsed(0, unused) || !u.neverUsed(0, image.PartitionID{Topic: metadatatest.TopicID(2)}) {
		t.Errorf("%v", u.ids)
	}
}

// After an offline recovery the old list is ignored until all logs have been checked again, because earlier assignments
// may have returned.
func TestUsedLogsOfAnOlderLineageAreNoEvidence(t *testing.T) {
	dir, here := t.TempDir(), image.UUID{7}
	path, missing := filepath.Join(dir, usedLogsFile), image.PartitionID{Topic: metadatatest.TopicID(1)}
	open := func() *usedLogs {
		u := newUsedLogs(env.OS(""), dir, here, slog.New(slog.DiscardHandler))
		u.load()
		return u
	}
	write(t, path, appendLine(nil, "0 "+here.String())) // of a release without lineages
	u := open()
	if !u.neverUsed(0, missing) || u.neverUsed(1, missing) {
		t.Error("a list without a lineage must have lineage 0")
	}
	if err := u.begin(2, []image.PartitionID{{Topic: metadatatest.TopicID(3)}, {Topic: metadatatest.TopicID(2)}}, nil); err != nil {
		t.Fatal(err)
	}
	if u = open(); u.neverUsed(0, missing) || u.neverUsed(1, missing) || !u.neverUsed(2, missing) || u.neverUsed(3, missing) {
		t.Errorf("a list of lineage 2 is used for another lineage: %+v", u)
	}
	want := appendLine(appendLine(appendLine(nil, "1 "+here.String()+" 2"), lineOf(image.PartitionID{Topic: metadatatest.TopicID(2)})), lineOf(image.PartitionID{Topic: metadatatest.TopicID(3)}))
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("file %q, want %q, %v", got, want, err)
	}
}

// shortFS writes only half of the given data while it is full.
type shortFS struct {
	env.FS
	full, stuck bool
}

type shortFile struct {
	env.File
	fs *shortFS
}

func (s *shortFS) OpenFile(name string, flag int, perm fs.FileMode) (env.File, error) {
	f, err := s.FS.OpenFile(name, flag, perm)
	return shortFile{f, s}, err
}

func (f shortFile) Write(b []byte) (int, error) {
	if !f.fs.full {
		return f.File.Write(b)
	}
	n, err := f.File.Write(b[:len(b)/2])
	return n, errors.Join(syscall.ENOSPC, err)
}

func (f shortFile) Truncate(size int64) error {
	if f.fs.stuck {
		return syscall.EIO
	}
	return f.File.Truncate(size)
}

// An incomplete line is removed before the next one is written, so the list stays valid.
func TestUsedLogsAreWrittenAfterAFullDisk(t *testing.T) {
	dir, here := t.TempDir(), image.UUID{7}
	for _, stuck := range []bool{false, true} {
		e := env.OS("")
		disk := &shortFS{FS: e.FS}
		e.FS = disk
		u := newUsedLogs(e, dir, here, slog.New(slog.DiscardHandler))
		if err := u.begin(0, nil, nil); err != nil {
			t.Fatal(err)
		}
		disk.full, disk.stuck = true, stuck
		if err := u.add(local(1, 4)); !errors.Is(err, syscall.ENOSPC) || len(u.missing(local(1, 4))) != 1 {
			t.Errorf("full disk: %v, %v", err, u.ids)
		}
		disk.full, disk.stuck = false, false
		if err := u.add(local(2, 5)); err != nil {
			t.Fatal(err)
		}
		again := newUsedLogs(env.OS(""), dir, here, slog.New(slog.DiscardHandler))
		again.load()
		if again.neverUsed(0, local(2, 5)[0].ID) || !again.neverUsed(0, local(1, 4)[0].ID) {
			t.Errorf("stuck %v: the list is incomplete: %v %v", stuck, again.known, again.ids)
		}
	}
}

func write(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o644); err != nil {
		t.Fatal(err)
	}
}
