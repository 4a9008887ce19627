package env

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Kafka takes a classic fcntl lock. It conflicts with the lock of a descriptor, even in the same process.
func TestLockConflictsWithKafka(t *testing.T) {
	name := filepath.Join(t.TempDir(), ".lock")
	kafka, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer kafka.Close()
	lockAsKafka := func() error {
		return syscall.FcntlFlock(kafka.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK})
	}
	held, err := osFS{}.Lock(name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := (osFS{}).Lock(name); !errors.Is(err, ErrLocked) { // opens and closes another descriptor
		t.Errorf("a second lock: %v", err)
	}
	if err := lockAsKafka(); err != syscall.EAGAIN {
		t.Errorf("Kafka's lock while the file is locked: %v, want EAGAIN", err)
	}
	if err := errors.Join(held.Close(), lockAsKafka()); err != nil {
		t.Fatal(err)
	}
	if _, err := (osFS{}).Lock(name); !errors.Is(err, ErrLocked) {
		t.Errorf("a lock while Kafka runs: %v", err)
	}
}
