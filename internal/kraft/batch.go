package kraft

import (
	"fmt"
	"io"
	"iter"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// snapshotBatchBytes is the size of the values at which a batch of a snapshot ends. Kafka reads batches of up to 8 MiB.
const snapshotBatchBytes = 256 << 10

// Header contains the position and the time of a batch.
type Header struct {
	// Offset is the offset of the first record.
	Offset int64
	// Epoch is the leader epoch, which is the Raft term.
	Epoch  int32
	TimeMs int64
}

// Voter is a voter of the quorum.
type Voter struct {
	ID        int32
	Directory image.UUID
	// Endpoints are the listeners at which Kafka's nodes reach the voter.
	Endpoints []image.Listener
}

// Batch returns a batch with one of Kafka's records for each of the records, as [AppendRecord] writes it. There must be
// at least one. A record that sets [image.FeatureKafkaMetadataVersion] changes the level for the records after it.
func Batch(h Header, level int32, records []*metadatapb.Record) ([]byte, error) {
	out := make([]recordbatch.Record, len(records))
	var values []byte
	for i, r := range records {
		if f := r.GetFeatureLevel(); f.GetName() == image.FeatureKafkaMetadataVersion {
			level = f.Level
		}
		start := len(values)
		values = AppendRecord(values, level, r)
		out[i].Value = values[start:]
	}
	return h.build(false, out)
}

// build sets the offsets and timestamps of the records, and returns their batch.
func (h Header) build(control bool, records []recordbatch.Record) ([]byte, error) {
	for i := range records {
		records[i].Offset, records[i].Timestamp = h.Offset+int64(i), h.TimeMs
	}
	return recordbatch.Build(recordbatch.Header{Control: control, LeaderEpoch: h.Epoch, ProducerID: recordbatch.NoProducerID}, records)
}

// control returns a batch with one control record of version 0.
func (h Header) control(t ControlType, fields writer) []byte {
	r := recordbatch.Record{Key: writer(nil).int16(0).int16(int32(t)), Value: append(writer(nil).int16(0), fields...).tagged()}
	b, _ := h.build(true, []recordbatch.Record{r}) // one small record always fits into a batch
	return b
}

// VersionBatch returns a batch with the control record that sets kraft.version to 1. With this version, the log
// contains the voters (KIP-853).
func VersionBatch(h Header) []byte { return h.control(ControlVersion, writer(nil).int16(1)) }

// VotersBatch returns a batch with the control record that replaces the voters.
func VotersBatch(h Header, voters []Voter) []byte {
	w := writer(nil).length(len(voters))
	for _, v := range voters {
		w = w.int32(v.ID).uuid(v.Directory[:]).length(len(v.Endpoints))
		for _, l := range v.Endpoints {
			w = w.string(l.Name).string(l.Host).int16(int32(l.Port)).tagged()
		}
		w = w.int16(0).int16(1).tagged().tagged() // the voter supports kraft.version 0 to 1
	}
	return h.control(ControlVoters, w)
}

// SnapshotName returns the name of the file of a snapshot. endOffset is the offset after its last record.
func SnapshotName(endOffset int64, epoch int32) string {
	return fmt.Sprintf("%020d-%010d.checkpoint", endOffset, epoch)
}

// WriteSnapshot writes a snapshot with the records of an image. It omits the records that Kafka does not have. Without
// voters, the snapshot has kraft.version 0. h.Offset is ignored, because each snapshot counts its records from 0.
func WriteSnapshot(w io.Writer, h Header, level int32, voters []Voter, records iter.Seq[*metadatapb.Record]) (err error) {
	h.Offset = 0
	write := func(batch []byte, records int) {
		if h.Offset += int64(records); err == nil {
			_, err = w.Write(batch)
		}
	}
	write(h.control(ControlSnapshotHeader, writer(nil).int64(h.TimeMs)), 1)
	if len(voters) > 0 {
		write(VersionBatch(h), 1)
		write(VotersBatch(h, voters), 1)
	}
	// Kafka needs metadata.version before all other records.
	values := writer(nil).begin(TypeFeatureLevel, 0).string(image.FeatureMetadataVersion).int16(level).tagged()
	batch := []recordbatch.Record{{Value: values}}
	flush := func() {
		b, failed := h.build(false, batch)
		if err == nil {
			err = failed
		}
		write(b, len(batch))
		values, batch = values[:0], batch[:0]
	}
	for r := range records {
		if len(values) >= snapshotBatchBytes {
			if flush(); err != nil {
				return err
			}
		}
		if longer := values.record(level, r); longer != nil && r.GetFeatureLevel().GetName() != image.FeatureKafkaMetadataVersion {
			batch, values = append(batch, recordbatch.Record{Value: longer[len(values):]}), longer
		}
	}
	if len(batch) > 0 {
		flush()
	}
	write(h.control(ControlSnapshotFooter, nil), 1)
	return err
}
