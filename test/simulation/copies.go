//go:build simulation

package simulation

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/broker/recordbatch"
)

// record identifies a record of a topic with one partition.
type record struct {
	topic  string
	offset int64
	value  string
}

// foundBatch is a batch with a valid checksum in a segment file.
type foundBatch struct {
	file  string
	at    int
	batch recordbatch.Batch
}

// findBatches returns the valid batches of a topic in the files of a broker, ordered by file and position. It also finds
// those after damage. invalid is the number of other bytes in the segments.
func findBatches(files map[string][]byte, topic string) (found []foundBatch, invalid int) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if path.Base(path.Dir(name)) != topic+"-0" || path.Ext(name) != ".log" {
			continue
		}
		for data, at := files[name], 0; at < len(data); {
			b, _, err := recordbatch.Next(data[at:])
			if err != nil || b.Check() != nil {
				at, invalid = at+1, invalid+1
				continue
			}
			found, at = append(found, foundBatch{name, at, b}), at+len(b)
		}
	}
	return found, invalid
}

// recoveryPoint returns the offset up to which the files of a broker show that a topic is synced.
func recoveryPoint(files map[string][]byte, topic string) (offset int64) {
	for name, data := range files {
		if _, line, ok := strings.Cut(string(data), "\n"+topic+" 0 "); ok && path.Base(name) == "recovery-point-offset-checkpoint" {
			_, _ = fmt.Sscan(line, &offset) // 0 is the safe value
		}
	}
	return offset
}

// copies decides which records still have a good copy. It reads the disks itself, and does not use the brokers' checks.
//
// A good copy is a batch with a valid checksum, with three exceptions. The checksum does not include the offset and the leader
// epoch, so a batch that a fault has changed is never good. And when unsynced data is lost, a log ends at its first hole:
// nothing shows that the batches after the hole belong to it. And a first attempt that a producer has repeated in a later
// leader epoch is no copy of the acknowledged batch, even at the same offset: its replica must truncate it.
type copies struct {
	brokers int
	files   func(broker int) map[string][]byte

	// void contains the exceptions of the current round: the content of batches, by broker.
	void map[int]map[string]bool
	// damaged contains the records that have lost a copy to damage in the current round, and damagedBrokers their brokers.
	damaged        map[record]bool
	damagedBrokers map[int]bool
	// gone contains the records whose last good copy a fault has destroyed. The value is true if damage has contributed.
	gone map[record]bool
	// unlinked contains, by topic, the lowest end of a log whose active segment was removed in the current round. Its broker
	// continues to append to the open file. seen contains the records that have had a good copy since then.
	unlinked map[string]int64
	seen     map[record]bool
}

func newCopies(brokers int, files func(int) map[string][]byte) *copies {
	c := &copies{brokers: brokers, files: files, gone: map[record]bool{}}
	c.endRound()
	return c
}

// endRound is called when all replicas are whole again.
func (c *copies) endRound() {
	c.void, c.damaged, c.damagedBrokers = map[int]map[string]bool{}, map[record]bool{}, map[int]bool{}
	c.unlinked, c.seen = map[string]int64{}, map[record]bool{}
	for id := 1; id <= c.brokers; id++ {
		c.void[id] = map[string]bool{}
	}
}

// good returns the records of which these files of a broker have a good copy.
func (c *copies) good(broker int, files map[string][]byte) map[record]bool {
	records := map[record]bool{}
	for _, topic := range ledgerTopics {
		found, _ := findBatches(files, topic)
		for _, f := range found {
			if c.void[broker][string(f.batch)] {
				continue
			}
			r := recordbatch.NewReader(f.batch)
			for r.Next() {
				records[record{topic, r.Record.Offset, string(r.Record.Value)}] = true
			}
			r.Close()
		}
	}
	return records
}

