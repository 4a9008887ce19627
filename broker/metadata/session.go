package metadata

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// follow receives the metadata from one controller until the stream ends. It returns the reason for the end.
func (fo *Follower) follow(ctx context.Context, address string) error {
	ctx, cancel := context.WithCancel(ctx)
	fw := &session{
		fo: fo, address: address,
		frames: make(chan frameOrError), done: ctx.Done(),
		silence: time.NewTimer(streamSilenceMax), behind: time.NewTimer(time.Hour),
		target: image.NoPosition, sent: image.NoPosition, lineage: fo.lineage(),
	}
	fw.behind.Stop()
	var reader sync.WaitGroup
	defer reader.Wait()
	defer cancel()
	defer fw.silence.Stop()
	defer fw.behind.Stop()
	reader.Go(func() { fw.read(ctx) })
	fw.aim()
	for {
		frame, err := fw.next()
		if err == nil {
			err = fw.take(frame)
		}
		if err != nil {
			return err
		}
		fw.aim()
	}
}

// session is the state of one metadata stream. Its methods run on the follower's goroutine, except read, which has its
// own goroutine.
type session struct {
	fo      *Follower
	address string
	frames  chan frameOrError
	done    <-chan struct{}
	silence *time.Timer // fires if nothing was received for too long
	behind  *time.Timer // fires if target was not reached in time
	target  image.Position
	lineage image.LineageNumber // the newest lineage when the stream started
	// sent is the newest position that the controller has reported as its own.
	sent image.Position
	// taking is set when the first frame of the stream was received.
	taking bool
}

type frameOrError struct {
	frame *controllerpb.FollowFrame
	err   error
}

// read opens the stream and passes each frame to the follower's goroutine. It returns when the stream or the context
// ends.
func (fw *session) read(ctx context.Context) {
	at := fw.fo.image()
	stream, err := fw.fo.open(ctx, fw.address, &controllerpb.FollowRequest{
		ClusterId: fw.fo.clusterID, BrokerId: int32(fw.fo.id),
		MetadataOffset: int64(at.Offset()), Chain: uint64(at.Chain()), Lineage: int32(fw.lineage),
	})
	if err != nil {
		fw.hand(ctx, frameOrError{err: err})
		return
	}
	defer context.AfterFunc(ctx, stream.Close)()
	defer stream.Close()
	for {
		frame, err := stream.Recv()
		if !fw.hand(ctx, frameOrError{frame, err}) || err != nil {
			return
		}
	}
}

func (fw *session) hand(ctx context.Context, f frameOrError) bool {
	select {
	case fw.frames <- f:
		return true
	case <-ctx.Done():
		return false
	}
}

// next waits for the next frame. It returns an error if the controller sends nothing for streamSilenceMax, or if the
// image does not reach fw.target within streamBehindMax.
func (fw *session) next() (*controllerpb.FollowFrame, error) {
	for {
		select {
		case f := <-fw.frames:
			fw.silence.Reset(streamSilenceMax)
			return f.frame, f.err
		case <-fw.silence.C:
			return nil, fmt.Errorf("%w: %s sent nothing for %v", ErrStreamSilent, fw.address, streamSilenceMax)
		case <-fw.behind.C:
			if fw.target == fw.fo.applied && fw.sent.Compare(fw.target) >= 0 { // a start can take long, and this controller has the entries
				fw.behind.Reset(streamBehindMax)
				continue
			}
			return nil, fmt.Errorf("%w: %s has sent up to offset %d, although %d has been committed for %v",
				ErrStreamBehind, fw.address, fw.fo.image().Offset(), fw.target.Offset, streamBehindMax)
		case <-fw.fo.quorum.changed:
			fw.aim()
		case <-fw.done:
			return nil, ErrStopped
		}
	}
}

// aim sets target to the committed position if the image is behind that position. The image must then reach target
// within streamBehindMax. While the image is still behind the previous target, aim does nothing.
func (fw *session) aim() {
	at := fw.fo.image().Position()
	if at.Compare(fw.target) < 0 {
		return
	}
	fw.behind.Stop()
	fw.target = image.NoPosition
	committed := fw.fo.quorum.position()
	if fw.fo.applied.Compare(committed) > 0 { // otherwise a controller of another quorum could keep the stream for ever
		committed = fw.fo.applied
	}
	if committed.Compare(at) > 0 {
		fw.target = committed
		fw.behind.Reset(streamBehindMax)
	}
}

// take processes one frame of the stream.
func (fw *session) take(frame *controllerpb.FollowFrame) error {
	if !fw.taking {
		fw.taking = true
		fw.fo.serving.Store(&fw.address)
		if p := frame.GetPosition(); p != nil {
			fw.fo.log.Info("following metadata", "address", fw.address,
				"metadataOffset", p.GetMetadataOffset(), "controller", p.GetNodeId())
		}
	}
	switch f := frame.Frame.(type) {
	case *controllerpb.FollowFrame_Position:
		return fw.takePosition(f.Position)
	case *controllerpb.FollowFrame_Entry:
		return fw.takeEntry(f.Entry)
	case *controllerpb.FollowFrame_Snapshot:
		return fw.takeSnapshot(f.Snapshot)
	default:
		return fmt.Errorf("metadata: unknown kind of frame from %s; this broker is older than the controller", fw.address)
	}
}

