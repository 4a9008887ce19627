package faultenv

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// Freeze makes every later call fail, as if the process had been killed. So a process that is simulated in a test cannot
// change the disk while it stops.
func (d *Disk) Freeze() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.frozen = true
}

// Restart makes the disk usable for the next process after [Disk.Freeze]. It keeps everything that was written, synced
// or not, as if only the process had crashed.
func (d *Disk) Restart() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.frozen = false
	d.life++
	d.open = 0
}

// Loss counts the unsynced writes that a crash has removed completely (Lost) or in part (Torn).
type Loss struct{ Lost, Torn int }

// Crash makes the disk usable for the next process, as if the machine had crashed. It keeps everything that was synced
// and a random part of the other changes.
func (d *Disk) Crash(random *rand.Rand) (loss Loss) {
	d.Restart()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mounts++
	d.root.lose(random, &loss)
	return loss
}

func (n *inode) lose(random *rand.Rand, loss *Loss) {
	if !n.isDir {
		n.loseWrites(random, loss)
		n.evict()
		return
	}
	kept := 0
	if len(n.unsynced) > 0 {
		kept = random.IntN(len(n.unsynced) + 1)
	}
	n.keepEntries(kept)
	for _, name := range slices.Sorted(maps.Keys(n.entries)) {
		n.entries[name].lose(random, loss)
	}
}

// keepEntries keeps the first unsynced changes of a directory and undoes the others.
func (n *inode) keepEntries(kept int) {
	for _, c := range slices.Backward(n.unsynced[kept:]) {
		for i, name := range c.names {
			if name != "" {
				n.restore(name, c.before[i])
			}
		}
	}
	n.unsynced = nil
}

// loseWrites keeps the first few unsynced writes of a file and drops the others. The end of the last kept write may be
// missing or contain zeros. This happens on real disks if only the new file size was written, but not the data.
func (n *inode) loseWrites(random *rand.Rand, loss *Loss) {
	if len(n.writes) == 0 {
		return
	}
	kept := random.IntN(len(n.writes) + 1)
	for _, c := range slices.Backward(n.writes[kept:]) {
		n.undo(c, 0)
		loss.Lost++
	}
	if kept > 0 && n.writes[kept-1].n > 0 {
		last := n.writes[kept-1]
		switch torn := random.IntN(last.n); random.IntN(3) {
		case 0:
			n.undo(last, torn)
			loss.Torn++
		case 1:
			clear(n.data[last.at+int64(torn) : last.at+int64(last.n)])
			loss.Torn++
		}
	}
	n.writes = nil
}

// undo restores the content before the newest change, except the first kept bytes of a write.
func (n *inode) undo(c dataChange, kept int) {
	size := c.size
	if kept > 0 {
		size = max(size, c.at+int64(kept))
	}
	n.data = resize(n.data, size)
	if kept < len(c.replaced) {
		copy(n.data[c.at+int64(kept):], c.replaced[kept:])
	}
}

// Flip changes one byte of a file, like a disk error.
func (d *Disk) Flip(name string, at int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, err := d.lookup(name)
	if err != nil || at >= int64(len(n.data)) {
		panic("faultenv: no such byte in " + name)
	}
	n.data[at] ^= 0x40
}
