package node

import (
	"fmt"
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/settings"
)

// With the largest value of any one number, the broker starts, and no duration or size becomes smaller.
func TestLargestSettingsDoNotOverflow(t *testing.T) {
	id := Identity{ClusterID: RandomUUID().String(), NodeID: 1, DirectoryID: RandomUUID()}
	numbers := func(c *Config) map[string]int64 {
		out := map[string]int64{"stopMax": int64(RunOptions{Config: c}.stopMax(t.Context()))}
		collectNumbers(out, "broker", reflect.ValueOf(c.broker(id, id.DirectoryID)))
		collectNumbers(out, "controller", reflect.ValueOf(c.controller(id)))
		return out
	}
	usual := numbers(configOn(t, "localhost", ""))
	for _, s := range settings.Node {
		if s.Type != settings.Int && s.Type != settings.Long || s.Default == "" || s.Class != settings.Used || !s.Has(settings.File) ||
			s.Name == "broker.heartbeat.interval.ms" { // the session timeout limits it
			continue
		}
		largest, _ := s.Effective(fmt.Sprint(int64(math.MaxInt64)))
		c := configOn(t, "localhost", s.Name+"="+largest+"")
		for field, n := range numbers(c) {
			if n < usual[field] {
				t.Errorf("%s=%s: %s is %d, less than the default of %d", s.Name, largest, field, n, usual[field])
			}
		}
		if cfg := c.broker(id, id.DirectoryID); cfg.Kafka.Validate() != nil {
			t.Errorf("%s=%s: %v", s.Name, largest, cfg.Kafka.Validate())
		}
	}
	forever := configOn(t, "localhost", "offsets.retention.minutes=2147483647").broker(id, id.DirectoryID).Groups.OffsetsRetention
	if forever != 153_722_867*time.Minute {
		t.Errorf("the longest retention of offsets is %v", forever)
	}
	small := configOn(t, "localhost", "socket.request.max.bytes=1024 fetch.memory.max.bytes=1048576").broker(id, id.DirectoryID).Kafka
	if err := small.Validate(); err != nil || small.FetchingBytesMax != 1<<20 {
		t.Errorf("with the smallest sizes: %d bytes for fetches, error %v", small.FetchingBytesMax, err)
	}
}

func collectNumbers(out map[string]int64, path string, v reflect.Value) {
	if v.CanInt() {
		out[path] = v.Int()
	} else if v.Kind() == reflect.Struct {
		for i := range v.NumField() {
			collectNumbers(out, path+"."+v.Type().Field(i).Name, v.Field(i))
		}
	}
}
