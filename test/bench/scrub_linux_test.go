package bench

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// BenchmarkScrub measures how many MB of a full segment are checked in a second, and how far the resident memory grows.
// The reference reads the file after it was removed from the page cache.
func BenchmarkScrub(b *testing.B) {
	dir := b.TempDir()
	m, err := log.NewManager(env.OS(""), slog.New(slog.DiscardHandler), log.DefaultConfig(dir))
	if err != nil {
		b.Fatal(err)
	}
	if _, err := m.Start(image.UUID{1}); err != nil {
		b.Fatal(err)
	}
	l, err := m.Open(log.Replica{Name: log.Name{Topic: "t"}, TopicID: image.UUID{1}}, log.DefaultLogConfig())
	if err != nil {
		b.Fatal(err)
	}
	batch, err := recordbatch.Build(plainBatch, []recordbatch.Record{{Value: make([]byte, 4096)}})
	for err == nil && l.Size() < 1e9 {
		_, err = l.Append(log.OwnBatch(batch), 1)
	}
	if err != nil || l.Flush() != nil {
		b.Fatal(err, l.Failure())
	}
	resident := func() float64 {
		var size, pages int
		data, err := os.ReadFile("/proc/self/statm")
		if _, scanErr := fmt.Sscan(string(data), &size, &pages); scanErr != nil {
			b.Fatal(err, scanErr)
		}
		return float64(pages*os.Getpagesize()) / (1 << 20)
	}
	var speed, memory Rounds
	for b.Loop() {
		read := readCold(b, filepath.Join(dir, "t-0", "00000000000000000000.log"))
		debug.FreeOSMemory()
		before, peak, began := resident(), 0.0, time.Now()
		if err := l.Scrub(context.Background(), func(int64) { peak = max(peak, resident()) }); err != nil || l.Damaged() != nil {
			b.Fatal(err, l.Damaged())
		}
		megabytes := float64(l.Size()) / 1e6
		speed.Add(megabytes/time.Since(began).Seconds(), megabytes/read.Seconds())
		memory.Add(peak-before, 1)
	}
	speed.Report(b)
	memory.ReportAs(b, "memory-")
}

var plainBatch = recordbatch.Header{ProducerID: recordbatch.NoProducerID}

// readCold returns the time for reading a synced file from the disk, with a buffer of 1 MiB.
func readCold(b *testing.B, path string) time.Duration {
	f, err := os.Open(path)
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		b.Fatal(err)
	}
	began := time.Now()
	if _, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{f}, make([]byte, 1<<20)); err != nil {
		b.Fatal(err)
	}
	return time.Since(began)
}