func (fw *session) takePosition(p *controllerpb.StreamPosition) error {
	fo := fw.fo
	at := fo.image().Position()
	there := image.Position{Lineage: image.LineageNumber(p.Lineage), Offset: image.MetadataOffset(p.MetadataOffset), Chain: image.Chain(p.Chain)}
	if err := fw.checkLineage(there.Lineage); err != nil {
		return err
	}
	fw.sent = there
	if fo.clusterID == "" {
		fo.clusterID = p.ClusterId
	}
	fo.quorum.observe(there.Lineage, image.NoOffset, p.ActiveController)
	if there.Compare(at) == 0 {
		if there.IsAlarm(at) {
			return divergence(at, there.Chain, fw.address)
		}
		fo.diverged.Store(nil)
	}
	if !fo.begun {
		fo.begun = true
		if there.Compare(fo.least) > 0 {
			fo.least = there
		}
	}
	fo.checkUp()
	return nil
}

// takeEntry applies one entry to the image.
func (fw *session) takeEntry(f *controllerpb.EntryFrame) error {
	at := fw.fo.image()
	next, err := replayEntry(at, f, fw.fo.acceptsMasked && f.Masked)
	if err != nil {
		return fmt.Errorf("%w (raft index %d, from %s)", err, f.RaftIndex, fw.address)
	}
	if applied := fw.fo.applied; bypasses(at.Position(), next.Position(), applied) {
		return fmt.Errorf("%w: this broker has applied %v, but the log of %s has another entry there", ErrDiverged, applied, fw.address)
	}
	fw.fo.diverged.Store(nil)
	fw.fo.entry = f
	fw.fo.put(next)
	fw.fo.entry = nil
	return nil
}

// bypasses reports whether the entry between two positions shows that its log does not contain a third position. A
// position without a chain cannot be checked.
func bypasses(from, to, p image.Position) bool {
	return p.Chain != 0 && from.Lineage == p.Lineage && from.Offset < p.Offset && to.Offset >= p.Offset && to != p
}

// takeSnapshot reads a complete snapshot and replaces the image. part is the first part of the snapshot.
func (fw *session) takeSnapshot(part *controllerpb.SnapshotPart) error {
	at := fw.fo.image()
	next, err := readSnapshot(&snapshotReader{fw: fw, part: part}, fw.fo.clusterID)
	if err != nil {
		return fmt.Errorf("metadata: snapshot from %s: %w", fw.address, err)
	}
	if err := fw.checkLineage(next.Lineage().Number); err != nil {
		return err
	}
	switch was, is := at.Position(), next.Position(); {
	case is.Compare(was) < 0:
		return fmt.Errorf("%w: offset %d from %s, but the image is at %d", ErrSnapshotOld, next.Offset(), fw.address, at.Offset())
	case is.IsAlarm(was):
		return divergence(was, is.Chain, fw.address)
	case is.Lineage > was.Lineage && was.Offset != image.NoOffset:
		fw.fo.log.Warn("the metadata has a new lineage because the quorum was recovered offline; brokers delete no data until the lineage is confirmed",
			"lineage", int32(is.Lineage), "metadataOffset", is.Offset, "former", was.String())
	}
	fw.fo.diverged.Store(nil)
	fw.fo.log.Info("metadata snapshot loaded", "controller", fw.address, "metadataOffset", next.Offset(), "chain", next.Chain().String())
	fw.fo.put(next)
	return nil
}

// checkLineage returns an error if a lineage is older than the newest one that this broker has ever followed. A
// controller with an older lineage still has the log from before the last offline recovery of the quorum.
func (fw *session) checkLineage(lineage image.LineageNumber) error {
	if known := fw.fo.lineage(); lineage < known {
		return fmt.Errorf("%w: %s has lineage %d from before an offline recovery, but this broker has followed lineage %d: stop that controller",
			ErrOldLineage, fw.address, lineage, known)
	}
	return nil
}

// lineage returns the newest lineage that this broker has ever followed. Each offline recovery of the quorum starts a
// new lineage of the metadata log.
func (fo *Follower) lineage() image.LineageNumber {
	return max(fo.image().Lineage().Number, fo.least.Lineage)
}

func divergence(at image.Position, chain image.Chain, address string) error {
	return fmt.Errorf("%w: at offset %d this broker has chain %v, but %s has %v", ErrDiverged, at.Offset, at.Chain, address, chain)
}

// put replaces the follower's image and passes the new image to the broker.
func (fo *Follower) put(im *image.Image) {
	fo.im.Store(im)
	fo.metrics.followed.Set(float64(im.Offset()))
	fo.broken.Store(nil)
	if fo.taken != nil {
		fo.taken(im)
	}
	fo.checkUp()
}

func (fo *Follower) checkUp() {
	if fo.begun && !fo.isUp && fo.image().Position().Compare(fo.least) >= 0 {
		fo.isUp = true
		if fo.caughtUp != nil {
			fo.caughtUp()
		}
	}
}

// snapshotReader implements io.Reader for a snapshot that arrives in several frames.
type snapshotReader struct {
	fw   *session
	part *controllerpb.SnapshotPart
	read int64
}

// errSnapshotSize is returned for a snapshot that is larger than snapshotBytesMax.
var errSnapshotSize = errors.New("metadata: snapshot is larger than the limit")

// snapshotBytesMax is the maximum size of a snapshot.
const snapshotBytesMax = 4 << 30

func (sr *snapshotReader) Read(p []byte) (int, error) {
	for len(sr.part.Data) == 0 {
		if sr.part.Last {
			return 0, io.EOF
		}
		frame, err := sr.fw.next()
		if err != nil {
			return 0, err
		}
		next := frame.GetSnapshot()
		if next == nil {
			return 0, fmt.Errorf("metadata: %T inside a snapshot", frame.Frame)
		}
		sr.part = next
	}
	n := copy(p, sr.part.Data)
	sr.part.Data = sr.part.Data[n:]
	if sr.read += int64(n); sr.read > snapshotBytesMax {
		return 0, fmt.Errorf("%w of %d bytes", errSnapshotSize, int64(snapshotBytesMax))
	}
	return n, nil
}
