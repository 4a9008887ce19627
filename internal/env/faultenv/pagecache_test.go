package faultenv_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// unsyncedFS omits the syncs of the operating system, which would only slow the test down.
type unsyncedFS struct{ env.FS }

type unsyncedFile struct{ env.File }

func (unsyncedFS) SyncDir(string) error { return nil }
func (unsyncedFile) Sync() error        { return nil }

func (u unsyncedFS) OpenFile(name string, flag int, perm os.FileMode) (env.File, error) {
	f, err := u.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

// randomCall returns a call that changes or syncs something below root. It may fail.
func randomCall(draw *rand.Rand, root string) func(env.FS) error {
	dirs := []string{root, root + "/d", root + "/e"}
	dir, sub, otherSub := dirs[draw.IntN(3)], dirs[1+draw.IntN(2)], dirs[1+draw.IntN(2)]
	name, other := fmt.Sprint(dir, "/", draw.IntN(3)), fmt.Sprint(dir, "/", draw.IntN(3))
	data, at := fmt.Append(nil, draw.Int32()), draw.Int64N(20)
	with := func(flag int, use func(env.File) error) func(env.FS) error {
		return func(files env.FS) error {
			f, err := files.OpenFile(name, flag|os.O_CREATE, 0o600)
			if err != nil {
				return err
			}
			return errors.Join(use(f), f.Close())
		}
	}
	write := func(f env.File) error { _, err := f.Write(data); return err }
	calls := []func(env.FS) error{
		with(os.O_WRONLY|os.O_APPEND, write), with(os.O_WRONLY|os.O_TRUNC, write), with(os.O_RDWR, write),
		with(os.O_RDWR, func(f env.File) error { _, err := f.WriteAt(data, at); return err }),
		with(os.O_RDWR, func(f env.File) error { return f.Truncate(at) }),
		with(os.O_RDONLY, env.File.Sync), with(os.O_RDWR, env.File.Sync),
		func(files env.FS) error { return files.SyncDir(dir) },
		func(files env.FS) error { return files.MkdirAll(sub, 0o700) },
		func(files env.FS) error { return files.Rename(name, other) },
		func(files env.FS) error { return files.Remove(name) },
		func(files env.FS) error {
			if exists, _ := env.Exists(files, otherSub); exists {
				return files.RemoveAll(sub)
			}
			return files.Rename(sub, otherSub)
		},
	}
	return calls[draw.IntN(len(calls))]
}

// tree adds the content of all files below dir to found.
func tree(t *testing.T, files env.FS, dir string, found map[string]string) map[string]string {
	entries, err := files.ReadDir(dir)
	must(t, err)
	for _, e := range entries {
		name := filepath.Join(dir, e.Name())
		if found[name] = "directory"; e.IsDir() {
			tree(t, files, name, found)
			continue
		}
		data, err := env.ReadFile(files, name)
		must(t, err)
		found[name] = string(data)
	}
	return found
}

// After the same calls, a loss of power leaves the same in real files as on a Disk.
func TestPageCacheLosesWhatADiskLoses(t *testing.T) {
	for seed := range uint64(20) {
		home, draw := t.TempDir(), rand.New(rand.NewPCG(seed, 0))
		root, disk, files := home+"/data", faultenv.NewDisk(), unsyncedFS{env.OS("").FS}
		open := func() *faultenv.PageCache { return faultenv.NewPageCache(files, root, home+"/cache") }
		must(t, errors.Join(env.MakeDir(disk, root, 0o700), os.Mkdir(root, 0o700), open().Boot()))
		for n := 1; n <= 200; n++ {
			call := randomCall(draw, root)
			if want, got := call(disk), call(open()); (want == nil) != (got == nil) {
				t.Fatalf("seed %d, call %d: %v, want %v", seed, n, got, want)
			}
			if n%50 != 0 {
				continue
			}
			before, _ := env.ReadFile(open(), faultenv.BootIDFile)
			disk.PowerOff(nil)
			must(t, open().PowerOff())
			if want, got := tree(t, disk, root, map[string]string{}), tree(t, files, root, map[string]string{}); !maps.Equal(got, want) {
				t.Fatalf("seed %d, after call %d:\n%q, want\n%q", seed, n, got, want)
			}
			if after, err := env.ReadFile(open(), faultenv.BootIDFile); err != nil || string(after) == string(before) {
				t.Fatalf("the boot id is %q before and %q after: %v", before, after, err)
			}
		}
	}
}
