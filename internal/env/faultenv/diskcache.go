package faultenv

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
)

// pageBytes is the unit in which the page cache is written back. It is the size of a sector, the largest write that every
// disk makes completely or not at all.
const pageBytes = 512

// PowerOff makes the disk usable for the next process, as if the machine had lost power.
//
// If random is nil, nothing was written back: every change of a file or directory since its last sync is lost. Otherwise
// the page cache has written back a random part, in any order. Each page of a file then has one of its contents since the
// last sync, and the file has one of its sizes. So a later write can survive an earlier one, which leaves zeros or old data.
func (d *Disk) PowerOff(random *rand.Rand) Loss {
	d.Restart()
	d.mu.Lock()
	d.detached = false
	d.mounts++
	d.mu.Unlock()
	return d.DropUnsynced(random)
}

// DropUnsynced loses the same data as [Disk.PowerOff], and changes nothing else.
func (d *Disk) DropUnsynced(random *rand.Rand) (loss Loss) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.root.discard(random, &loss)
	return loss
}

// Detach makes every later call fail with EIO, like a volume that was detached or a file system that was shut down.
// [Disk.Remount] ends it.
func (d *Disk) Detach() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.detached = true
}

// Remount mounts the disk again for the next process, without a new start of the machine. The disk loses the same data
// as in [Disk.PowerOff].
func (d *Disk) Remount(random *rand.Rand) Loss { return d.PowerOff(random) }

// Mounts returns how often the disk was mounted again after a crash, a loss of power or [Disk.Remount].
func (d *Disk) Mounts() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mounts
}

// FailWriteBack lets the write-back of all dirty pages fail, and returns the number of affected files. As on Linux, these
// pages then count as clean and never reach the disk. Reads return their data until [Disk.DropCache]. The next sync of each
// file fails with EIO, also in another process, and later ones succeed.
func (d *Disk) FailWriteBack() (files int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.root.eachFile(func(n *inode) {
		if len(n.writes) == 0 {
			return
		}
		synced := inode{data: bytes.Clone(n.data)}
		for _, c := range slices.Backward(n.writes) {
			synced.undo(c, 0)
		}
		synced.data = resize(synced.data, int64(len(n.data)))
		for p := range pages(int64(len(n.data))) {
			if old := page(synced.data, p); !bytes.Equal(old, page(n.data, p)) {
				n.setStale(p, bytes.Clone(old))
			}
		}
		n.writes, n.failed = nil, true
		files++
	})
	return files
}

// DropCache removes the clean pages from the page cache. Reads then return what is on the disk. If no file is open,
// the errors that no sync has reported are forgotten too, as when Linux removes their inodes from its memory.
func (d *Disk) DropCache() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.root.eachFile(func(n *inode) {
		n.evict()
		n.failed = n.failed && d.open > 0
	})
}

// Contents returns a copy of all files below a directory, by their paths below it. It also works while the disk is frozen
// or detached.
func (d *Disk) Contents(dir string) map[string][]byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	files := map[string][]byte{}
	var add func(name string, n *inode)
	add = func(name string, n *inode) {
		if !n.isDir {
			files[name] = bytes.Clone(n.data)
		}
		for base, child := range n.entries {
			add(path.Join(name, base), child)
		}
	}
	if n, err := d.lookup(dir); err == nil {
		add("", n)
	}
	return files
}

// pages returns the number of pages of a file of this size.
func pages(size int64) int64 { return (size + pageBytes - 1) / pageBytes }

// page returns the part of data that is in the page with the number p. It is empty after the end of data.
func page(data []byte, p int64) []byte {
	size := int64(len(data))
	return data[min(p*pageBytes, size):min((p+1)*pageBytes, size)]
}

// eachFile calls visit with each file below n.
func (n *inode) eachFile(visit func(*inode)) {
	if !n.isDir {
		visit(n)
	}
	for _, child := range n.entries {
		child.eachFile(visit)
	}
}

func (n *inode) setStale(p int64, onDisk []byte) {
	if n.stale == nil {
		n.stale = map[int64][]byte{}
	}
	n.stale[p] = onDisk
}

// dirty is called when the bytes between two offsets change. The cache will write their pages completely.
func (n *inode) dirty(from, to int64) {
	maps.DeleteFunc(n.stale, func(p int64, _ []byte) bool { return p >= from/pageBytes && p < pages(to) })
}

// evict replaces the clean pages in the cache with those on the disk.
func (n *inode) evict() {
	for p, onDisk := range n.stale {
		copy(page(n.data, p), onDisk)
	}
	n.stale = nil
}

// discard removes what the page cache has not written back, see [Disk.PowerOff].
func (n *inode) discard(random *rand.Rand, loss *Loss) {
	if !n.isDir {
		n.discardPages(random, loss)
		n.evict()
		n.writes, n.failed = nil, false
		return
	}
	kept := 0
	if random != nil && len(n.unsynced) > 0 {
		kept = random.IntN(len(n.unsynced) + 1)
	}
	n.keepEntries(kept)
	for _, name := range slices.Sorted(maps.Keys(n.entries)) {
		n.entries[name].discard(random, loss)
	}
}

// discardPages removes unsynced changes of a file. A version is the content after a number of these changes.
func (n *inode) discardPages(random *rand.Rand, loss *Loss) {
	if len(n.writes) == 0 {
		return
	}
	before := bytes.Clone(n.data)
	sized, versions := n.drawVersions(random)
	var size int64
	written := make([]byte, int64(len(versions))*pageBytes)
	for v := len(n.writes); v >= 0; v-- {
		if v < len(n.writes) {
			n.undo(n.writes[v], 0)
		}
		if v == sized {
			size = int64(len(n.data))
		}
		for p, version := range versions {
			if version == v {
				copy(written[p*pageBytes:], page(n.data, int64(p)))
			}
		}
	}
	if random != nil {
		n.data = resize(written, size)
	}
	for _, c := range n.writes {
		loss.count(c, before, n.data)
	}
}

// drawVersions returns the version whose size the file keeps, and the version of each page. A file system orders a
// truncation with the writes before and after it, so no truncation lies between two of these versions.
func (n *inode) drawVersions(random *rand.Rand) (sized int, versions []int) {
	if random == nil {
		return 0, nil
	}
	sized = random.IntN(len(n.writes) + 1)
	if random.IntN(4) == 0 {
		sized = 0
	}
	first, last := sized, sized
	if random.IntN(3) > 0 { // otherwise the pages were written in order
		for first > 0 && n.writes[first-1].n > 0 {
			first--
		}
		for last < len(n.writes) && n.writes[last].n > 0 {
			last++
		}
	}
	size := int64(len(n.data))
	if sized < len(n.writes) {
		size = n.writes[sized].size
	}
	for range pages(size) {
		versions = append(versions, []int{first, last, last, first + random.IntN(last-first+1)}[random.IntN(4)])
	}
	return sized, versions
}

// count adds a write to the loss, unless the file has the same bytes at its place before and after the loss.
func (l *Loss) count(c dataChange, before, after []byte) {
	end := min(c.at+int64(c.n), int64(len(before)))
	switch {
	case c.at >= end:
	case c.at >= int64(len(after)):
		l.Lost++
	case end > int64(len(after)) || !bytes.Equal(before[c.at:end], after[c.at:end]):
		l.Torn++
	}
}
