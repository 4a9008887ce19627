package quoratetest_test

import (
	"bytes"
	"path"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/test/quoratetest"
)

// segments returns the content of all segments of orders-0 on a broker.
func segments(c *quoratetest.Cluster, id int) (content []byte) {
	for name, data := range c.Files(id) {
		if path.Base(path.Dir(name)) == "orders-0" && strings.HasSuffix(name, ".log") {
			content = append(content, data...)
		}
	}
	return content
}

func TestWhichStopsKeepUnsyncedRecords(t *testing.T) {
	for name, f := range map[string]struct {
		stop  func(*quoratetest.Cluster)
		keeps bool
	}{
		"kill":               {func(c *quoratetest.Cluster) { c.Kill(1) }, true},
		"stop and power off": {func(c *quoratetest.Cluster) { c.Stop(1); c.PowerOff(1) }, true},
		"kill and power off": {func(c *quoratetest.Cluster) { c.Kill(1); c.PowerOff(1) }, false},
		"power off all":      {func(c *quoratetest.Cluster) { c.PowerOff() }, false},
		"detach":             {func(c *quoratetest.Cluster) { c.DetachDisk(1); c.Kill(1001); c.Restart(1) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := quoratetest.New(t, quoratetest.Brokers(1))
				c.CreateTopic("orders", 1)
				c.Produce("orders", "unsynced")
				f.stop(c)
				if kept := bytes.Contains(segments(c, 1), []byte("unsynced")); kept != f.keeps {
					t.Errorf("the record is kept: %v", kept)
				}
			})
		})
	}
}

func TestCorruptFindsItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.New(t, quoratetest.Brokers(1))
		c.CreateTopic("orders", 1)
		for _, value := range []string{"a", "b", "c"} {
			c.Produce("orders", value)
		}
		c.Stop(1)
		want := segments(c, 1)
		batch := len(want) / 3
		check := func(where quoratetest.Place, how quoratetest.Damage) {
			t.Helper()
			if file := c.Corrupt(1, where, how); !bytes.Equal(segments(c, 1), want) {
				t.Fatalf("%s of %s left\n%x, want\n%x", how, file, segments(c, 1), want)
			}
		}
		want[2*batch-1] ^= 2
		check(quoratetest.Record("orders", 0, 1), quoratetest.FlipBit)
		want[20] ^= 2
		check(quoratetest.File("00000000000000000000.log", 20), quoratetest.FlipBit)
		want = want[:2*batch]
		check(quoratetest.Record("orders", 0, 2), quoratetest.Shorten)
		want = nil
		check(quoratetest.Record("orders", 0, quoratetest.Anywhere), quoratetest.Remove)
	})
}
