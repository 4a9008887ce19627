package env

import (
	"io/fs"

	"github.com/quorate/quorate/internal/env"
)

// This file keeps the names of release 0.1.0. The code has moved to internal/env.

type (
	// Env contains the network, the file system and the clock of one node.
	Env = env.Env
	// Network opens listeners and connections.
	Network = env.Network
	// Clock returns the current time.
	Clock = env.Clock
	// FS is a file system. Its methods work like the functions of package os with the same names.
	FS = env.FS
	// File is an open file.
	File = env.File
)

// ErrLocked is returned by FS.Lock if another process holds the lock.
var ErrLocked = env.ErrLocked

// OS returns the environment of the operating system. Outgoing connections use localAddress, an IP address without a
// port. An empty localAddress means any address.
func OS(localAddress string) *Env { return env.OS(localAddress) }

// Exists reports whether a file or directory exists.
func Exists(f FS, name string) (bool, error) { return env.Exists(f, name) }

// ReadFile reads a whole file.
func ReadFile(f FS, name string) ([]byte, error) { return env.ReadFile(f, name) }

// WriteFileAtomic replaces the content of a file. After a crash, the file has the complete old or new content.
func WriteFileAtomic(f FS, name string, data []byte, perm fs.FileMode) error {
	return env.WriteFileAtomic(f, name, data, perm)
}
