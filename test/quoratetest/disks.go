package quoratetest

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// dataDir is the data directory of each node, on its disk in memory.
const dataDir = "/data"

// Damage is a way in which [Cluster.Corrupt] damages a file.
type Damage string

// The kinds of damage.
const (
	FlipBit = Damage(faultenv.FlipBit) // one bit changes
	Shorten = Damage(faultenv.Shorten) // the file ends before the record's batch, or before the byte
	Remove  = Damage(faultenv.Remove)  // the file is missing
)

// Anywhere selects a random offset in [Record], or a random byte in [File].
const Anywhere = chaos.Anywhere

// Place is a place on the disk of a node.
type Place struct{ fault chaos.Fault }

// Record returns the place of the batch that contains the record at an offset.
func Record(topic string, partition int, offset int64) Place {
	return Place{chaos.Fault{Partition: fmt.Sprintf("%s-%d", topic, partition), Offset: offset}}
}

// File returns the place of a byte in a file. pattern is a filepath.Match pattern for the name of the file, or for its path
// below the data directory, as [Cluster.Files] returns it. If several files match, a random one is used.
func File(pattern string, at int64) Place { return Place{chaos.Fault{Files: pattern, Offset: at}} }

// Corrupt damages a file of a node, whether the node runs or not. It returns the path of the file below the data directory.
func (c *Cluster) Corrupt(id int, where Place, how Damage) string {
	c.t.Helper()
	f := where.fault
	f.Kind, f.Node, f.Damage = chaos.Corrupt, name(id), faultenv.Damage(how)
	c.faultsMu.Lock()
	defer c.faultsMu.Unlock()
	p, err := c.member(id).corrupt(f)
	if err != nil {
		c.t.Fatalf("quoratetest: %v: %v", f, err)
	}
	return strings.TrimPrefix(p.File, dataDir+"/")
}

// PowerOff ends nodes at the same moment, and discards everything that they have not synced, in all files. Without ids, all
// nodes lose power. [Cluster.Restart] and [Cluster.Heal] start them again.
func (c *Cluster) PowerOff(ids ...int) {
	c.t.Helper()
	f := chaos.Fault{Kind: chaos.PowerOff, Node: chaos.Everyone}
	if len(ids) > 0 {
		names := make([]string, len(ids))
		for i, id := range ids {
			names[i] = name(id)
		}
		f.Node = strings.Join(names, ",")
	}
	if err := c.Inject(c.t.Context(), f); err != nil {
		c.t.Fatalf("quoratetest: %v: %v", f, err)
	}
}

// DetachDisk makes each call to the disk of a node fail with an I/O error. [Cluster.Restart] and [Cluster.Heal] mount the
// disk again. It has then lost everything that was not synced, although the machine has not restarted.
func (c *Cluster) DetachDisk(id int) {
	c.t.Helper()
	c.inject(chaos.Fault{Kind: chaos.DetachDisk}, id)
}

// Stop shuts a node down cleanly, as SIGTERM does, and waits until it has ended.
func (c *Cluster) Stop(id int) {
	c.t.Helper()
	m := c.member(id)
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.process
	if p == nil {
		return
	}
	p.cancel()
	<-p.done
	if m.end(false); p.err != nil {
		c.t.Fatalf("quoratetest: stop node %d: %v", id, p.err)
	}
}

// Files returns the content of all files of a node, by their paths below its data directory.
func (c *Cluster) Files(id int) map[string][]byte {
	c.t.Helper()
	c.faultsMu.Lock()
	defer c.faultsMu.Unlock()
	return c.member(id).disk.Contents(dataDir)
}

// member returns the node with this id, or fails the test.
func (c *Cluster) member(id int) *member {
	c.t.Helper()
	m := c.find(id)
	if m == nil {
		c.t.Fatalf("quoratetest: the cluster has no node %d", id)
	}
	return m
}

// count adds to the result of LostWrites.
func (c *Cluster) count(loss faultenv.Loss) {
	c.lost.Add(int64(loss.Lost))
	c.torn.Add(int64(loss.Torn))
}

// powerOff discards the unsynced data of a node that does not run. With writesBack, a random part of it has reached the
// disk.
func (m *member) powerOff(writesBack bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.collect(); writesBack {
		m.losePower(m.random)
	} else {
		m.losePower(nil)
	}
}

// collect makes the disk usable again if the node has ended by itself. m.mu must be locked.
func (m *member) collect() {
	if m.process != nil && m.process.ended.Load() {
		m.end(false)
	}
}

func (m *member) corrupt(f chaos.Fault) (chaos.Place, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.collect()
	p, err := f.Apply(m.disk, dataDir, m.random)
	if err == nil {
		m.cluster.logs.note("damaged", "node", m.ID, "file", p.File, "byte", p.Byte, "damage", f.Damage)
	}
	return p, err
}

func (m *member) detach() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.detached = true
	m.disk.Detach()
	m.cluster.count(m.disk.DropUnsynced(nil))
}
