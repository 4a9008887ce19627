//go:build !linux

package env

const directFlag = 0

// UncachedBuffer returns memory for large reads of a file with the flag [Uncached]. It must not be used after the call of
// release.
func UncachedBuffer(size int) (p []byte, release func()) { return make([]byte, size), func() {} }
