//go:build simulation

package simulation

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	_ "unsafe" // for go:linkname

	"github.com/quorate/quorate/internal/env/faultenv"
)

// The virtual time of testing/synctest advances only when all goroutines wait for a channel, a timer or a condition. It
// does not count a goroutine that waits for a mutex. So the time stops forever if another goroutine waits for a timer
// while it holds the mutex, for example for a slow disk. init changes the table of the Go runtime that decides this.
// The table is not exported, so programs with this package need the linker option -checklinkname=0.

//go:linkname isIdleInSynctest runtime.isIdleInSynctest
var isIdleInSynctest [waitReasons]bool

//go:linkname waitReasonStrings runtime.waitReasonStrings
var waitReasonStrings [waitReasons]string

// checkedRelease is the release of Go whose runtime was read for this file. Check the two tables before you change it.
const checkedRelease = "go1.26"

// waitReasons is the length of both tables in checkedRelease.
const waitReasons = 47

func init() {
	if !strings.HasPrefix(runtime.Version(), checkedRelease) {
		panic(fmt.Sprintf("the simulation changes a table of the runtime of %s, but this is %s: check test/simulation/mutexes.go", checkedRelease, runtime.Version()))
	}
	for _, name := range []string{"sync.Mutex.Lock", "sync.RWMutex.RLock", "sync.RWMutex.Lock"} {
		isIdleInSynctest[slices.Index(waitReasonStrings[:], name)] = true
	}
	faultenv.DelaysInBubbles = true
}
