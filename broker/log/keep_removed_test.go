package log_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/broker/log"
)

func TestTruncateAndKeepLosesNoByte(t *testing.T) {
	for _, offset := range []int64{0, 3, 4, 9} {
		r := newRig(t)
		r.start()
		config := log.DefaultLogConfig()
		config.SegmentBytesMax = 200 // two batches
		l, err := r.Open(foo0, config)
		r.must(err)
		for range 10 {
			batch, _ := log.Marker{}.Batch(began)
			_, err = l.Append(batch, 0)
			r.must(err)
		}
		content := func(suffix string) (all string) {
			for _, name := range r.ls(dataDir + "/foo-0") {
				if strings.HasSuffix(name, suffix) {
					all += r.read(dataDir + "/foo-0/" + name)
				}
			}
			return all
		}
		r.must(l.Flush())
		before := content(".log")
		end, err := l.TruncateAndKeep(offset)
		r.must(err)
		r.disk.PowerOff(nil)
		r.start()
		l, err = r.Open(foo0, config)
		r.must(err)
		if kept := content(".removed"); end != offset || l.LogEndOffset() != offset || content(".log")+kept != before || len(kept) != len(before)*int(10-offset)/10 {
			t.Errorf("at %d: the log ends at %d, and %d of %d bytes are kept", offset, l.LogEndOffset(), len(kept), len(before))
		}
	}
}
