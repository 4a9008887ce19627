package log

import (
	"testing"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env/faultenv"
)

func TestWrittenEnds(t *testing.T) {
	disk := faultenv.NewDisk()
	logAt := func(partition int32, end int64) *Log {
		l := &Log{topicID: image.UUID{7}, name: Name{Topic: "t", Partition: partition}}
		l.config.Store(&LogConfig{KeepDamagedEnd: true})
		l.offsets.end, l.offsets.recovery = end, end
		return l
	}
	restart := func(exact bool) *writtenEnds {
		w := new(writtenEnds)
		w.start(disk, "/ends", exact)
		return w
	}
	w, truncated, removed := restart(false), logAt(1, 5), logAt(2, 9)
	for _, l := range []*Log{logAt(0, 9), truncated, removed, logAt(3, 9)} {
		w.write(l, 9)
	}
	w.lower(truncated)
	w.forget(removed)
	for range 2 { // a crash before the report hides nothing
		if w = restart(true); !w.loaded(logAt(0, 8)) || w.loaded(logAt(1, 5)) || w.loaded(logAt(2, 0)) {
			t.Fatal("only partition 0 has lost records")
		}
	}
	w.settle()
	w.write(logAt(4, 0), 9)
	w.write(logAt(5, 0), 9)
	if w = restart(true); w.loaded(logAt(0, 8)) || w.loaded(logAt(3, 0)) || !w.loaded(logAt(5, 0)) || w.slots != 4 {
		t.Errorf("a reported loss or a former log counts again, or free slots are not used: %d slots", w.slots)
	}
	if restart(false).loaded(logAt(4, 0)) || restart(true).loaded(logAt(4, 0)) {
		t.Error("the ends count after another kind of stop")
	}
}
