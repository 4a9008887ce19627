package kafka

import "sync/atomic"

// Limits for the records of one Fetch response. Records that are not copied into memory are sent from their file, which
// must stay open until then.
const (
	// copiedRecordsMax is the largest size of a partition's records that are copied.
	copiedRecordsMax = 64 << 10
	// copiedResponseMax is the size from which further records are only copied after fileRecordsMax is reached.
	copiedResponseMax = 256 << 10
	// fileRecordsMax limits the partitions whose records are sent from their files.
	fileRecordsMax = 1024
	// fileRecordsBytes is the memory for a reference to records in a file.
	fileRecordsBytes = 256
	// copyFactor is the memory for each copied byte. It includes spare capacity and the garbage of a growing buffer.
	copyFactor = 3
)

// fetchMemory decides how the records of one response are sent. Other responses can use up the budget, but this only
// changes how the records of the first fileRecordsMax partitions are sent. So stalled consumers do not slow down others.
type fetchMemory struct {
	budget *fetchBudget
	// held is the reserved part of the budget. It is 0 until the response has records.
	held int
	// copied is the size of the copied records, and files the number of partitions with other records.
	copied, files int
}

// place reserves memory for the records of a partition. It removes them if they can be neither copied nor sent from their
// file.
func (m *fetchMemory) place(p *fetchedPartition) {
	if p.Records == nil {
		return
	}
	n, mayUseFile := p.Records.Len(), m.files < fileRecordsMax
	switch {
	case n <= copiedRecordsMax && (m.copied+n <= copiedResponseMax || !mayUseFile) && m.budget.take(copyFactor*n, false):
		m.copied += n
		m.held += copyFactor * n
	case mayUseFile:
		m.budget.take(fileRecordsBytes, true)
		m.files++
		m.held += fileRecordsBytes
		p.fromFile = true
	default:
		p.Records.Release()
		p.Records, p.Aborted = nil, nil
	}
}

// fetchBudget limits the memory for records in Fetch responses that are being sent. It never blocks.
type fetchBudget struct {
	left atomic.Int64
}

// take reserves n bytes and reports whether it succeeded. It fails if fewer bytes are left, unless always is true.
func (b *fetchBudget) take(n int, always bool) bool {
	for {
		left := b.left.Load()
		if left < int64(n) && !always {
			return false
		}
		if b.left.CompareAndSwap(left, left-int64(n)) {
			return true
		}
	}
}

func (b *fetchBudget) give(n int) { b.left.Add(int64(n)) }
