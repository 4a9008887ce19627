package stopkind

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// OpParse is the operation in the error about a file with invalid content.
const OpParse = "parse"

// Record contains what a data directory records about the processes that use it. Read and Start must be called first.
type Record struct {
	env   *env.Env
	files env.FS
	dir   string
	wrap  func(op, path string, err error) error

	// writing is held while life is changed and written.
	writing sync.Mutex
	life    life

	mu   sync.Mutex // protects the following fields
	stop Stop
	// incarnations contains the ids (UUIDs) of the processes that may have registered without recording this in the
	// directory. Its last element is the id of the current process.
	incarnations []string
}

// New returns the record of a directory, without reading it. wrap returns the error for a failed operation on a file.
func New(e *env.Env, dir string, wrap func(op, path string, err error) error) *Record {
	return &Record{env: e, files: e.FS, dir: dir, wrap: wrap}
}

func (r *Record) failure(op, path string, err error) error {
	if err == nil {
		return nil
	}
	return r.wrap(op, path, err)
}

// Found contains what the previous process has left in the directory.
type Found struct {
	Stop Stop
	// Marker is set if the previous process has marked a clean shutdown. MarkerEpoch is the broker epoch in the marker.
	Marker      bool
	MarkerEpoch image.BrokerEpoch
	// Checksums is set if the previous process was of a release that keeps the checksums of logs up to date.
	Checksums bool

	before      life
	boot, mount string
}

// Read determines how the previous process ended, and changes nothing. anyData reports whether the directory contains
// data, so that a process must have used it before.
func (r *Record) Read(anyData func() (bool, error)) (Found, error) {
	epoch, marker, err := r.readCleanShutdown()
	if err != nil {
		return Found{}, err
	}
	before, ran, err := r.readLife()
	if err != nil {
		return Found{}, err
	}
	if !ran {
		if ran, err = anyData(); err != nil {
			return Found{}, err
		}
	}
	boot, mount := bootID(r.files), env.MountID(r.files, r.dir)
	return Found{judgeStop(marker, epoch, before, ran, boot, mount), marker, epoch, before.Checksums, before, boot, mount}, nil
}

// Start records a new process in the directory. f is the result of Read. From then on, a stop without [Record.MarkClean]
// counts as a crash.
func (r *Record) Start(f Found, incarnation image.UUID) error {
	started := f.before.Incarnations
	if f.before.Unreported != nil && len(started) == 0 {
		started = []string{unnamedIncarnation}
	}
	started = append(started, incarnation.String())
	next := life{
		BootID: f.boot, MountID: f.mount, BeforeShutdown: f.Stop.BeforeShutdown,
		Incarnations: started[max(0, len(started)-incarnationsMax):], Unreported: &unreportedStop{f.Stop.Kind},
	}
	if f.Stop.PreviousBrokerEpoch != image.NoBrokerEpoch {
		next.BrokerEpoch = (*int64)(&f.Stop.PreviousBrokerEpoch)
	}
	if err := r.changeLife(func(l *life) { *l = next }); err != nil {
		return err
	}
	r.env.At("log.start.life-written")
	if err := r.remove(cleanShutdownFile); err != nil {
		return err
	}
	if err := r.files.SyncDir(r.dir); err != nil {
		return r.failure("sync", r.dir, err)
	}
	r.env.At("log.start.marker-removed")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stop, r.incarnations = f.Stop, next.Incarnations
	return nil
}

func (r *Record) remove(name string) error {
	path := filepath.Join(r.dir, name)
	if err := r.files.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return r.failure("remove", path, err)
	}
	return nil
}

// changeLife changes the content of lifeFile, and writes the file.
func (r *Record) changeLife(change func(*life)) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	change(&r.life)
	return r.writeLife(r.life)
}

// BrokerEpoch returns the newest broker epoch that is recorded in the directory, or [image.NoBrokerEpoch].
func (r *Record) BrokerEpoch() image.BrokerEpoch {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stop.PreviousBrokerEpoch
}

// MayHaveRegistered reports whether the process with this incarnation may have ended after its registration, but before
// it called [Record.StopReported].
func (r *Record) MayHaveRegistered(incarnation image.UUID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.incarnations, incarnation.String()) || slices.Contains(r.incarnations, unnamedIncarnation)
}

// StopReported records that a controller has received the [Stop], and the new broker epoch. The epoch distinguishes the
// directory from older copies of it.
func (r *Record) StopReported(epoch image.BrokerEpoch) error {
	r.mu.Lock()
	r.stop.PreviousBrokerEpoch, r.stop.BeforeShutdown = epoch, true
	r.mu.Unlock()
	return r.changeLife(func(l *life) {
		l.BrokerEpoch, l.BeforeShutdown, l.Incarnations, l.Unreported = (*int64)(&epoch), true, nil, nil
	})
}

// Distrust records that unsynced data may be gone after a disk failure. The next process then does not report a crash of
// only the process. If the file cannot be written, Distrust removes it, which has the same effect.
func (r *Record) Distrust() error {
	if r.changeLife(func(l *life) { l.BootID, l.IOError = "", true }) == nil {
		return nil
	}
	return r.remove(lifeFile)
}

// RecordShutdown records that the broker is about to request a controlled shutdown. Older copies of the directory lack
// this record. After a successful call, further calls do nothing.
func (r *Record) RecordShutdown() error {
	r.mu.Lock()
	recorded := !r.stop.BeforeShutdown
	r.mu.Unlock()
	if recorded {
		return nil
	}
	if err := r.changeLife(func(l *life) { l.BeforeShutdown = false }); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stop.BeforeShutdown = false
	return nil
}
