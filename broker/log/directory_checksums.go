package log

import (
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// directoryChecksumsFile is the name of the file with the checksums of the checkpoints.
const directoryChecksumsFile = ".quorate_checksums"

// directoryChecksums is the content of directoryChecksumsFile.
type directoryChecksums struct {
	// Generation is a random text. It changes when another release or program has used the directory, which makes the
	// checksums of all logs invalid.
	Generation string
	// Checkpoints contains two checksums for each checkpoint file: of its previous and of its newest content. They are
	// written before the checkpoint, so after a crash one of them is right.
	Checkpoints [checkpointKinds][2]uint32
	// CleanEpoch is the broker epoch in the last marker of a clean shutdown that this release has written.
	CleanEpoch image.BrokerEpoch
}

// directorySums is the state of a manager that concerns directoryChecksumsFile.
type directorySums struct {
	// file is the content of the file, and current contains the checksums of the checkpoints on disk. Manager.writing
	// protects both.
	file    directoryChecksums
	current [checkpointKinds]uint32
	// began is set by Start.
	began atomic.Pointer[generation]
}

type generation struct {
	name string
	// foreign is set if the previous process was of another release or program.
	foreign bool
}

func (d *directorySums) generation() string {
	if g := d.began.Load(); g != nil {
		return g.name
	}
	return "unknown"
}

func sumOfOffsets(offsets map[Name]int64) uint32 {
	return crc32.Checksum([]byte(strings.Join(offsetLines(offsets), "\n")), castagnoli)
}

// readCheckpoints reads the checkpoint files, and ignores those that are damaged. The logs and the other replicas contain
// the same information. own is set if the previous process has kept the checksums up to date, as far as .quorate_life shows.
// marker and epoch describe the marker of a clean shutdown.
func (m *Manager) readCheckpoints(own, marker bool, epoch image.BrokerEpoch) (all [checkpointKinds]map[Name]int64, err error) {
	m.writing.Lock()
	defer m.writing.Unlock()
	d := &m.sums
	valid, err := readChecked(m.env.FS, reading{}, m.path(directoryChecksumsFile), &d.file)
	if err != nil {
		return all, err
	}
	valid = valid && own && (!marker || epoch == d.file.CleanEpoch) // Kafka does not change .quorate_life
	rewritten := 0
	for k := range checkpointKinds {
		all[k], err = readOffsets(m.env.FS, m.path(checkpointFile[k]))
		unusable := errors.Is(err, ErrMalformed) || isUnreadable(err)
		if unusable && !own {
			return all, fmt.Errorf("%w; if the disk has no errors, remove the file and start again: %s", err, withoutCheckpoint[k])
		}
		if err != nil && !unusable {
			return all, err
		}
		d.current[k] = sumOfOffsets(all[k])
		if unusable || valid && !slices.Contains(d.file.Checkpoints[k][:], d.current[k]) {
			if len(all[k]) > 0 {
				rewritten++
			}
			m.logger.Warn("checkpoint ignored: it is missing or damaged", "file", m.path(checkpointFile[k]), "effect", withoutCheckpoint[k])
			all[k], d.current[k] = make(map[Name]int64), 0
		}
	}
	if foreign := !valid || rewritten > 1; foreign { // several valid files with other content are no damage
		d.file = directoryChecksums{Generation: rand.Text(), CleanEpoch: epoch}
		for k, sum := range d.current {
			d.file.Checkpoints[k] = [2]uint32{sum, sum}
		}
		d.began.Store(&generation{d.file.Generation, true})
		return all, m.storeDirectoryChecksums()
	}
	d.began.Store(&generation{d.file.Generation, false})
	return all, nil
}

// storeDirectoryChecksums writes the file. The caller must hold m.writing.
func (m *Manager) storeDirectoryChecksums() error {
	path := m.path(directoryChecksumsFile)
	return storage("write", path, env.WriteFileAtomic(m.env.FS, path, marshalChecked(m.sums.file), 0o600))
}

// writeChecked replaces a checkpoint file and its checksum. The caller must hold m.writing.
func (m *Manager) writeChecked(k checkpointKind, offsets map[Name]int64) error {
	d, sum := &m.sums, sumOfOffsets(offsets)
	if before := d.file.Checkpoints[k]; sum != before[1] {
		d.file.Checkpoints[k] = [2]uint32{d.current[k], sum}
		if err := m.storeDirectoryChecksums(); err != nil {
			d.file.Checkpoints[k] = before
			return err
		}
	}
	if err := writeCheckpoint(m.env.FS, m.path(checkpointFile[k]), offsetLines(offsets)); err != nil {
		return err
	}
	d.current[k] = sum
	return nil
}

// markClean writes the marker of a clean shutdown, and records that it comes from this release.
func (m *Manager) markClean(epoch image.BrokerEpoch) error {
	m.writing.Lock()
	defer m.writing.Unlock()
	m.sums.file.CleanEpoch = epoch
	if err := m.storeDirectoryChecksums(); err != nil {
		return err
	}
	return m.stops.MarkClean(epoch)
}
