package node

import (
	"os"
	"strconv"
	"syscall"
	"testing"

	"github.com/quorate/quorate/internal/env"
)

// The watch detects the end of the pipe, and can be stopped before it.
func TestParentWatch(t *testing.T) {
	pipe := func() (fd int, w *os.File) {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		fd, err = syscall.Dup(int(r.Fd()))
		if err != nil {
			t.Fatal(err)
		}
		r.Close()
		return fd, w
	}
	fd, w := pipe()
	watch, err := watchParent(strconv.Itoa(fd), env.OS("").FS)
	if err != nil {
		t.Fatal(err)
	}
	w.Close()
	<-watch.gone
	watch.stop()

	fd, w = pipe()
	if watch, err = watchParent(strconv.Itoa(fd), env.OS("").FS); err != nil {
		t.Fatal(err)
	}
	watch.stop()
	select {
	case <-watch.gone:
		t.Error("stop was reported as the end of the parent")
	default:
	}
	w.Close()

	for _, bad := range []string{"x", "1", "9999"} {
		if _, err := watchParent(bad, env.OS("").FS); err == nil {
			t.Errorf("accepted %s", bad)
		}
	}
	none, err := watchParent("", env.OS("").FS)
	if err != nil || none.gone != nil {
		t.Error(none, err)
	}
	none.stop()
}
