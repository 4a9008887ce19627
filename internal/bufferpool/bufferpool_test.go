package bufferpool

import (
	"math/rand/v2"
	"testing"
)

func TestBuffersHaveTheLengthAndWasteAtMostHalf(t *testing.T) {
	var p Pool
	random := rand.New(rand.NewPCG(1, 1))
	lengths := []int{0, 1, 256, 257, 1 << exponentMax, 1<<exponentMax + 1}
	for range 1000 {
		lengths = append(lengths, random.IntN(1<<random.IntN(20)))
	}
	for _, length := range lengths {
		b := p.Get(length)
		if len(*b) != length || cap(*b) > max(1<<exponentMin, 2*length) {
			t.Fatalf("a buffer for %d bytes has length %d and capacity %d", length, len(*b), cap(*b))
		}
		p.Put(b)
	}
}

func TestForeignBufferServesOnlyLengthsThatFit(t *testing.T) {
	var p Pool
	for _, capacity := range []int{0, 100, 1000} {
		b := make([]byte, capacity)
		p.Put(&b)
	}
	for _, length := range []int{256, 512, 1001} {
		if b := p.Get(length); len(*b) != length {
			t.Errorf("a buffer for %d bytes has length %d", length, len(*b))
		}
	}
}