// during calls fault, which destroys data of these brokers, and records which records have lost their last good copy.
// damages is false if the fault drops only unsynced data.
func (c *copies) during(brokers []int, damages bool, fault func() error) error {
	c.voidAttempts()
	before, had := map[int]map[string][]byte{}, map[int]map[record]bool{}
	for _, id := range brokers {
		before[id] = c.files(id)
		had[id] = c.good(id, before[id])
	}
	if err := fault(); err != nil {
		return err
	}
	left := map[int]map[record]bool{}
	for id := 1; id <= c.brokers; id++ {
		files := c.files(id)
		if before[id] != nil {
			c.damagedBrokers[id] = c.damagedBrokers[id] || damages
			c.voidBatches(id, before[id], files, !damages)
			if damages {
				c.noteUnlinked(before[id], files)
			}
		}
		left[id] = c.good(id, files)
	}
	for id, records := range had {
		for r := range records {
			if c.seen[r] = true; !left[id][r] && c.damagedBrokers[id] {
				c.damaged[r] = true
			}
		}
	}
	for _, records := range had {
		for r := range records {
			if !slices.ContainsFunc(slices.Collect(maps.Values(left)), func(good map[record]bool) bool { return good[r] }) {
				c.gone[r] = c.damaged[r]
			}
		}
	}
	return nil
}

// voidAttempts adds the batches whose first record another broker has at the same offset in a later leader epoch.
func (c *copies) voidAttempts() {
	type attempt struct {
		broker int
		batch  recordbatch.Batch
	}
	attempts, newest := map[record][]attempt{}, map[record]int32{}
	for id := 1; id <= c.brokers; id++ {
		files := c.files(id)
		for _, topic := range ledgerTopics {
			found, _ := findBatches(files, topic)
			for _, f := range found {
				r := recordbatch.NewReader(f.batch)
				if !c.void[id][string(f.batch)] && r.Next() {
					first := record{topic, r.Record.Offset, string(r.Record.Value)}
					attempts[first], newest[first] = append(attempts[first], attempt{id, f.batch}), max(newest[first], f.batch.LeaderEpoch())
				}
				r.Close()
			}
		}
	}
	for first, list := range attempts {
		for _, a := range list {
			if a.batch.LeaderEpoch() < newest[first] {
				c.void[a.broker][string(a.batch)] = true
			}
		}
	}
}

// voidBatches adds the exceptions that a fault has caused in the files of a broker.
func (c *copies) voidBatches(broker int, before, after map[string][]byte, dropsUnsynced bool) {
	for _, topic := range ledgerTopics {
		found, _ := findBatches(after, topic)
		next, hole := recoveryPoint(after, topic), false
		for _, f := range found {
			old := before[f.file]
			changed := !dropsUnsynced && len(old) >= f.at+len(f.batch) && !bytes.Equal(old[f.at:f.at+len(f.batch)], f.batch)
			if changed || c.void[broker][string(f.batch)] {
				c.void[broker][string(f.batch)] = true
				continue
			}
			if hole = hole || dropsUnsynced && f.batch.BaseOffset() > next; hole {
				c.void[broker][string(f.batch)] = true
			}
			next = max(next, f.batch.NextOffset())
		}
	}
}

// noteUnlinked notes the topics whose last segment with records a fault has removed from the files of a broker.
func (c *copies) noteUnlinked(before, after map[string][]byte) {
	for _, topic := range ledgerTopics {
		found, _ := findBatches(before, topic)
		if len(found) == 0 {
			continue
		}
		last := found[len(found)-1]
		if _, exists := after[last.file]; exists {
			continue
		}
		if end, ok := c.unlinked[topic]; !ok || last.batch.NextOffset() < end {
			c.unlinked[topic] = last.batch.NextOffset()
		}
	}
}

// observe notes the records that have a good copy now. It must be called before each event that can make a broker truncate.
func (c *copies) observe() {
	for id := 1; id <= c.brokers && len(c.unlinked) > 0; id++ {
		maps.Copy(c.seen, c.good(id, c.files(id)))
	}
}

// acknowledged counts a record as destroyed by damage if it was appended only to removed files, and so never had a copy.
func (c *copies) acknowledged(r record) {
	if end, ok := c.unlinked[r.topic]; ok && r.offset >= end && !c.seen[r] {
		c.gone[r] = true
	}
}

// mayBeLost reports whether the promise permits the loss of an acknowledged record.
func (c *copies) mayBeLost(r record) bool {
	byDamage, gone := c.gone[r]
	return gone && (byDamage || r.topic == looseTopic)
}
