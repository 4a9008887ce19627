package node

import (
	"runtime"
	"strconv"
	"syscall"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env"
)

// usage returns the resources that this process uses.
func usage(files env.FS) (chaos.Usage, error) {
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	u := chaos.Usage{Goroutines: runtime.NumGoroutine(), Heap: memory.HeapAlloc}
	descriptors, err := files.ReadDir("/dev/fd")
	open := map[uint64]bool{} // by inode
	for _, d := range descriptors {
		var stat syscall.Stat_t
		if fd, err := strconv.Atoi(d.Name()); err != nil || syscall.Fstat(fd, &stat) != nil {
			continue // closed in the meantime
		}
		if stat.Mode&syscall.S_IFMT == syscall.S_IFREG && stat.Nlink > 0 && !open[stat.Ino] {
			open[stat.Ino] = true
		} else {
			u.Handles++
		}
	}
	return u, err
}
