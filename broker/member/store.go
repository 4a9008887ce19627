package member

import (
	"context"

	"github.com/quorate/quorate/fsm/image"
)

// Store contains the replicas of a member. Calls never overlap, and heartbeats continue during a call. An error ends
// [Member.Run] with this error; only Close is called afterwards.
//
// A replica is identified by its topic id, because a deleted topic and a new one can have the same name.
type Store interface {
	// List returns the replicas on disk. It is called once, before all other methods. A replica that is missing counts as
	// lost, and is copied again from its leader.
	List() ([]image.PartitionID, error)
	// Open opens the log of a replica, or creates an empty one. It is called once for each replica, and again only after
	// Delete. After a crash it must remove an incomplete record at the end.
	//
	// The member syncs Config.Dir before it uses new replicas. The Store syncs its own subdirectories.
	Open(id image.PartitionID) (Log, error)
	// Delete closes the log of a replica and durably removes its data. The replica may not have been opened. No function
	// that was passed to its Leader or Follower still runs.
	Delete(id image.PartitionID) error
	// Apply is called after each applied metadata image, also if no role has changed. Later images wait until it returns, so
	// it should start goroutines for long work. ctx ends when the member stops.
	Apply(ctx context.Context, c Changes) error
	// Close is called last, if List was called. The contexts of all roles have ended. Nil means that all data of the opened
	// logs is synced, so that it survives a power loss.
	Close() error
}

// Log is the sequence of records of one replica. The first record has offset 0. Each record keeps the leader epoch in
// which a leader has appended it. The member uses the epochs to compare replicas, and never reads a record.
//
// The methods may be called from any goroutine, also while records are appended.
type Log interface {
	// Offsets returns the offset after the last record as end.
	//
	// highWatermark is used only after Open, and may be 0. A Store may save the result of [Leader.HighWatermark] and
	// [Follower.HighWatermark] from time to time, and return it here. The member then detects a log that has lost its end.
	Offsets() (highWatermark, end int64)
	// EpochAt returns the leader epoch of the record at an offset below end. If the Store has replaced the oldest records by
	// a snapshot, it must keep the epoch of the last of them, and returns -1 for the others.
	EpochAt(offset int64) image.LeaderEpoch
	// Truncate durably removes the records from the offset end on, and lowers a saved high watermark to at most end. The
	// member removes committed records only if no other replica has them any more, and reports this as a loss.
	Truncate(end int64) error
}

// Changes describes an applied metadata image.
type Changes struct {
	// Image is the complete metadata.
	Image *image.Image
	// Lead and Follow contain the roles that begin with this image. A role ends with its context. A partition without a
	// leader has no Follower.
	Lead   []*Leader
	Follow []*Follower
	// Fenced is set if the controller has fenced the member in Image, or at some time since the previous image. A fenced
	// member loses its leaderships and leaves every ISR. A member starts fenced, and unfences itself with its heartbeats.
	Fenced bool
}
