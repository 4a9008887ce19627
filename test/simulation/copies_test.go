//go:build simulation

package simulation

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/broker/recordbatch"
)

// The checker must permit exactly the losses that the promise permits. Two brokers have the offsets 0 to 2.
func TestWhichRecordsMayBeLost(t *testing.T) {
	var segment []byte
	for offset := range int64(3) {
		b := recordbatch.Batch(logtest.Batch{Values: [][]byte{[]byte("value")}}.Bytes())
		b.SetBaseOffset(offset)
		segment = append(segment, b...)
	}
	size := len(segment) / 3
	flip := func(at int) func([]byte) []byte { return func(p []byte) []byte { p[at] ^= 2; return p } }
	keep := func(n int) func([]byte) []byte { return func(p []byte) []byte { return p[:n*size] } }
	for name, c := range map[string]struct {
		topic   string
		damages bool
		faults  [2]func([]byte) []byte
		want    []int64
	}{
		"different records":      {syncedTopic, true, [2]func([]byte) []byte{flip(size - 1), flip(2*size - 1)}, nil},
		"the same record":        {syncedTopic, true, [2]func([]byte) []byte{flip(2*size - 1), flip(2*size - 1)}, []int64{1}},
		"outside the checksum":   {syncedTopic, true, [2]func([]byte) []byte{flip(size + 15), keep(1)}, []int64{1}},
		"power loss":             {looseTopic, false, [2]func([]byte) []byte{keep(1), keep(2)}, []int64{2}},
		"power loss with a hole": {looseTopic, false, [2]func([]byte) []byte{keep(1), flip(2*size - 1)}, []int64{1, 2}},
		"power loss when synced": {syncedTopic, false, [2]func([]byte) []byte{keep(1), keep(2)}, nil},
	} {
		disks := [][]byte{bytes.Clone(segment), bytes.Clone(segment)}
		copies := newCopies(2, func(id int) map[string][]byte {
			return map[string][]byte{fmt.Sprintf("%s-0/0.log", c.topic): bytes.Clone(disks[id-1])}
		})
		for i, fault := range c.faults {
			_ = copies.during([]int{i + 1}, c.damages, func() error { disks[i] = fault(disks[i]); return nil })
		}
		got := slices.DeleteFunc([]int64{0, 1, 2}, func(offset int64) bool { return !copies.mayBeLost(record{c.topic, offset, "value"}) })
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the offsets %v may be lost, want %v", name, got, c.want)
		}
	}
}

// Broker 1 appends to its removed segment. Only a record that no other broker has stored may be lost.
func TestRecordsInARemovedSegment(t *testing.T) {
	batch := func(offset int64) []byte {
		b := recordbatch.Batch(logtest.Batch{Values: [][]byte{[]byte("value")}}.Bytes())
		b.SetBaseOffset(offset)
		return b
	}
	const name = syncedTopic + "-0/0.log"
	disks := []map[string][]byte{{name: batch(0)}, {name: batch(0)}}
	copies := newCopies(2, func(id int) map[string][]byte { return disks[id-1] })
	_ = copies.during([]int{1}, true, func() error { disks[0] = map[string][]byte{}; return nil })
	disks[1][name] = slices.Concat(batch(0), batch(1))
	copies.observe()
	disks[1][name] = nil // a wrong truncation
	for offset, want := range []bool{false, false, true} {
		r := record{syncedTopic, int64(offset), "value"}
		if copies.acknowledged(r); copies.mayBeLost(r) != want {
			t.Errorf("offset %d may be lost: %v", offset, !want)
		}
	}
}

// Broker 1 has a record in leader epoch 2, and loses it. Broker 2 has a copy only if its batch has the same epoch.
func TestEarlierAttemptIsNoCopy(t *testing.T) {
	files := func(epoch int32) map[string][]byte {
		b := recordbatch.Batch(logtest.Batch{Values: [][]byte{[]byte("value")}}.Bytes())
		b.SetLeaderEpoch(epoch)
		return map[string][]byte{syncedTopic + "-0/0.log": b}
	}
	for epoch, want := range map[int32]bool{1: true, 2: false} {
		disks := []map[string][]byte{files(2), files(epoch)}
		copies := newCopies(2, func(id int) map[string][]byte { return disks[id-1] })
		_ = copies.during([]int{1}, true, func() error { disks[0] = map[string][]byte{}; return nil })
		if got := copies.mayBeLost(record{syncedTopic, 0, "value"}); got != want {
			t.Errorf("with a batch of epoch %d on broker 2, the record may be lost: %v", epoch, got)
		}
	}
}
