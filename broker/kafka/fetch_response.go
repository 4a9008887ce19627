package kafka

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchResponse encodes a Fetch response directly into the output, one partition after the other. Large records are
// sent from their files and are not copied into memory. [kmsg.FetchResponse.AppendTo] encodes the same bytes, but needs
// all records in memory.
type fetchResponse struct {
	out            *output
	version        int16
	throttleMillis int32
	// size is the position in out.buf at which the length of the response must be written. records is the number of
	// bytes that are sent from files and are not in out.buf.
	size, records int
}

// fetchedPartition is the result for one partition of a Fetch request.
type fetchedPartition struct {
	ReadResult
	partition int32
	code      int16
	isolation Isolation
	// leader is the current leader, if another broker leads the partition.
	leader *hint
	// fromFile is set if even few records must not be copied into memory.
	fromFile bool
}

// fail replaces the result by an error code.
func (p *fetchedPartition) fail(code int16) {
	p.code = code
	p.ReadResult = ReadResult{HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1}
}

func (f *fetchResponse) isFlexible() bool { return f.version >= 12 }

func (f *fetchResponse) appendArrayLen(n int) {
	if f.isFlexible() {
		f.out.buf = kbin.AppendCompactArrayLen(f.out.buf, n)
	} else {
		f.out.buf = kbin.AppendArrayLen(f.out.buf, n)
	}
}

// appendNoTags appends the empty list of tagged fields that ends each structure in flexible versions.
func (f *fetchResponse) appendNoTags() {
	if f.isFlexible() {
		f.out.buf = append(f.out.buf, 0)
	}
}

func (f *fetchResponse) begin(correlationID int32, topics int) {
	f.size = len(f.out.buf)
	f.out.buf = kbin.AppendInt32(f.out.buf, 0)
	f.out.buf = kbin.AppendInt32(f.out.buf, correlationID)
	f.appendNoTags()
	f.out.buf = kbin.AppendInt32(f.out.buf, f.throttleMillis)
	if f.version >= 7 {
		f.out.buf = kbin.AppendInt16(f.out.buf, 0) // error
		f.out.buf = kbin.AppendInt32(f.out.buf, 0) // session
	}
	f.appendArrayLen(topics)
}

func (f *fetchResponse) beginTopic(t *kmsg.FetchRequestTopic) {
	switch {
	case f.version >= fetchTopicIDMin:
		f.out.buf = kbin.AppendUuid(f.out.buf, t.TopicID)
	case f.isFlexible():
		f.out.buf = kbin.AppendCompactString(f.out.buf, t.Topic)
	default:
		f.out.buf = kbin.AppendString(f.out.buf, t.Topic)
	}
	f.appendArrayLen(len(t.Partitions))
}

// appendPartition appends the result for one partition. The records are released after they are copied into the
// response or sent from their file. If reading the records fails, appendPartition appends an error instead.
func (f *fetchResponse) appendPartition(p *fetchedPartition) {
	n := 0
	if p.Records != nil {
		n = p.Records.Len()
	}
	start := len(f.out.buf)
	f.appendOffsets(p)
	if f.isFlexible() {
		f.out.buf = kbin.AppendUvarint(f.out.buf, uint32(n)+1)
	} else {
		f.out.buf = kbin.AppendInt32(f.out.buf, int32(n))
	}
	switch {
	case n > copiedRecordsMax || p.fromFile:
		f.out.insert(p.Records)
		f.records += n
	case n > 0:
		err := f.out.copy(p.Records)
		p.Records.Release()
		if err != nil {
			f.out.buf = f.out.buf[:start]
			p.fail(kerr.KafkaStorageError.Code)
			f.appendPartition(p)
			return
		}
	}
	f.appendPartitionTags(p)
}

func (f *fetchResponse) appendOffsets(p *fetchedPartition) {
	b := kbin.AppendInt32(f.out.buf, p.partition)
	b = kbin.AppendInt16(b, p.code)
	b = kbin.AppendInt64(b, p.HighWatermark)
	b = kbin.AppendInt64(b, p.LastStableOffset)
	if f.version >= 5 {
		b = kbin.AppendInt64(b, p.LogStartOffset)
	}
	// For isolation level read_uncommitted, the list of aborted transactions is null instead of empty.
	if f.isFlexible() {
		b = kbin.AppendCompactNullableArrayLen(b, len(p.Aborted), p.isolation == ReadUncommitted)
	} else {
		b = kbin.AppendNullableArrayLen(b, len(p.Aborted), p.isolation == ReadUncommitted)
	}
	for _, a := range p.Aborted {
		b = kbin.AppendInt64(b, a.ProducerID)
		b = kbin.AppendInt64(b, a.FirstOffset)
		if f.isFlexible() {
			b = append(b, 0)
		}
	}
	if f.version >= fetchAnyReplicaMin {
		b = kbin.AppendInt32(b, -1) // preferred read replica
	}
	f.out.buf = b
}

func (f *fetchResponse) appendPartitionTags(p *fetchedPartition) {
	if !f.isFlexible() {
		return
	}
	count := byte(0)
	if p.Diverging != nil {
		count++
	}
	if p.leader != nil {
		count++
	}
	b := append(f.out.buf, count)
	if p.Diverging != nil {
		b = append(b, 0, 4+8+1) // tag and size
		b = kbin.AppendInt32(b, int32(p.Diverging.Epoch))
		b = kbin.AppendInt64(b, p.Diverging.EndOffset)
		b = append(b, 0)
	}
	if p.leader != nil {
		b = append(b, 1, 4+4+1)
		b = kbin.AppendInt32(b, int32(p.leader.leader))
		b = kbin.AppendInt32(b, int32(p.leader.epoch))
		b = append(b, 0)
	}
	f.out.buf = b
}

// end appends the addresses of the leaders on other brokers, and writes the length of the response.
func (f *fetchResponse) end(brokers []kmsg.FetchResponseBroker) {
	if f.isFlexible() {
		rest := kmsg.NewFetchResponse()
		rest.Version, rest.Brokers = f.version, brokers
		const beforeBrokers = 4 + 2 + 4 + 1 // bytes of: throttle time, error, session, no topics
		f.out.buf = append(f.out.buf, rest.AppendTo(nil)[beforeBrokers:]...)
	}
	kbin.AppendInt32(f.out.buf[f.size:f.size], int32(f.length()))
}

// length returns the number of bytes that follow the length field of the response.
func (f *fetchResponse) length() int { return len(f.out.buf) - f.size - 4 + f.records }
