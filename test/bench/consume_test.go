package bench

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/test/cluster"
)

const (
	// consumedRecords is the number of records of recordBytes that a round consumes, from consumedPartitions
	// partitions.
	consumedRecords    = 400_000
	consumedPartitions = 12
	// tickMicroseconds is the unit of processor times in /proc (USER_HZ is 100).
	tickMicroseconds = 10_000
	// groupCommitInterval is the time between two offset commits of a member. It is short, so each round has some.
	groupCommitInterval = 100 * time.Millisecond
)

// BenchmarkConsume consumes records of 1 KiB with one client. It measures records per second, and the processor time of
// all brokers for one record in microseconds. The reference copies the same segment files to a socket.
func BenchmarkConsume(b *testing.B) {
	c := startConsumed(b)
	segments, err := filepath.Glob(filepath.Join(c.Node(b, c.IDs("broker")[0]).DataDir, "consumed-*", "*.log"))
	if err != nil || len(segments) < consumedPartitions {
		b.Fatalf("%d segments, %v", len(segments), err)
	}
	consumeAll(b, c)
	var rates, costs Rounds
	for b.Loop() {
		before, began := nodeTime(b, c, c.IDs("broker")...), time.Now()
		consumeAll(b, c)
		rate := consumedRecords / time.Since(began).Seconds()
		cost := (nodeTime(b, c, c.IDs("broker")...) - before) / consumedRecords
		began = time.Now()
		bare := copyToSocket(b, segments) / consumedRecords
		rates.Add(rate, consumedRecords/time.Since(began).Seconds())
		costs.Add(cost, bare)
	}
	rates.Report(b)
	costs.ReportAs(b, "cpu-")
}

// startConsumed starts a cluster with the topic of fillConsumed.
func startConsumed(b *testing.B) *cluster.Cluster {
	b.Helper()
	c := cluster.Start(b, cluster.Options{})
	fillConsumed(b, c)
	return c
}

// fillConsumed creates a topic that contains the records, the same number in each partition.
func fillConsumed(b *testing.B, c *cluster.Cluster) {
	b.Helper()
	c.Must(b, "topic", "create", "consumed", "--partitions", strconv.Itoa(consumedPartitions), "--replication-factor", "3")
	c.WholeISRs(b, time.Minute)
	client := c.Client(b, kgo.DefaultProduceTopic("consumed"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MaxBufferedRecords(recordsBuffered), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	value := make([]byte, recordBytes)
	_, _ = rand.Read(value)
	failed := make(chan error, 1)
	for i := range consumedRecords {
		client.Produce(ctx, &kgo.Record{Partition: int32(i % consumedPartitions), Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				select {
				case failed <- err:
				default:
				}
			}
		})
	}
	if err := client.Flush(ctx); err != nil {
		b.Fatal(err)
	}
	select {
	case err := <-failed:
		b.Fatal(err)
	default:
	}
}

// consumeAll reads every record once. It returns the number of records per second after the first fetch, so without the
// time to start the client.
func consumeAll(b *testing.B, c *cluster.Cluster, opts ...kgo.Opt) float64 {
	b.Helper()
	client := c.Client(b, append(opts, kgo.ConsumeTopics("consumed"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var began time.Time
	first := 0
	for n := 0; n < consumedRecords; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			b.Fatalf("after %d of %d records: %v", n, consumedRecords, err)
		}
		n += fetches.NumRecords()
		if began.IsZero() {
			began, first = time.Now(), n
		}
	}
	return float64(consumedRecords-first) / time.Since(began).Seconds()
}

// nodeTime returns the processor time that the nodes have used together, in microseconds.
func nodeTime(b *testing.B, c *cluster.Cluster, ids ...int) float64 {
	b.Helper()
	sum := 0
	for _, id := range ids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", c.Node(b, id).PID))
		if err != nil {
			b.Fatal(err)
		}
		_, after, _ := strings.Cut(string(stat), ") ")
		const user, system = 11, 12 // fields after the command
		fields := strings.Fields(after)
		for _, i := range []int{user, system} {
			ticks, err := strconv.Atoi(fields[i])
			if err != nil {
				b.Fatal(err)
			}
			sum += ticks
		}
	}
	return float64(sum) * tickMicroseconds
}

// copyToSocket sends files over a loopback connection whose reader discards them. It returns the processor time of the
// sender in microseconds.
func copyToSocket(b *testing.B, files []string) float64 {
	b.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer ln.Close()
	received := make(chan int64, 1)
	go func() {
		conn, err := ln.Accept()
		if err != nil {
			received <- 0
			return
		}
		defer conn.Close()
		buf, sum := make([]byte, 1<<20), int64(0)
		for err == nil {
			var n int
			n, err = conn.Read(buf)
			sum += int64(n)
		}
		received <- sum
	}()
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before, sent := threadTime(b), int64(0)
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			b.Fatal(err)
		}
		n, err := io.Copy(conn, f)
		f.Close()
		if err != nil {
			b.Fatal(err)
		}
		sent += n
	}
	used := threadTime(b) - before
	conn.Close()
	if got := <-received; got != sent || sent < consumedRecords*recordBytes {
		b.Fatalf("%d of %d bytes were received", got, sent)
	}
	return used
}

// threadTime returns the processor time that this thread has used, in microseconds.
func threadTime(b *testing.B) float64 {
	b.Helper()
	const thisThread = 1 // RUSAGE_THREAD
	var u syscall.Rusage
	if err := syscall.Getrusage(thisThread, &u); err != nil {
		b.Fatal(err)
	}
	return microseconds(time.Duration(u.Utime.Nano() + u.Stime.Nano()))
}
