// Package faultenv implements package env with faults: a network in memory, a file system with faults, a disk in memory
// that loses unsynced data in a crash, and an adjustable clock.
//
// # Purpose
//
// A test can run a whole cluster in one process, also with the virtual time of testing/synctest. Faults can be injected
// into the network, the disk and the clock of a node: a cut in one direction, a delay, a connection that closes in the
// middle of a message, a write that fails or hangs, a full disk, a change of the time of day.
//
// # Usage
//
//	network := faultenv.NewNetwork()
//	defer network.Close()
//	faults := faultenv.NewFaults()
//	e := &env.Env{
//		Network: network.Host("n1"),
//		FS:      faultenv.NewFS(env.OS("").FS, faults),
//		Clock:   faultenv.NewClock(),
//	}
//	network.Cut("n1", "n2")                                        // n2 receives nothing from n1
//	faults.Add(faultenv.Rule{Kind: "sync", Name: "*.log", Nth: 3})  // the third sync of a log fails
//
// [NewDisk] returns a disk in memory. [Disk.Freeze] makes every call fail, as if the process had been killed.
// [Disk.Restart] makes the disk usable for the next process, with everything that was written. [Disk.Crash] does the
// same, but keeps only what was synced and a random part of the other changes. [Disk.PowerOff] keeps nothing that was not
// synced, or pages in any order. [Disk.Detach] and [Disk.FailWriteBack] are I/O errors that drop dirty pages. A [Damage]
// changes a bit of a file, shortens it or removes it.
//
// An [Overlay] applies the rules of a network to real connections between processes. A [PageCache] discards the unsynced
// data of a real process.
//
// # Guarantees
//
// After a crash of a disk, all synced content is complete. The first few unsynced writes of a file are kept, and the last
// of them may be incomplete or end with zeros. The first few unsynced changes of a directory are kept, too.
//
// Connections behave like TCP: the bytes that were sent during a cut arrive in order after the cut, an open connection
// loses no bytes, writers block when too many bytes are in flight, and deadlines work. A [Network] uses no sockets, so the
// virtual time of testing/synctest can advance. A test with virtual time must create the network and its connections
// inside synctest.Test.
//
// # Goroutines
//
// An [Overlay] has two goroutines for each connection, and [Network.Close] waits for them. The other types start none. All
// methods may be called from any goroutine.
package faultenv
