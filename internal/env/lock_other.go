//go:build !linux

package env

import "os"

// lockRecords does nothing, because on macOS and the BSDs, flock also conflicts with the fcntl lock of Apache Kafka.
func lockRecords(*os.File) error { return nil }
