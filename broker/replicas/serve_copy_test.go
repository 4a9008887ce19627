package replicas

import (
	"testing"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/fsm/image"
)

func TestCommonEnd(t *testing.T) {
	history := func(pairs ...int64) (epochs []log.EpochEntry) {
		for i := 0; i < len(pairs); i += 2 {
			epochs = append(epochs, log.EpochEntry{Epoch: image.LeaderEpoch(pairs[i]), StartOffset: pairs[i+1]})
		}
		return epochs
	}
	damaged := history(0, 0, 3, 10, 4, 20) // ends at 30, and requests offsets from 5 on
	for name, c := range map[string]struct {
		source    []log.EpochEntry
		end, want int64
	}{
		"the same log":                     {damaged, 30, 30},
		"a longer log":                     {history(0, 0, 3, 10, 4, 20, 5, 35), 40, 30},
		"a shorter log":                    {history(0, 0, 3, 10), 15, 15},
		"a former leader with an own end":  {history(0, 0), 25, 10},
		"an epoch that the other lacks":    {history(0, 0, 2, 8), 25, 8},
		"a copy of the log, compacted":     {history(0, 0, 4, 10), 30, 30},
		"a log that starts later":          {history(4, 25), 30, 30},
		"no epoch in common":               {history(1, 0), 30, 0},
		"an empty log":                     {nil, 0, 0},
		"an epoch that starts after a cut": {history(0, 0, 3, 10), 7, 7},
	} {
		if got := commonEnd(epochsFrom(damaged, 5, 30), c.source, c.end); got != c.want {
			t.Errorf("%s: the logs are equal up to %d, want %d", name, got, c.want)
		}
	}
}
