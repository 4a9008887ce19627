package bufferpool

import (
	"math/bits"
	"sync"
)

// Pooled buffers have a capacity of a power of two between these exponents. A larger message gets its own buffer.
const (
	exponentMin = 8
	exponentMax = 24
)

// Pool implements mem.BufferPool of gRPC. The zero value is ready for use.
type Pool struct {
	classes [exponentMax + 1]sync.Pool
}

// Get returns a buffer of a length. Its content is undefined.
func (p *Pool) Get(length int) *[]byte {
	exponent, capacity := max(exponentMin, bits.Len(uint(max(length, 1)-1))), length
	if exponent <= exponentMax {
		if b, ok := p.classes[exponent].Get().(*[]byte); ok {
			*b = (*b)[:length]
			return b
		}
		capacity = 1 << exponent
	}
	b := make([]byte, length, capacity)
	return &b
}

// Put keeps a buffer for a later Get. The caller must not use it afterwards.
func (p *Pool) Put(b *[]byte) {
	if exponent := bits.Len(uint(cap(*b))) - 1; exponentMin <= exponent && exponent <= exponentMax {
		p.classes[exponent].Put(b)
	}
}
