package env

import "syscall"

const directFlag = syscall.O_DIRECT

// UncachedBuffer returns memory for large reads of a file with the flag [Uncached]. It must not be used after the call of
// release. The memory consists of huge pages if the kernel has them. A disk transfers each contiguous part separately, so
// a virtual disk fills them several times faster.
func UncachedBuffer(size int) (p []byte, release func()) {
	p, err := syscall.Mmap(-1, 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return make([]byte, size), func() {}
	}
	_ = syscall.Madvise(p, syscall.MADV_HUGEPAGE) // small pages work too
	return p, func() { _ = syscall.Munmap(p) }    // fails only for memory that is not mapped
}
