package replicas

import (
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// `quorate status` lists the damaged replicas, also while the broker has loaded its logs but hosts none of them yet.
func TestDamageIsRememberedUntilTheLogIsHosted(t *testing.T) {
	dir, w := t.TempDir(), metadatatest.NewWorld(t)
	im := w.Put(metadatatest.BrokerRecord(1, 0), metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1), topicSetting("a", "segment.bytes", "100"))
	h := newHosting(t, dir)
	h.start(t, im)
	for range 3 {
		appendOne(t, h.partition(t, 1, 0), 1)
	}
	if err := h.logManager.Shutdown(5); err != nil {
		t.Fatal(err)
	}
	e := env.OS("")
	if err := faultenv.Remove.Apply(e.FS, filepath.Join(dir, "a-0", "00000000000000000001.log"), 0); err != nil {
		t.Fatal(err)
	}
	e.Hook = func(point string) {
		if point == "broker.begin.loaded" {
			h.damagedReplicas()
		}
	}
	h = newHostingIn(t, e, dir)
	h.start(t, im)
	if n := len(h.damagedReplicas()); n != 1 {
		t.Errorf("%d damaged replicas wait for a repair, want 1", n)
	}
}
