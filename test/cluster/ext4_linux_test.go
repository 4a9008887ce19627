package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"unsafe"

	"github.com/quorate/quorate/test/cluster"
)

const (
	// imageBytes is the size of an image. The file is sparse.
	imageBytes = 2 << 30
	// ext4Shutdown is EXT4_IOC_SHUTDOWN, and ext4NoLogFlush is EXT4_GOING_FLAGS_NOLOGFLUSH (Linux: include/uapi/linux/ext4.h).
	// With this flag, the file system writes neither its data nor its journal.
	ext4Shutdown, ext4NoLogFlush = 0x8004587d, 2
)

// ext4Image is an ext4 file system in a file.
type ext4Image struct{ file, at string }

func runTool(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %v: %w: %s", name, args, err, out)
	}
	return nil
}

func (i ext4Image) mount() error   { return runTool("mount", "-o", "loop", i.file, i.at) }
func (i ext4Image) unmount() error { return runTool("umount", i.at) }

// moveToImage moves a directory into a new image, and mounts the image in its place until the test ends.
func moveToImage(t *testing.T, dir string) ext4Image {
	t.Helper()
	i, content := ext4Image{file: dir + ".img", at: dir}, dir+".content"
	if err := errors.Join(os.Rename(dir, content), os.Mkdir(dir, 0o700), os.WriteFile(i.file, nil, 0o600), os.Truncate(i.file, imageBytes)); err != nil {
		t.Fatal(err)
	}
	if err := runTool("mkfs.ext4", "-q", "-E", "lazy_journal_init=1", "-d", content, i.file); err != nil {
		t.Fatal(err)
	}
	if err := i.mount(); err != nil {
		t.Skipf("this system cannot mount an ext4 image: %v", err)
	}
	t.Cleanup(func() {
		if err := i.unmount(); err != nil {
			t.Error(err)
		}
	})
	if err := os.Remove(filepath.Join(dir, "lost+found")); err != nil {
		t.Fatal(err)
	}
	return i
}

// shutDown stops the file system at once. It refuses if the image is not mounted, because the call would then stop the file
// system around it.
func (i ext4Image) shutDown() error {
	dir, err := os.Open(i.at)
	if err != nil {
		return err
	}
	defer dir.Close()
	var inner, outer syscall.Stat_t
	if err := errors.Join(syscall.Fstat(int(dir.Fd()), &inner), syscall.Stat(filepath.Dir(i.at), &outer)); err != nil || inner.Dev == outer.Dev {
		return errors.Join(fmt.Errorf("%s is not mounted at %s", i.file, i.at), err)
	}
	flag := uint32(ext4NoLogFlush)
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, dir.Fd(), ext4Shutdown, uintptr(unsafe.Pointer(&flag))); errno != 0 {
		return fmt.Errorf("shut down %s: %w", i.at, errno)
	}
	return nil
}

// The kernel drops the unsynced data of all nodes. The boot id stays the same, so the brokers must notice the new mount.
func TestPowerCutOnExt4(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("this test mounts ext4 images, which needs root")
	}
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		t.Skip("mkfs.ext4 is not installed; the Debian package e2fsprogs has it")
	}
	t.Parallel()
	o := cluster.Options{Controllers: 1, Set: powerProfile, Dir: t.TempDir()}
	formatted := cluster.Start(t, o)
	formatted.Stop(t)
	var images []ext4Image
	for _, n := range formatted.Nodes {
		images = append(images, moveToImage(t, n.DataDir))
	}
	c := cluster.Start(t, o)
	runThroughPowerCuts(t, c, func() {
		for _, n := range c.Nodes {
			c.Pause(t, n.ID)
		}
		for i, n := range c.Nodes {
			c.Kill(t, n.ID)
			if err := images[i].shutDown(); err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(images[i].unmount(), images[i].mount()); err != nil {
				t.Fatal(err)
			}
		}
		for _, n := range c.Nodes {
			c.Restart(t, n.ID)
		}
	})
}
