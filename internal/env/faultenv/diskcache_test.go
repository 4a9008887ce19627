package faultenv_test

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
)

const pageBytes = 512

// halfSynced returns a disk with the file /a. Its page s is synced, and its pages x and y are not.
func halfSynced(t *testing.T) (*faultenv.Disk, env.File) {
	t.Helper()
	d := faultenv.NewDisk()
	f, err := d.OpenFile("/a", os.O_RDWR|os.O_CREATE, 0o600)
	must(t, err)
	for _, c := range "sxy" {
		_, err := f.Write(bytes.Repeat([]byte{byte(c)}, pageBytes))
		must(t, err)
		if c == 's' {
			must(t, errors.Join(f.Sync(), d.SyncDir("/")))
		}
	}
	return d, f
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// pagesOf returns the first byte of each page of /a, with 0 for a page of zeros.
func pagesOf(t *testing.T, d *faultenv.Disk) string {
	t.Helper()
	data, err := env.ReadFile(d, "/a")
	must(t, err)
	var firsts []byte
	for at := 0; at < len(data); at += pageBytes {
		firsts = append(firsts, data[at])
	}
	return strings.ReplaceAll(string(firsts), "\x00", "0")
}

func TestPowerOffDiscardsAllUnsyncedData(t *testing.T) {
	d, _ := halfSynced(t)
	f, err := d.OpenFile("/new", os.O_RDWR|os.O_CREATE, 0o600)
	must(t, err)
	must(t, errors.Join(f.Sync(), d.Rename("/a", "/b")))
	if loss := d.PowerOff(nil); loss != (faultenv.Loss{Lost: 2}) || pagesOf(t, d) != "s" {
		t.Errorf("%+v, pages %s", loss, pagesOf(t, d))
	}
	if _, err := d.Stat("/new"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file whose directory was not synced: %v", err)
	}
}

func TestPagesAreWrittenBackInAnyOrder(t *testing.T) {
	found := map[string]bool{}
	for seed := range uint64(300) {
		var results [2]string
		for i := range results {
			d, _ := halfSynced(t)
			d.PowerOff(rand.New(rand.NewPCG(seed, 0)))
			results[i] = pagesOf(t, d)
		}
		if found[results[0]] = true; results[0] != results[1] {
			t.Fatalf("seed %d gives %q", seed, results)
		}
	}
	for _, want := range []string{"s", "sx", "s0", "sxy", "s0y", "sx0", "s00"} {
		if !found[want] {
			t.Errorf("no loss of power left %q", want)
		}
		delete(found, want)
	}
	if len(found) > 0 {
		t.Errorf("unexpected: %v", found)
	}
}

// An unsynced truncation removes synced data completely or not at all.
func TestWriteBackKeepsTheOrderOfTruncations(t *testing.T) {
	for seed := range uint64(100) {
		d, f := halfSynced(t)
		must(t, errors.Join(f.Sync(), f.Truncate(pageBytes)))
		_, err := f.WriteAt(bytes.Repeat([]byte("n"), pageBytes), pageBytes)
		must(t, err)
		d.PowerOff(rand.New(rand.NewPCG(seed, 0)))
		if got := pagesOf(t, d); got != "sxy" && got != "s" && got != "sn" && got != "s0" {
			t.Fatalf("seed %d: %q", seed, got)
		}
	}
}

func TestFailedWriteBackIsReportedOnce(t *testing.T) {
	d, f := halfSynced(t)
	if n := d.FailWriteBack(); n != 1 {
		t.Errorf("%d files", n)
	}
	if first, second := f.Sync(), f.Sync(); !errors.Is(first, syscall.EIO) || second != nil {
		t.Errorf("the syncs return %v and %v", first, second)
	}
	cached := pagesOf(t, d)
	d.DropCache()
	if got := pagesOf(t, d); cached != "sxy" || got != "s00" {
		t.Errorf("%q in the cache, %q on the disk", cached, got)
	}
}

func TestRemountAfterDetach(t *testing.T) {
	d, f := halfSynced(t)
	d.Detach()
	if err := f.Sync(); !errors.Is(err, syscall.EIO) {
		t.Errorf("sync: %v", err)
	}
	d.Remount(nil)
	if got := pagesOf(t, d); got != "s" || d.Mounts() != 1 {
		t.Errorf("%q after %d mounts", got, d.Mounts())
	}
}

func TestDamageSurvivesALossOfPower(t *testing.T) {
	for how, want := range map[faultenv.Damage]string{faultenv.FlipBit: "szy", faultenv.Shorten: "s", faultenv.Remove: ""} {
		d, _ := halfSynced(t)
		must(t, how.Apply(d, "/a", pageBytes))
		d.PowerOff(nil)
		if exists, _ := env.Exists(d, "/a"); exists != (want != "") || exists && pagesOf(t, d) != want {
			t.Errorf("%s: the file is not %q", how, want)
		}
	}
	d, _ := halfSynced(t)
	if err := faultenv.FlipBit.Apply(d, "/a", 3*pageBytes); err == nil {
		t.Error("a byte after the end was changed")
	}
}

func TestThePageCacheHidesRot(t *testing.T) {
	d, f := halfSynced(t)
	must(t, errors.Join(f.Sync(), d.Rot("/a", pageBytes)))
	cached := pagesOf(t, d)
	d.DropCache()
	if got := pagesOf(t, d); cached != "sxy" || got != "szy" {
		t.Errorf("%q in the cache, %q on the disk", cached, got)
	}
}
