package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/test/quoratetest"
)

// A pattern has one bit for each of 4 segments on 3 replicas. A set bit means damage.
type pattern int

const (
	patternSegments    = 4
	patternCount       = 1 << (3 * patternSegments)
	patternsPerCluster = 64
)

func (p pattern) damages(broker int, segment int64) bool {
	return p>>((broker-1)*patternSegments)>>segment&1 == 1
}

func (p pattern) lost() (offsets image.OffsetRanges) {
	for s := range int64(patternSegments) {
		if p.damages(1, s) && p.damages(2, s) && p.damages(3, s) {
			offsets = offsets.With(image.OffsetRange{Start: 10 * s, End: 10*s + 10})
		}
	}
	return offsets
}

// TestPatternsOfDamage is the experiment of "Protocol-Aware Recovery for Consensus-Based Storage" (FAST 2018). Each
// partition gets one pattern. By default it runs the patterns of one cluster. `make patterns` runs all.
func TestPatternsOfDamage(t *testing.T) {
	order := rand.New(rand.NewPCG(1, 2)).Perm(patternCount)
	all := os.Getenv("PATTERNS") == "all"
	if !all {
		order = append(order[:patternsPerCluster-1], patternCount-1)
	}
	whole, lossy := 0, 0
	for part := range slices.Chunk(order, patternsPerCluster) {
		withDisks(t, func(d *disks) {
			w := d.applyPatterns(part)
			whole, lossy = whole+w, lossy+len(part)-w
		})
	}
	t.Logf("%d patterns ended with three whole replicas, %d with the exact loss", whole, lossy)
	if all && (whole != 2401 || lossy != 1695) {
		t.Errorf("want 2401 and 1695")
	}
}

// applyPatterns damages one partition with each pattern, and checks the result. It returns how many end without damage.
func (d *disks) applyPatterns(patterns []int) (whole int) {
	d.does(fmt.Sprintf("topic create t --partitions %d --config segment.bytes=300", len(patterns)), 0)
	d.write(0, 10*patternSegments)
	random := rand.New(rand.NewPCG(uint64(patterns[0]), 0))
	kinds := []quoratetest.Damage{quoratetest.FlipBit, quoratetest.Shorten, quoratetest.Remove}
	for broker := 1; broker <= 3; broker++ {
		d.Stop(broker)
		for i, p := range patterns {
			for s := range int64(patternSegments) {
				if pattern(p).damages(broker, s) {
					d.Corrupt(broker, quoratetest.File(fmt.Sprintf("t-%d/%020d.log", i, 10*s), quoratetest.Anywhere), kinds[random.IntN(len(kinds))])
				}
			}
		}
	}
	d.Heal()
	d.soon("topic verify t", 1, fmt.Sprintf("checked %d replicas", 3*len(patterns)))
	d.until(func() error {
		_, partitions := d.describe()
		for i, p := range partitions {
			lost, exact := pattern(patterns[i]).lost(), 0
			for _, r := range p.Damage {
				if slices.Equal(r.Damaged, lost) && slices.Equal(r.Lost, lost) {
					exact++
				}
			}
			if exact != len(p.Damage) || len(lost) > 0 && exact != 3 {
				return fmt.Errorf("partition %d with pattern %012b has the damage %+v, want offsets [%v] lost", i, patterns[i], p.Damage, lost)
			}
		}
		return nil
	})
	d.WaitISR("t")
	return d.checkPatterns(patterns)
}

// checkPatterns reads the files of all replicas again, and then all offsets as a consumer.
func (d *disks) checkPatterns(patterns []int) (whole int) {
	var verified struct {
		Partitions []struct {
			Replicas []struct {
				Checked bool
				Found   image.OffsetRanges
			}
			Different image.OffsetRanges
		}
	}
	d.decode("topic verify t -o json", &verified)
	topic, partitions := d.describe()
	for i, v := range verified.Partitions {
		lost := pattern(patterns[i]).lost()
		for _, r := range v.Replicas {
			if !r.Checked || !slices.Equal(r.Found, lost) || len(v.Different) > 0 {
				d.t.Fatalf("partition %d with pattern %012b: %+v, want offsets [%v] damaged", i, patterns[i], v, lost)
			}
		}
		for offset := int64(0); offset < 10*patternSegments; offset += 10 {
			segment := image.OffsetRanges{{Start: offset, End: offset + 10}}
			read, _, err := d.fetch(topic, partitions[i].Leader, int32(i), offset)
			if isLost := len(lost.Intersect(segment)) > 0; isLost && !errors.Is(err, kerr.CorruptMessage) || !isLost && len(segment.Without(read)) > 0 {
				d.t.Fatalf("partition %d with pattern %012b: a read at %d returns [%v], %v", i, patterns[i], offset, read, err)
			}
		}
		if len(lost) == 0 {
			whole++
		}
	}
	return whole
}
