package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/test/quoratetest"
)

// create makes a topic with 300 records in segments of 30.
func (d *disks) create(replicas string, configs ...string) {
	d.t.Helper()
	d.does("topic create t --config segment.bytes=700 --config min.insync.replicas=1 --replica-assignment "+replicas+" "+strings.Join(configs, " "), 0)
	d.write(0, 300)
}

func TestDamagedSegmentIsRepairedBeforeAMove(t *testing.T) {
	for _, how := range []quoratetest.Damage{quoratetest.Remove, quoratetest.Shorten, quoratetest.FlipBit} {
		t.Run(string(how), func(t *testing.T) {
			withDisks(t, func(d *disks) {
				d.create("1:2")
				d.damage(1, how, 70)
				d.soon("topic describe t -o json", 0, `"leader":2`, `"isr":[2,1]`)
				d.soon("partition elect t-0 --preferred", 0)
				d.does("partition reassign t-0 --replicas 1,3 --wait=data", 0) // broker 3 reads all records of the leader
				d.reads("0-299", 300)
				d.soon("topic verify t", 0, "checked 2 replicas of 1 partition,", "no damage and no difference")
				d.does("metadata history t-0", 0, "broker 1 cannot read a part of its log", "broker 1 has no damage any more")
			})
		})
	}
}

// The replicas have different segments, because only broker 3 copies the log after the segment size has changed.
func TestReplicasWithOtherSegmentsRepairEachOther(t *testing.T) {
	withDisks(t, func(d *disks) {
		d.create("1")
		d.does("config set --topic t segment.bytes=100000", 0)
		d.does("partition reassign t-0 --replicas 1,3 --wait=data", 0)
		d.Stop(3)
		d.Corrupt(3, quoratetest.Record("t", 0, 50), quoratetest.FlipBit)
		d.Corrupt(3, quoratetest.Record("t", 0, 290), quoratetest.Shorten)
		d.damage(1, quoratetest.Remove, 0, 70)
		d.soon("status", 1, "t-0: broker 1 cannot read offsets 0-29, 60-89; the repair may need the copy of broker 3, which is fenced")
		d.does("partition skip-lost t-0", 1, "another replica may have a good copy")
		d.does("partition reassign t-0 --replicas 1", 0)
		d.does("partition reassignments", 0, "t-0") // waits for the repair
		d.does("partition reassign t-0 --replicas 1,3", 0)
		d.Restart(3)
		d.soon("topic verify t", 0)
		d.soon("status", 0, "healthy")
		d.reads("0-299", 300)
	})
}

func TestCheckStopProtectsTheLastGoodCopy(t *testing.T) {
	withDisks(t, func(d *disks) {
		d.create("1:2")
		d.Stop(1)
		d.Corrupt(1, quoratetest.Record("t", 0, 70), quoratetest.Remove)
		d.Cut(1, 2)
		d.Restart(1)
		d.soon("status", 1, "broker 1 cannot read offsets 60-89")
		d.Stop(2)
		d.soon("partition elect t-0 --unclean", 0)
		d.Restart(2)
		d.soon("check stop 2", 1, "partition t-0: the node may have the last good copy of offsets 60-89")
		d.Heal()
		d.soon("status", 0, "healthy")
		d.does("check stop 2", 0)
		d.reads("0-299", 300)
	})
}

func TestLostOffsetsAreNamedAndSkipped(t *testing.T) {
	for _, replicas := range []string{"1", "1:2:3"} {
		t.Run(replicas, func(t *testing.T) {
			withDisks(t, func(d *disks) {
				d.create(replicas)
				brokers := len(strings.Split(replicas, ":"))
				for id := 1; id <= brokers; id++ {
					d.Corrupt(id, quoratetest.Record("t", 0, 70), quoratetest.FlipBit)
					d.Corrupt(id, quoratetest.Record("t", 0, 290), quoratetest.FlipBit)
				}
				d.does("topic verify", 1, "offsets 70-79, 290-299 are damaged")
				d.soon("status", 1, "t-0: offsets 70-79, 290-299 are lost: no replica has a good copy", "quorate partition skip-lost t-0")
				d.until(func() error {
					topic, partitions := d.describe()
					if _, _, err := d.fetch(topic, partitions[0].Leader, 0, 75); !errors.Is(err, kerr.CorruptMessage) {
						return fmt.Errorf("a read of a lost offset: %v", err)
					}
					return nil
				})
				d.write(300, 310)
				d.does("partition skip-lost t-0 --dry-run", 0, "would have skipped offsets 70-79, 290-299 of t-0")
				d.does("partition skip-lost t-0", 0, "skipped offsets 70-79, 290-299 of t-0")
				d.does("status", 0, "healthy")
				d.reads("0-69, 80-289, 300-309", 310)
				d.does("partition reassign t-0 --replicas 2,3 --wait=data", 0)
				d.reads("0-69, 80-289, 300-309", 310)
				d.does("topic verify t", 0)
				d.does("metadata history t-0", 0, "gave up the lost offsets", "skippedOffsets: 70-79, 290-299")
			})
		})
	}
}

// Broker 1 has records at the damaged offsets that were never committed. They must not replace the lost ones.
func TestDivergedEndIsNoSource(t *testing.T) {
	withDisks(t, func(d *disks) {
		d.create("1:2")
		d.Stop(2)
		d.soon("topic describe t", 0, "under-replicated")
		d.write(1000, 1020) // wrong values for offsets 300 to 319
		d.Stop(1)
		d.Restart(2)
		d.soon("partition elect t-0 --unclean", 0)
		d.write(300, 320)
		d.damage(2, quoratetest.FlipBit, 70, 300)
		d.soon("topic verify t", 1, "offsets 70-79, 300-309 are damaged")
		d.Restart(1)
		d.soon("status", 1, "t-0: offsets 300-309 are lost")
		d.does("partition skip-lost t-0", 0, "skipped offsets 300-309 of t-0")
		d.reads("0-299, 310-319", 320)
	})
}

func TestVerifyNamesWhatItCannotCheck(t *testing.T) {
	withDisks(t, func(d *disks) {
		d.create("1:2:3")
		d.does("topic verify nothing", 1, "UNKNOWN_TOPIC_OR_PARTITION")
		d.soon("topic verify t -o json", 0, `"whole":true`, `"compared":[{"start":0,"end":300}]`)
		d.Kill(3)
		d.does("topic verify t", 3, "not checked: broker 3 does not answer", "checked 2 replicas of 1 partition; 1 replica could not be checked")
	})
}

func TestScrubberFindsDamageAndTheLeaderHandsOver(t *testing.T) {
	withDisks(t, func(d *disks) {
		d.create("1:2:3")
		d.Corrupt(1, quoratetest.Record("t", 0, 70), quoratetest.FlipBit)
		d.soon("metadata history t-0", 0, "damagedOffsets: 70-79", "a whole replica leads instead of a damaged one", "broker 1 has no damage any more")
		d.does("partition elect t-0 --preferred", 0)
		d.reads("0-299", 300)
	}, quoratetest.Set("log.scrub.interval.ms", "5000"))
}
