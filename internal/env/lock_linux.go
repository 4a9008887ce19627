package env

import (
	"os"
	"syscall"
)

// setDescriptionLock is the command F_OFD_SETLK of fcntl(2), which package syscall does not define.
const setDescriptionLock = 37

// lockRecords takes a lock that conflicts with the fcntl lock of Apache Kafka, which flock does not on Linux. A classic
// fcntl lock belongs to the process, and ends when the process closes any descriptor of the file. This lock belongs to f.
func lockRecords(f *os.File) error {
	err := syscall.FcntlFlock(f.Fd(), setDescriptionLock, &syscall.Flock_t{Type: syscall.F_WRLCK})
	switch err {
	case syscall.EACCES:
		return syscall.EWOULDBLOCK
	case syscall.EINVAL: // the kernel has no such locks
		return nil
	}
	return err
}
