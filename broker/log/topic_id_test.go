package log_test

import (
	"testing"

	"github.com/quorate/quorate/broker/log/logtest"
)

// Linux can forget a failed write-back when no file is open. A later sync then succeeds without the data.
func TestTopicIDIsWrittenAgainBeforeTheFirstRecord(t *testing.T) {
	r := newRig(t)
	r.start()
	l := r.open(foo0)
	r.disk.FailWriteBack()
	r.disk.DropCache()
	produce(t, l, 1, logtest.Batch{})
	r.must(l.Flush())
	r.disk.Crash(newRandom(1))
	if got := r.read(dataDir + "/foo-0/partition.metadata"); got != "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ\n" {
		t.Errorf("the log has a record, and the topic id %q", got)
	}
}

// Only a crash of the machine explains a missing partition.metadata, and only the first process after it knows of the crash.
func TestLogStaysUnwrittenAfterASecondCrash(t *testing.T) {
	for boot, want := range map[string]bool{"boot-2": true, "boot-1": false} {
		r := newRig(t)
		r.start()
		r.open(foo0)
		r.must(r.StopReported(2))
		r.disk.Restart()
		r.must(r.disk.Remove(dataDir + "/foo-0/partition.metadata"))
		r.boot(boot)
		r.start()
		_, err := r.Scan()
		r.must(err)
		r.must(r.StopReported(3))
		r.kill()
		if list, err := r.Scan(); err != nil || len(list) != 1 || list[0].Unwritten != want {
			t.Errorf("%s: %+v, %v; want Unwritten = %v", boot, list, err, want)
		}
	}
}
