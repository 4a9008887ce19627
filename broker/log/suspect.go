package log

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/broker/recordbatch"
)

// SuspectTransactions returns the producers with an open transaction, ordered by their ids. The caller must find out
// whether the markers of these transactions were lost, and write them in this case.
//
// Until its transaction has ended, such a producer cannot append with a higher epoch, and gets [ErrNotVerified]. Otherwise
// the old records would become a part of its next transaction, and get that outcome. Without a loss, the marker is in the
// log before the producer uses a higher epoch.
func (l *Log) SuspectTransactions() (list []Producer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, e := range l.producers.byID {
		if e.transaction != noOffset {
			e.suspect = true
			list = append(list, e.describe(id))
		}
	}
	slices.SortFunc(list, func(a, b Producer) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// TimestampAt returns the largest timestamp of the batch that contains an offset, or -1 if the batch cannot be read.
func (l *Log) TimestampAt(offset int64) int64 {
	data, err := l.Read(Range{Offset: offset, UpperBound: l.LogEndOffset(), AtLeastOne: true})
	if err != nil {
		return -1
	}
	b, _, err := recordbatch.Next(data)
	if err != nil || b.BaseOffset() > offset {
		return -1
	}
	return b.MaxTimestamp()
}
