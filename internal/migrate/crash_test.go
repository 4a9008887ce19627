package migrate

import (
	"io/fs"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// dyingDisk ends the process before one of its calls.
type dyingDisk struct {
	*faultenv.Disk
	left int
}

func (d *dyingDisk) count() *faultenv.Disk {
	if d.left--; d.left == 0 {
		d.Freeze()
	}
	return d.Disk
}

func (d *dyingDisk) Rename(from, to string) error { return d.count().Rename(from, to) }
func (d *dyingDisk) SyncDir(name string) error    { return d.count().SyncDir(name) }

func (d *dyingDisk) OpenFile(name string, flag int, perm fs.FileMode) (env.File, error) {
	return d.count().OpenFile(name, flag, perm)
}

// starts returns the systems that would start. Kafka starts with version 1 in the directory of its metadata log.
func (h *host) starts() (systems string) {
	files := h.files("/")
	meta, separate := files["/meta/meta.properties"]
	if !separate {
		meta = files["/data/meta.properties"]
	}
	if strings.Contains(meta, "version=1\n") {
		systems = "kafka"
	}
	if _, err := datadir.Identify(h.disk, "/data", ""); err == nil {
		systems += "quorate"
	}
	return systems
}

// checkWhole fails if a system would start without the metadata, or if both would start.
func (h *host) checkWhole(roles, log string) {
	h.t.Helper()
	var topics []string
	switch starts := h.starts(); {
	case starts == "kafkaquorate":
		h.t.Fatal("both systems would start")
	case starts == "" || roles == "broker":
		return
	case starts == "kafka":
		l, err := readKafkaLog(h.disk, log, noProgress)
		h.must(err)
		topics = topicNames(l.image())
	default:
		_, im := h.quorate()
		topics = topicNames(im)
	}
	if !slices.Equal(topics, []string{"orders"}) {
		h.t.Fatalf("%s would start with the topics %v", h.starts(), topics)
	}
}

func TestAMoveSurvivesACrashAtEveryPoint(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, c := range []struct{ roles, log string }{{"broker,controller", logPath}, {"broker", logPath}, {"controller", "/meta/" + metadataLog}} {
		for point, crashed := 1, true; crashed; point++ {
			h := newHost(t, 1, c.roles, 1)
			h.write("/data/orders-0/00000000000000000000.log", "records")
			if c.log != logPath {
				h.set("metadata.log.dir=/meta")
				h.write("/meta/meta.properties", h.files("/data")["/data/meta.properties"])
				h.write(c.log+"/00000000000000000000.log", string(h.segment))
				h.must(h.disk.RemoveAll(logPath))
				h.must(h.disk.SyncDir("/data"))
			}
			crashed = false
			for i, move := range []mover{Import, Export, Import} {
				dying := &dyingDisk{h.disk, point}
				h.env.FS = dying
				if _, err := h.run(move, Options{}); err != nil && dying.left > 0 {
					t.Fatal(err)
				}
				crashed, h.env.FS = crashed || dying.left <= 0, h.disk
				h.disk.Crash(random)
				h.checkWhole(c.roles, c.log)
				h.mustRun(move, Options{})
				h.disk.Crash(random)
				h.checkWhole(c.roles, c.log)
				files := h.files("/data")
				_, history := files["/data/history"]
				if got := h.starts(); got != []string{"quorate", "kafka"}[i%2] || history || files["/data/orders-0/00000000000000000000.log"] != "records" {
					t.Fatalf("%s, move %d, point %d: %q starts; history: %v", c.roles, i, point, got, history)
				}
				if i == 0 {
					h.write("/data/history/segment", "of Quorate")
				}
			}
		}
	}
}

func TestAnExportTakesBackAnUnfinishedImport(t *testing.T) {
	h := newHost(t, 1, "controller", 1)
	h.env.Hook = func(point string) {
		if point == "import.raft" {
			h.disk.Freeze()
		}
	}
	if _, err := h.run(Import, Options{}); err == nil {
		t.Fatal("the import has ended")
	}
	h.disk.Restart()
	h.mustRun(Export, Options{})
	if h.starts() != "kafka" || h.files(logPath)[segment0] != string(h.segment) || len(h.files("/data/raft")) > 0 {
		t.Errorf("%q starts", h.starts())
	}
}
