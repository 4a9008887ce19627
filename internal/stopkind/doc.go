// Package stopkind records in a broker's data directory how its processes end.
//
// # Purpose
//
// A replica has all acknowledged records after a clean stop or a crash of the process, but not after a crash of the
// machine, and not in an old copy of the directory. A broker reports the kind of stop in its registration. Quorate's
// broker and package member both determine it here.
//
// # Usage
//
//	found, err := r.Read(anyData)
//	err = r.Start(found, incarnation) // before any data is changed
//	err = r.StopReported(epoch)       // after each registration
//	err = r.RecordShutdown()          // before a controlled shutdown is requested
//	err = r.MarkClean(epoch)          // after all data is synced
//
// # Guarantees
//
// A stop is reported until a controller has received it. If several stops are unreported, the worst one counts.
//
// # Goroutines
//
// The package starts none. After Start, all methods may be called from any goroutine.
package stopkind
