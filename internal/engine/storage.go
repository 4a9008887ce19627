package engine

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Stored identifies a log on disk.
type Stored struct {
	// ID has a zero topic id if the log contains none.
	ID image.PartitionID
	// Topic is the name of the topic, if it is known.
	Topic string
}

// String returns the name, the partition and the topic id.
func (s Stored) String() string {
	return fmt.Sprintf("%s-%d of topic %s", s.Topic, s.ID.Partition, s.ID.Topic)
}

// Loaded is the result of loading one log.
type Loaded struct {
	Stored
	// Err is set if the log cannot be used. Its partition is then offline, and the replica counts as lost.
	Err error
	// End is the log end offset. Lost is the number of offsets from End up to the stored high watermark.
	End, Lost int64
	// Unsynced is set if the lost records were not synced yet.
	Unsynced bool
	// Dropped is set if the log shows that the kernel has dropped unsynced data.
	Dropped bool
}

// Fetch describes a replica that must copy the records of a leader.
type Fetch struct {
	Partition *Partition
	Leader    image.BrokerID
	Epoch     image.LeaderEpoch
}

// Storage contains the logs of a [Host], and copies records between brokers. It decides nothing about roles or about which
// logs exist. The goroutine that applies metadata calls its methods, unless their comments name another one.
type Storage interface {
	// Scan returns the logs on disk, except those that were deleted or set aside.
	Scan(im *image.Image) ([]Stored, error)
	// Load loads logs at the start. An error stops the broker. FinishLoading is called when all logs were checked.
	Load(ctx context.Context, im *image.Image, list []Stored) ([]Loaded, error)
	FinishLoading()
	// WriteHighWatermarks replaces the stored high watermarks by those of the loaded logs.
	WriteHighWatermarks() error
	// Open opens or creates a log, and returns its replica after [Partition.Init]. The workers call it.
	Open(im *image.Image, s Stored) (*Partition, error)
	// IsDiskFailure reports whether an error of Open or of a [Replica] must stop the broker.
	IsDiskFailure(error) bool

	// Delete removes logs, now or in the background. It passes failures and later results to [Host.NoteDeletion].
	Delete([]Stored)
	// SetAside handles logs that the image does not assign to this broker, and that no deletion waits for.
	SetAside(im *image.Image, strays []Stored)
	// HoldRemovals stops or allows the removals of data that the storage makes by itself.
	HoldRemovals(hold bool)
	// Held returns the topics that have data, without reading the disk. Any goroutine may call it.
	Held() []image.TopicID

	// Applying is called before an image is applied. Applied is called after the replicas have their new roles.
	Applying(im *image.Image)
	Applied(ctx context.Context, im *image.Image, local *image.BrokerChanges)
	// Configure is called if the configuration of a replica's topic may have changed.
	Configure(im *image.Image, p *Partition)
	// StopFetching stops copying partitions. StartFetching starts, each from the end of its log.
	StopFetching([]image.PartitionID)
	StartFetching(im *image.Image, list []Fetch)
	// LagChecked is called for each led partition by the goroutine of [Host.CheckLags].
	LagChecked(*Partition)
}

// Replica is the log of a [Partition]. Any goroutine may call its methods. The first four are called with [Partition.Mu]
// held, so they must not wait for the disk.
type Replica interface {
	// AwaitingSync returns the log end offset, and the number of offsets before it that must not be committed yet.
	AwaitingSync() (end, unsynced int64)
	HighWatermark() int64
	RaiseHighWatermark(to int64)
	// AssignEpoch records that a leader epoch starts at an offset.
	AssignEpoch(epoch image.LeaderEpoch, start int64) error
	// Changed is called when waiting requests must check the partition again. It must not block.
	Changed()
	// Failure returns the error after which the log cannot be used, or nil.
	Failure() error
	// LogEnd describes the log for an unclean recovery.
	LogEnd() *controllerpb.LogEnd
}
