package metadata

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

const (
	// AppliedPositionFile is the name of the file with the highest metadata position that the broker has ever applied.
	// Because of this file, the broker never applies older metadata after a restart (KAFKA-15605).
	//
	// The first line contains the version of the format. The second line contains lineage, offset and chain. Version 0
	// has no lineage, which means lineage 0.
	AppliedPositionFile = "metadata-offset-checkpoint"
	keptOffsetVersion   = 1
	// keptOffsetInterval is the minimum time between two writes of the file by Run.
	keptOffsetInterval = time.Second
)

// AppliedPosition stores the highest metadata position that the broker has ever applied. Its methods may be called from
// any goroutine.
type AppliedPosition struct {
	e    *env.Env
	name string
	log  *slog.Logger

	mu      sync.Mutex // locked while writing
	written image.Position

	noteMu   sync.Mutex
	recorded image.Position
	wake     chan struct{}
}

// NewAppliedPosition returns an AppliedPosition whose file is in dir. It does not read the file: call Load before the
// other methods.
func NewAppliedPosition(e *env.Env, dir string, log *slog.Logger) *AppliedPosition {
	return &AppliedPosition{
		e: e, name: filepath.Join(dir, AppliedPositionFile), log: log,
		written: image.NoPosition, recorded: image.NoPosition, wake: make(chan struct{}, 1),
	}
}

// Load reads the file and returns the stored position. If there is no file, it returns NoPosition. An unreadable file
// is an error, because the broker could not distinguish old metadata from new metadata.
func (ko *AppliedPosition) Load() (image.Position, error) {
	data, err := env.ReadFile(ko.e.FS, ko.name)
	if errors.Is(err, fs.ErrNotExist) {
		return image.NoPosition, nil
	}
	if err != nil {
		return image.NoPosition, fmt.Errorf("metadata: read %s: %w", ko.name, err)
	}
	p, err := parseKept(string(data))
	if err != nil {
		return image.NoPosition, &log.StorageError{Op: "parse", Path: ko.name, Err: fmt.Errorf("damaged (%q, %w); if no controller has lost metadata, remove the file and start again", data, err)}
	}
	ko.mu.Lock()
	defer ko.mu.Unlock()
	ko.written = p
	return p, nil
}

func parseKept(text string) (image.Position, error) {
	var version int
	var p image.Position
	var chain uint64
	head, rest, _ := strings.Cut(text, "\n")
	_, err := fmt.Sscanf(head, "%d", &version)
	switch {
	case err != nil:
	case version == 0:
		_, err = fmt.Sscanf(rest, "%d %x\n", &p.Offset, &chain)
	case version == keptOffsetVersion:
		_, err = fmt.Sscanf(rest, "%d %d %x\n", &p.Lineage, &p.Offset, &chain)
	default:
		err = fmt.Errorf("version %d, this program reads up to %d", version, keptOffsetVersion)
	}
	if err == nil && (p.Lineage < 0 || p.Offset < 0) {
		err = fmt.Errorf("lineage %d, offset %d", p.Lineage, p.Offset)
	}
	p.Chain = image.Chain(chain)
	if err == nil && text != keptText(p, version) {
		err = errors.New("it must have a version line and one more line: it may be truncated")
	}
	return p, err
}

// keptText returns the content of the file for a position, in the format of the given version.
func keptText(p image.Position, version int) string {
	if version == 0 {
		return fmt.Sprintf("0\n%d %v\n", p.Offset, p.Chain)
	}
	return fmt.Sprintf("%d\n%d %d %v\n", version, p.Lineage, p.Offset, p.Chain)
}

// Record records the position of an applied image. Run writes it to the file within one second.
func (ko *AppliedPosition) Record(im *image.Image) {
	ko.noteMu.Lock()
	if p := im.Position(); p.Compare(ko.recorded) > 0 {
		ko.recorded = p
	}
	ko.noteMu.Unlock()
	select {
	case ko.wake <- struct{}{}:
	default:
	}
}

// Sync records the position of an applied image and writes it to disk. It must be called before a replica is deleted
// because of the image.
func (ko *AppliedPosition) Sync(im *image.Image) error {
	ko.Record(im)
	return ko.write()
}

func (ko *AppliedPosition) write() error {
	ko.mu.Lock()
	defer ko.mu.Unlock()
	ko.noteMu.Lock()
	p := ko.recorded
	ko.noteMu.Unlock()
	if p.Compare(ko.written) <= 0 {
		return nil
	}
	ko.e.At("broker.kept-offset.before-write")
	if err := env.WriteFileAtomic(ko.e.FS, ko.name, []byte(keptText(p, keptOffsetVersion)), 0o600); err != nil {
		return fmt.Errorf("metadata: write %s: %w", ko.name, err)
	}
	ko.e.At("broker.kept-offset.after-write")
	ko.written = p
	return nil
}

// Run writes new positions to the file in the background, at most one per second, until ctx ends.
func (ko *AppliedPosition) Run(ctx context.Context) {
	for {
		select {
		case <-ko.wake:
		case <-ctx.Done():
			return
		}
		ko.Flush()
		if !env.Sleep(ctx, keptOffsetInterval) {
			return
		}
	}
}

// Flush writes the recorded position to the file now. If it fails, it logs the error.
func (ko *AppliedPosition) Flush() {
	if err := ko.write(); err != nil {
		ko.log.Error("the applied metadata offset could not be written", "error", err)
	}
}
