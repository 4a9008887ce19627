//go:build release

package compat

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/test/cluster"
)

// releaseBinary returns the program of the release that .ci/compat has built.
func releaseBinary(t *testing.T) string {
	path := os.Getenv("QUORATE_RELEASE_BIN")
	if path == "" {
		t.Fatal("QUORATE_RELEASE_BIN is not set: run this test with .ci/compat")
	}
	return path
}

// TestRecordData lets a release write the archives that TestDataOfReleasesOpens reads.
func TestRecordData(t *testing.T) {
	version := os.Getenv("QUORATE_RELEASE")
	for stop, signal := range map[string]syscall.Signal{"stopped": syscall.SIGTERM, "killed": syscall.SIGKILL} {
		t.Run(stop, func(t *testing.T) {
			t.Parallel()
			m := manifest{Groups: version != "0.1.0", Settings: map[int][]string{}}
			set := []string{"metadata.log.snapshot.entries=8"}
			if m.Groups {
				set = append(set, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
			}
			c := cluster.Start(t, cluster.Options{Binary: releaseBinary(t), Controllers: 1, Brokers: 3, Set: set})
			writeOrders(t, c)
			if m.Groups {
				writeGroupAndTransactions(t, c)
			}
			m.MetadataVersion = metadataVersion(t.Context(), t, kadm.NewClient(c.Client(t)))
			c.WholeISRs(t, waitMax)
			for _, id := range c.IDs("controller") {
				if signal == syscall.SIGKILL { // all nodes end at once, before a controller can fence a broker
					c.Pause(t, id)
				}
			}
			for _, id := range slices.Concat(c.IDs("broker"), c.IDs("controller")) {
				c.Signal(t, id, signal)
				c.AwaitGone(t, id)
			}
			m.Stopped, m.ClusterID, m.Kafka, m.Controllers = time.Now().UTC(), c.ClusterID, c.Kafka, c.Controllers
			for _, n := range c.Nodes {
				settings := slices.DeleteFunc(entries(t, n.Config), func(s string) bool { return strings.HasPrefix(s, "log.dirs=") })
				m.Settings[n.ID] = append(settings, set...)
			}
			writeArchive(t, archivePath(version, stop), c, m)
		})
	}
}

func writeOrders(t *testing.T, c *cluster.Cluster) {
	c.Must(t, "topic", "create", orders, "--replica-assignment", "1:2:3,2:3:1", "--config", "retention.ms=-1", "--config", "segment.bytes=1048576")
	c.Must(t, "topic", "create", "deleted")
	c.Must(t, "topic", "delete", "deleted")
	clients := []*kgo.Client{
		connect(t, c.Access(), kgo.ProducerBatchCompression(kgo.NoCompression())),
		connect(t, c.Access(), kgo.ProducerBatchCompression(kgo.Lz4Compression())),
	}
	for offset := range int64(orderCount) {
		if offset == orderCount/2 {
			c.Signal(t, 1, syscall.SIGTERM)
			c.AwaitGone(t, 1)
			c.Restart(t, 1)
			c.WholeISRs(t, waitMax)
		}
		for i, client := range clients {
			r := &kgo.Record{Topic: orders, Partition: int32(i), Value: []byte(order(int32(i), offset))}
			must(t, client.ProduceSync(t.Context(), r).FirstErr())
		}
	}
	cluster.Eventually(t, waitMax, "the controller has a snapshot", func() error {
		found := false
		err := filepath.WalkDir(c.Node(t, c.IDs("controller")[0]).DataDir, func(path string, _ fs.DirEntry, err error) error {
			found = found || filepath.Base(path) == "state.bin" && !strings.Contains(path, ".tmp")
			return err
		})
		if err == nil && !found {
			err = errors.New("no file state.bin")
		}
		return err
	})
}

func writeGroupAndTransactions(t *testing.T, c *cluster.Cluster) {
	ctx := t.Context()
	var offsets kadm.Offsets
	offsets.AddOffset(orders, 0, billingOffset, -1)
	offsets.AddOffset(orders, 1, billingOffset, -1)
	admin := kadm.NewClient(c.Client(t))
	cluster.Eventually(t, waitMax, "the offsets are committed", func() error { return admin.CommitAllOffsets(ctx, billing, offsets) })
	c.Must(t, "topic", "create", payments)
	for _, id := range []string{"committed", "aborted", "open"} {
		client := connect(t, c.Access(), kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
		must(t, client.BeginTransaction())
		for i := range 2 {
			must(t, client.ProduceSync(ctx, &kgo.Record{Topic: payments, Value: fmt.Appendf(nil, "%s %d", id, i)}).FirstErr())
		}
		if id == "open" {
			break
		}
		must(t, client.EndTransaction(ctx, id == "committed"))
		cluster.Eventually(t, waitMax, "the transaction is complete", func() error {
			described, err := admin.DescribeTransactions(ctx, id)
			if err == nil && !strings.HasPrefix(described[id].State, "Complete") {
				err = fmt.Errorf("%+v", described)
			}
			return err
		})
	}
}

func writeArchive(t *testing.T, path string, c *cluster.Cluster, m manifest) {
	var packed bytes.Buffer
	z := zip.NewWriter(&packed)
	add := func(name string, modified time.Time, data []byte) error {
		if bytes.Contains(data, []byte(c.Dir)) {
			return fmt.Errorf("%s contains a path of this machine", name)
		}
		w, err := z.CreateHeader(&zip.FileHeader{Name: name, Modified: modified.UTC(), Method: zip.Deflate})
		if err == nil {
			_, err = w.Write(bytes.ReplaceAll(data, thisBoot(t), []byte(otherBoot)))
		}
		return err
	}
	for _, n := range c.Nodes {
		must(t, filepath.Walk(n.DataDir, func(path string, info fs.FileInfo, err error) error {
			name := strconv.Itoa(n.ID) + strings.TrimPrefix(path, n.DataDir)
			switch {
			case err != nil, filepath.Base(path) == ".quorate_reserve": // a large file without content
				return err
			case info.IsDir():
				return add(name+"/", info.ModTime(), nil)
			}
			data, err := os.ReadFile(path)
			return errors.Join(err, add(name, info.ModTime(), data))
		}))
	}
	text, err := json.MarshalIndent(m, "", "  ")
	must(t, errors.Join(err, add(manifestFile, m.Stopped, text), z.Close()))
	must(t, os.WriteFile(path, packed.Bytes(), 0o644))
}
