//go:build quorate_hooks

package env

import (
	"os"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
)

// processHook returns a hook that kills the process at a point in the code, as kill -9 does. Tests of whole processes
// use it to simulate crashes. It exists only in binaries that are built with the tag quorate_hooks. The environment
// variable QUORATE_HOOK selects the point:
//
//	PATTERN[#N]=GUARD
//
// PATTERN is a [path.Match] pattern for the name of the point. N selects the N-th time that the process reaches such a
// point. Without N, every time counts.
//
// GUARD is the name of a file. The process is killed only if it can create this file. So if several processes have the
// same hook, only one of them is killed, and only once. The file then contains the name of the point and the process
// id. A test can create the file to disable the hook, and remove it to enable the hook again.
func processHook() func(string) {
	pattern, guard, ok := strings.Cut(os.Getenv("QUORATE_HOOK"), "=")
	if !ok {
		return nil
	}
	nth := 0
	if name, n, ok := strings.Cut(pattern, "#"); ok {
		pattern = name
		nth, _ = strconv.Atoi(n)
	}
	var came atomic.Int64
	return func(point string) {
		if matched, _ := path.Match(pattern, point); !matched {
			return
		}
		if n := came.Add(1); nth > 0 && n != int64(nth) {
			return
		}
		f, err := os.OpenFile(guard, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if err != nil {
			return
		}
		_, _ = f.WriteString(point + " " + strconv.Itoa(os.Getpid()) + "\n")
		f.Close()
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}
}
