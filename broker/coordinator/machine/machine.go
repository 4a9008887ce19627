package machine

import (
	"time"

	"github.com/quorate/quorate/fsm/image"
)

// Machine is the state of all groups, or of all transactional ids, that belong to one partition of an internal topic.
// M is the implementing type itself.
type Machine[M any] interface {
	// Fork returns a copy in constant time. Later changes of one do not affect the other.
	Fork() M
	// Size estimates the memory of the state in bytes. It takes constant time.
	Size() int64

	// Handle decides about a request. It may change state that is not in the log, such as the members of a group that
	// is rebalancing. It must not apply out.Records: the coordinator passes them to Replay.
	Handle(now time.Time, c Call) Output
	// Query answers a request that only reads, or returns false if Handle must decide. It is called on a fork that has
	// only replicated records, possibly by several goroutines at once, so it must not change anything.
	Query(now time.Time, c Call) (response any, ok bool)
	// Expire is called at the time that a [Timer] has requested for key.
	Expire(now time.Time, key string) Output
	// MetadataChanged is called with each newer metadata image, and after Start.
	MetadataChanged(now time.Time, im *image.Image) Output
	// Start is called when the log was replayed and this broker begins to serve the partition. leaderEpoch is the epoch
	// of the coordinator.
	Start(now time.Time, leaderEpoch image.LeaderEpoch) Output

	// Replay applies one record: a new one, or one from the log while it is loaded. An error means that the record is
	// damaged; the partition is then not served.
	Replay(e Entry) error
	// ReplayMarker applies the end of a producer's transaction.
	ReplayMarker(m Marker)
}

// CallID identifies a request that has no response yet. It is unique within the process.
type CallID uint64

// Call is a request to a machine. Request is a [kmsg.Request], or a type of the machine's package for requests of other
// brokers and of the coordinator itself. A machine may answer a call later, in the output of another call or timer.
type Call struct {
	ID      CallID
	Client  Client
	Request any
	// MayDescribe reports whether the ACLs of an image let the client describe a topic. Nil allows all topics.
	MayDescribe func(im *image.Image, topic string) bool
	// HighWatermark is the high watermark of the partition when the machine is called. Records from this offset on are
	// not replicated yet.
	HighWatermark int64
	// BatchBytesMax is the largest size of the keys and values that can be appended together, or 0 if there is no limit.
	BatchBytesMax int
	// Decided is called when the machine does not need Request any more, although the response may follow later. It may
	// be nil, and it may be called several times.
	Decided func()
}

// Client describes the client that has sent a request.
type Client struct {
	// ID is the client id in the header of the request.
	ID string
	// Host is the client's IP address.
	Host string
}

// Output is the result of a decision.
type Output struct {
	// Records are appended to the log in one batch: all of them or none.
	Records []Record
	// Separable is set if Records can be appended in several batches when they are too large for one. If the coordinator
	// fails between two of them, the call is repeated.
	Separable bool
	// Producer is set if the records belong to a transaction.
	Producer *Producer
	// Answers are sent when Records and everything that was appended before them are replicated. If Records cannot be
	// appended, the machine returns to the fork from before the decision. Then the decided call gets an error, and the
	// other calls stay parked. A call whose answer waits too long gets an error too.
	Answers []Answer
	// Timers replace the earlier timers with the same keys. They take effect when Records are appended.
	Timers []Timer
	// Effects are requests to other parts of the broker, for example to write the markers of a transaction. They are
	// carried out when Records are replicated. Their types belong to the machine's package.
	Effects []any
	// Creates is set if the call creates a group or a transactional id. When the memory of the coordinators runs low, such
	// calls are refused first.
	Creates bool
	// TooLarge is set if the machine has refused something because of [Call].BatchBytesMax.
	TooLarge *TooLarge
}

// TooLarge describes records that do not fit into one batch.
type TooLarge struct {
	// ID is the id of the group or the transactional id.
	ID    string
	Bytes int
}

// Limited is a [Machine] whose timers need [Call].BatchBytesMax.
type Limited interface {
	// SetBatchBytesMax is called before Expire.
	SetBatchBytesMax(bytes int)
}

// Record is a new record for the log. If Value is nil, the record deletes the key.
type Record struct{ Key, Value []byte }

// Producer identifies the producer whose transaction contains a record. Its zero value is not valid; see [NoProducer].
type Producer struct {
	ID    int64
	Epoch int16
}

// NoProducer is the producer of records that belong to no transaction.
var NoProducer = Producer{ID: -1, Epoch: -1}

// Entry is a record in the log.
type Entry struct {
	Record
	Offset int64
	// Producer is [NoProducer] unless the record belongs to a transaction.
	Producer Producer
}

// Marker is the record that ends a producer's transaction in a partition.
type Marker struct {
	Producer Producer
	Commit   bool
	Offset   int64
}

// Answer is the response to a call: a [kmsg.Response] for a [kmsg.Request], otherwise a type of the machine's package.
type Answer struct {
	Call     CallID
	Response any
}

// Timer requests a call of [Machine.Expire]. A zero time cancels the timer with this key.
type Timer struct {
	Key string
	At  time.Time
}
