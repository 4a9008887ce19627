package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
)

// smallDisk is a small file system, mounted on a directory.
type smallDisk struct {
	t      *testing.T
	filler string
}

// mountSmallDisk mounts an empty file system of the given size on a directory until the test ends.
func mountSmallDisk(t *testing.T, dir string, mebibytes int) *smallDisk {
	t.Helper()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", mebibytes)); err != nil {
		t.Skipf("only root can mount the small file system that this test fills: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return &smallDisk{t, filepath.Join(dir, "filler")}
}

// fill writes a file that uses all free space.
func (d *smallDisk) fill() {
	d.t.Helper()
	f, err := os.Create(d.filler)
	if err != nil {
		d.t.Fatal(err)
	}
	defer f.Close()
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
	if !errors.Is(err, syscall.ENOSPC) {
		d.t.Fatal(err)
	}
}

// free undoes fill.
func (d *smallDisk) free() {
	d.t.Helper()
	if err := os.Remove(d.filler); err != nil {
		d.t.Fatal(err)
	}
}

// The disk is full when a controller is formatted, and later when it starts. Both are refused and change nothing, and
// both succeed when there is free space.
func TestFullDiskAtStart(t *testing.T) {
	t.Parallel()
	s := cluster.NewSolo(t)
	mount := filepath.Dir(s.DataDir)
	disk := mountSmallDisk(t, mount, 4)
	disk.fill()
	wantRefusal(t, resultOf(cluster.Run(t, s.Format()...)), "no space left", "free some space")
	if left, _ := os.ReadDir(mount); len(left) != 1 {
		t.Errorf("files after a refused format: %v", left)
	}
	disk.free()
	if _, errs, code := cluster.Run(t, s.Format()...); code != 0 {
		t.Fatalf("format: %s", errs)
	}
	disk.fill()
	before := fingerprint(t, s.DataDir)
	wantRefusal(t, resultOf(cluster.Run(t, s.Server()...)), "no space left", "free some space")
	if fingerprint(t, s.DataDir) != before {
		t.Error("the data directory was changed")
	}
	disk.free()
	s.Serves(t)
}

// A broker is killed, its disk is filled completely, and the broker starts again. A topic is deleted in the meantime.
// The broker accepts records again when there is free space.
func TestBrokerStartsOnAFullDisk(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Controllers: 1, Brokers: 1})
	const id = 1
	broker := c.Node(t, id)
	c.Must(t, "topic", "create", "a")
	c.Must(t, "topic", "create", "b")
	c.Kill(t, id)
	kept := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(kept, os.DirFS(broker.DataDir)); err != nil {
		t.Fatal(err)
	}
	disk := mountSmallDisk(t, broker.DataDir, 32)
	if err := os.CopyFS(broker.DataDir, os.DirFS(kept)); err != nil {
		t.Fatal(err)
	}
	disk.fill()
	server := c.Restart(t, id)
	t.Cleanup(func() { _ = server.Process.Signal(syscall.SIGTERM) })
	cluster.Eventually(t, time.Minute, "the broker logs that its disk is full", func() error {
		if log := c.LogOf(t, id); !strings.Contains(log, "is full, so the broker accepts no records") {
			return errors.New(log[max(0, len(log)-2000):])
		}
		return nil
	})
	c.Must(t, "topic", "delete", "a")
	cluster.Eventually(t, time.Minute, "the topic's data is removed", func() error {
		left, err := filepath.Glob(filepath.Join(broker.DataDir, "a-*"))
		if err == nil && len(left) > 0 {
			err = fmt.Errorf("left: %q", left)
		}
		return err
	})
	c.AwaitBroker(t, id, "FENCED")
	disk.free()
	c.AwaitBroker(t, id, "UNFENCED")
}
