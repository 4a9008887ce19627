package metadata

import (
	"errors"
	"fmt"
	"io"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/fsm/snapshot"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// ReplayEntry applies an entry of the metadata log to an image and returns the new image. The given image does not
// change. ReplayEntry fails if the entry does not directly follow the image, or if the checksum chains differ.
// Different chains mean that this broker or the controller has wrong metadata.
func ReplayEntry(at *image.Image, f *controllerpb.EntryFrame) (*image.Image, error) {
	return replayEntry(at, f, false)
}

// replayEntry implements ReplayEntry. The chain after an entry whose secrets are masked cannot be computed, so it is taken
// from the frame. The next entry confirms it.
func replayEntry(at *image.Image, f *controllerpb.EntryFrame, masked bool) (*image.Image, error) {
	entry, err := record.ScanEntry(f.Entry)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLogBroken, err)
	}
	base := entry.BaseOffset
	if base != at.Offset()+1 {
		return nil, fmt.Errorf("%w: it begins at offset %d, but the image ends at %d", ErrStreamGap, base, at.Offset())
	}
	if entry.Chain != at.Chain() {
		return nil, fmt.Errorf("%w: at offset %d this broker has chain %v, but the next entry is based on %v", ErrDiverged, at.Offset(), at.Chain(), entry.Chain)
	}
	chain := record.ChainAfter(f.Entry)
	if masked {
		chain = image.Chain(f.Chain)
	}
	if stated := image.Chain(f.Chain); chain != stated {
		return nil, fmt.Errorf("%w: entry at offset %d has chain %v, but its frame has %v", ErrLogBroken, base, chain, stated)
	}
	d := at.Fork()
	if err := d.ReplayEntry(entry); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLogBroken, err)
	}
	if entry.Count == 0 {
		return at, nil // an entry without records changes neither offset nor chain
	}
	return d.Seal(entry.LastOffset(), chain), nil
}

// readSnapshot reads a complete snapshot. It fails if the snapshot belongs to another cluster than clusterID.
func readSnapshot(r io.Reader, clusterID string) (*image.Image, error) {
	header, im, err := snapshot.Read(r)
	if err != nil {
		return nil, err
	}
	if header.ClusterId != clusterID {
		return nil, fmt.Errorf("metadata: snapshot of cluster %q, this broker belongs to %q", header.ClusterId, clusterID)
	}
	return im, nil
}

// isFatal reports whether the broker must stop after an error, because no other controller can help: the metadata has
// records of a newer release, or it belongs to another cluster.
func isFatal(err error) bool {
	return errors.Is(err, record.ErrUnknown) || errors.Is(err, snapshot.ErrUnknownBlock) || errors.Is(err, ErrForeignCluster)
}
