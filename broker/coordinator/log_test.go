package coordinator_test

import (
	"cmp"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/coordinator"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
)

// disk is the log of the partition, which all brokers share. Only the leader of the current epoch can append.
type disk struct {
	mu        sync.Mutex
	epoch     image.LeaderEpoch
	start     int64
	batches   []recordbatch.Batch
	end, high int64
	// paused stops the replication: the high watermark does not move.
	paused bool
	// fail returns the error for an append.
	fail func(b recordbatch.Batch) error
	// moved is called when the high watermark has moved.
	moved func()
	reads int
	// unreadable is the error for reads from offset 1 on.
	unreadable error
	// limit is max.message.bytes, or 0 for 1000.
	limit int
}

// opened is the disk as the leader of one epoch sees it.
type opened struct {
	*disk
	epoch image.LeaderEpoch
}

func (d *disk) open(_ image.PartitionID, epoch image.LeaderEpoch) (coordinator.Log, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.epoch = max(d.epoch, epoch)
	return opened{d, epoch}, nil
}

func (o opened) Offsets() (start, end int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.start, o.end
}

func (o opened) HighWatermark() (int64, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.epoch != o.disk.epoch {
		return 0, kerr.NotLeaderForPartition
	}
	return o.high, nil
}

func (o opened) Read(offset int64) ([]byte, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.reads++
	if offset > 0 && o.unreadable != nil {
		return nil, o.unreadable
	}
	for _, b := range o.batches {
		if b.NextOffset() > offset {
			return b, nil
		}
	}
	return nil, nil
}

func (o opened) Append(b recordbatch.Batch) (int64, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.epoch != o.disk.epoch {
		return 0, kerr.NotLeaderForPartition
	}
	if o.fail != nil {
		if err := o.fail(b); err != nil {
			return 0, err
		}
	}
	offset := o.end
	b.SetBaseOffset(offset)
	o.batches = append(o.batches, b)
	o.end = b.NextOffset()
	if !o.paused {
		o.high = o.end
	}
	return offset, nil
}

func (o opened) AppendMarker(m log.Marker) (int64, error) {
	key, value := []byte{0, 0, 0, 0}, []byte{0, 0, 0, 0, 0, byte(m.CoordinatorEpoch)}
	if m.Commit {
		key[3] = 1
	}
	_, end := o.Offsets()
	b, err := recordbatch.Build(recordbatch.Header{
		Transactional: true, Control: true, ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, BaseSequence: -1,
	}, []recordbatch.Record{{Offset: end, Key: key, Value: value}})
	if err != nil {
		return 0, err
	}
	return o.Append(b)
}

func (o opened) BatchBytesMax() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return cmp.Or(o.limit, 1000)
}

// change calls f while no goroutine uses the disk.
func (d *disk) change(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

// failWith sets the function that returns the error for an append, or nil.
func (d *disk) failWith(fail func(recordbatch.Batch) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fail = fail
}

// pause stops or resumes the replication.
func (d *disk) pause(paused bool) {
	d.mu.Lock()
	d.paused = paused
	if !paused {
		d.high = d.end
	}
	d.mu.Unlock()
	d.moved()
}

// replicate moves the high watermark by one offset, if there are further records.
func (d *disk) replicate() {
	d.mu.Lock()
	d.high = min(d.high+1, d.end)
	d.mu.Unlock()
	d.moved()
}

// lose removes the records above an offset, as a new leader does that has not received them.
func (d *disk) lose(from int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for len(d.batches) > 0 && d.batches[len(d.batches)-1].NextOffset() > from {
		d.batches = d.batches[:len(d.batches)-1]
	}
	d.end = 0
	if n := len(d.batches); n > 0 {
		d.end = d.batches[n-1].NextOffset()
	}
	d.high = min(d.high, d.end)
}
