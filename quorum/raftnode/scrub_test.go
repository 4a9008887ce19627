package raftnode

import (
	"bytes"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/env"
)

func unpaced(int) error { return nil }

// startFilled starts a single node with a snapshot, and with entries before and after it. Most are not in the cache.
func startFilled(t *testing.T, entries int, tweak func(*Config)) (*cluster, *member) {
	c := newCluster(t, 1)
	c.tweak = func(cfg *Config) { cfg.CacheEntries = 4; tweak(cfg) }
	c.start()
	m := c.leader()
	for i := range entries {
		if c.commit(m, entryText(i)); i == entries/2 {
			if err := m.node.Snapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	return c, m
}

func entryText(i int) string { return fmt.Sprintf("entry %d;%s", i, strings.Repeat("x", 1500)) }

// change changes a file in place, so that the node that has it open sees the change.
func change(t *testing.T, path string, edit func([]byte)) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	edit(data)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := file.Write(data); err != nil {
		t.Fatal(err)
	}
}

// scrubAndRestart returns the damage that a scrub finds. It must be repaired, and the next start must have all entries.
func scrubAndRestart(t *testing.T, c *cluster, m *member, entries int) []Damage {
	t.Helper()
	found := m.node.Scrub(t.Context(), unpaced)
	for _, d := range found {
		if d.Unrepaired != nil {
			t.Fatalf("%s: %v: %v", d.Path, d.Err, d.Unrepaired)
		}
	}
	if again := m.node.Scrub(t.Context(), unpaced); len(again) > 0 {
		t.Fatalf("after the repair: %v", again)
	}
	c.commit(m, "after the scrub")
	c.stop(m)
	m.fsm = &listFSM{}
	c.start(m)
	c.allHave("after the scrub", m)
	for i := range entries {
		if !m.fsm.has(entryText(i)) {
			t.Fatalf("entry %d is lost after the repair of %v", i, found)
		}
	}
	return found
}

func TestScrubRepairsEachFile(t *testing.T) {
	const entries = 20
	replace := func(old, new string) func(*testing.T, string) {
		return func(t *testing.T, path string) {
			change(t, path, func(b []byte) { copy(b, bytes.ReplaceAll(b, []byte(old), []byte(new))) })
		}
	}
	remove := func(t *testing.T, path string) {
		if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
	}
	for name, d := range map[string]struct {
		file   string
		damage func(t *testing.T, path string)
	}{
		"entry in the snapshot":    {logFile, replace("entry 3;", "entry 4;")},
		"entry after the snapshot": {logFile, replace("entry 13;", "entry 14;")},
		"last entry":               {logFile, replace("entry 19;", "entry 18;")},
		"pages of the log":         {logFile, func(t *testing.T, path string) { change(t, path, func(b []byte) { clear(b[2*os.Getpagesize():]) }) }},
		"missing log":              {logFile, remove},
		"vote":                     {stableName, replace("n1:9292", "n2:9292")},
		"owner":                    {stableName, replace("Owner1", "Owner2")},
		"missing votes":            {stableName, remove},
		"content of a snapshot":    {"snapshots/*/" + snapshotStateFile, replace("entry 3;", "entry 4;")},
		"members of a snapshot":    {"snapshots/*/" + snapshotMetaFile, replace("n1:9292", "n2:9292")},
		"facts of a snapshot":      {"snapshots/*/" + factsFile, replace("{", "[")},
		"missing snapshots":        {"snapshots", remove},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, m := startFilled(t, entries, func(*Config) {})
				defer c.close()
				paths, _ := filepath.Glob(filepath.Join(m.dir, d.file))
				d.damage(t, paths[0])
				if ids, _ := m.node.Snapshots(); strings.HasSuffix(name, "of a snapshot") {
					if _, err := m.node.OpenSnapshot(ids[0]); err == nil || len(m.node.Suspected()) == 0 {
						t.Errorf("a peer would get the snapshot, or no scrub is requested: %v", err)
					}
				}
				if found := scrubAndRestart(t, c, m, entries); len(found) != 1 || !strings.HasPrefix(paths[0], found[0].Path) {
					t.Errorf("found %v", found)
				}
			})
		})
	}
}

// A scrub either finds a changed byte, or the byte is unused. The start of a page describes its structure.
func TestScrubOfRandomDamage(t *testing.T) {
	const entries = 12
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, m := startFilled(t, entries, func(*Config) {})
				defer c.close()
				r := rand.New(rand.NewPCG(seed, 1))
				change(t, filepath.Join(m.dir, []string{logFile, logFile, stableName}[seed%3]), func(b []byte) {
					pages := len(bytes.TrimRight(b, "\x00"))/os.Getpagesize() + 1
					b[r.IntN(pages)*os.Getpagesize()+r.IntN(96)] ^= 1 << r.IntN(8)
				})
				scrubAndRestart(t, c, m, entries)
			})
		})
	}
}

// otherDisk has another content of one file on the disk than in the page cache, until the file is replaced.
type otherDisk struct {
	env.FS
	path, onDisk string
}

func (d *otherDisk) OpenFile(name string, flag int, perm fs.FileMode) (env.File, error) {
	if flag&env.Uncached != 0 && name == d.path {
		name = d.onDisk
	}
	return d.FS.OpenFile(name, flag, perm)
}

func (d *otherDisk) Rename(from, to string) error {
	if to == d.path {
		d.onDisk = to
	}
	return d.FS.Rename(from, to)
}

func TestScrubReadsTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const entries = 300 // several steps
		disk := &otherDisk{FS: env.OS("").FS}
		c, m := startFilled(t, entries, func(cfg *Config) { cfg.Env.FS = disk })
		defer c.close()
		disk.path, disk.onDisk = filepath.Join(m.dir, logFile), filepath.Join(c.dir, "on disk")
		data, _ := os.ReadFile(disk.path)
		if err := os.WriteFile(disk.onDisk, bytes.ReplaceAll(data, []byte("entry 290;"), []byte("entry 291;")), 0o600); err != nil {
			t.Fatal(err)
		}
		if found := scrubAndRestart(t, c, m, entries); len(found) != 1 {
			t.Errorf("found %v", found)
		}
	})
}

func TestScrubBesideWritesFindsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, m := startFilled(t, 500, func(cfg *Config) { cfg.TrailingEntries = 400 })
		defer c.close()
		steps := 0
		for range 3 {
			found := m.node.Scrub(t.Context(), func(int) error {
				for steps++; steps < 12 && m.node.LastIndex()%40 != 0; {
					c.commit(m, entryText(steps))
				}
				c.commit(m, "between two steps")
				time.Sleep(time.Millisecond) // the name of a snapshot contains the time
				return m.node.Snapshot(t.Context())
			})
			if len(found) > 0 {
				t.Fatalf("found %v", found)
			}
		}
		if steps < 9 {
			t.Errorf("only %d steps", steps)
		}
	})
}
