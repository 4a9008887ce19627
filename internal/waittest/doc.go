// Package waittest waits until a condition of a test is true.
//
// # Purpose
//
// Tests wait for conditions and do not sleep for a fixed time. This package has the one loop that does this.
//
// # Usage
//
//	waittest.For(t, time.Minute, "the broker is ready", func() error { return ready(broker) })
//
// # Guarantees
//
// The condition is checked at least once. All waiting uses package time, so it takes no real time with testing/synctest.
//
// # Goroutines
//
// The package starts none. The condition is checked on the goroutine of the caller.
package waittest
