package log

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/quorate/quorate/broker/recordbatch"
)

func TestExtremeTimestampsDoNotOverflow(t *testing.T) {
	now := time.UnixMilli(1000)
	if age := (&segment{firstTimestamp: 1000}).age(1<<62+1000, now); age != math.MaxInt64/time.Millisecond*time.Millisecond {
		t.Errorf("the age of a segment for a timestamp far in the future is %v", age)
	}
	config := LogConfig{MessageBytesMax: 1000, TimestampBeforeMaxMs: 5000, TimestampAfterMaxMs: 5000}
	b, err := recordbatch.Build(recordbatch.Header{ProducerID: -1}, []recordbatch.Record{{Timestamp: math.MinInt64 + 1000}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ParseProduce(b, config, now); !errors.Is(err, ErrInvalidTimestamp) {
		t.Errorf("a timestamp far in the past: %v, want INVALID_TIMESTAMP", err)
	}
}
