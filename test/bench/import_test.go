package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/kraft"
	"github.com/quorate/quorate/internal/migrate"
	"github.com/quorate/quorate/internal/node"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// BenchmarkImportKafka imports the directory of a controller of Kafka, and compares two sizes.
func BenchmarkImportKafka(b *testing.B) {
	shapes := []Shape{{Topics: 20_000, Partitions: 10, Brokers: 100}, {Topics: 2000, Partitions: 10, Brokers: 100}}
	segments := [][]byte{kafkaSegment(b, shapes[0]), kafkaSegment(b, shapes[1])}
	var elapsed, linear, memory Rounds
	for b.Loop() {
		var seconds, cpu, bytes [2]float64
		for i, s := range shapes {
			config := kafkaController(b, segments[i])
			var before, after runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&before)
			start, used := time.Now(), cpuTime()
			r, err := migrate.Import(env.OS(""), migrate.Options{Sources: node.Sources{File: config}})
			if err != nil || r.Metadata.Image.PartitionCount() != s.Size() {
				b.Fatal(r, err)
			}
			seconds[i], cpu[i] = time.Since(start).Seconds(), (cpuTime()-used)/float64(s.Size())
			runtime.ReadMemStats(&after)
			bytes[i] = float64(after.TotalAlloc-before.TotalAlloc) / float64(s.Size())
		}
		elapsed.Add(seconds[0], seconds[1])
		linear.Add(cpu[0], cpu[1])
		memory.Add(bytes[0], bytes[1])
	}
	elapsed.Report(b)
	linear.ReportAs(b, "linear-")
	memory.ReportAs(b, "memory-")
}

// kafkaSegment returns a metadata log that creates the partitions, and then changes the leader of each one twice.
func kafkaSegment(b *testing.B, s Shape) (segment []byte) {
	records := []*metadatapb.Record{{Kind: &metadatapb.Record_FeatureLevel{FeatureLevel: &metadatapb.FeatureLevel{Name: image.FeatureKafkaMetadataVersion, Level: kraft.LevelMax}}}}
	records = slices.AppendSeq(records, s.mustBuild(b).Records())
	for _, r := range slices.Concat(records, records) {
		if p := r.GetPartition(); p != nil {
			change := &metadatapb.PartitionChange{TopicId: p.TopicId, Partition: p.Partition, Leader: &metadatapb.LeaderChange{Leader: p.Leader}}
			records = append(records, &metadatapb.Record{Kind: &metadatapb.Record_PartitionChange{PartitionChange: change}})
		}
	}
	h := kraft.Header{Epoch: 1}
	for chunk := range slices.Chunk(records, 1000) {
		batch, err := kraft.Batch(h, kraft.LevelMax, chunk)
		if err != nil {
			b.Fatal(err)
		}
		segment, h.Offset = append(segment, batch...), h.Offset+int64(len(chunk))
	}
	return segment
}

// kafkaController writes the directory of a single controller, and returns the path of its configuration.
func kafkaController(b *testing.B, segment []byte) string {
	dir, id := b.TempDir(), node.RandomUUID()
	for name, content := range map[string][]byte{
		"data/__cluster_metadata-0/00000000000000000000.log": segment,
		"data/meta.properties":                               fmt.Appendf(nil, "version=1\nnode.id=1001\ncluster.id=%v\ndirectory.id=%[1]v\n", id),
		"server.properties": fmt.Appendf(nil, "process.roles=controller\nnode.id=1001\nlog.dirs=%s/data\n"+
			"listeners=CONTROLLER://localhost:9093\ncontroller.quorum.voters=1001@localhost:9093\n", dir),
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			b.Fatal(err)
		}
		if err := os.WriteFile(path, content, 0o600); err != nil {
			b.Fatal(err)
		}
	}
	return filepath.Join(dir, "server.properties")
}
