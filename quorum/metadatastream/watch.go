package metadatastream

import (
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/fsm"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	// watchMessageBytes is the size at which a message of a watch is sent. gRPC clients accept 4 MiB by default.
	watchMessageBytes = 1 << 20
	// progressInterval is the time without a message after which a watch sends its position.
	progressInterval = time.Second
	// tokenAheadMax is how long a watch waits for this controller to reach the offset of a token.
	tokenAheadMax = 3 * time.Second
)

// Watch implements the method of ReaderApi. imageAt returns the image after an entry, if it is still in memory. A watcher
// whose image is missing receives a reset, so nothing is queued for a slow watcher.
func (s *Server) Watch(r *controllerpb.WatchRequest, stream grpc.ServerStreamingServer[controllerpb.WatchResponse], imageAt func(image.MetadataOffset) (*image.Image, bool)) error {
	f, err := filterOf(r)
	if err != nil {
		return err
	}
	w := &watcher{Server: s, stream: stream, filter: f, imageAt: imageAt}
	w.token = token{Version: tokenVersion, Cluster: checksum(s.cfg.ClusterID), Filter: f.checksum()}
	from := w.token
	if r.GetResumeToken() != "" {
		if from, err = parseToken(r.GetResumeToken()); err != nil {
			return invalid("%v", err)
		}
	}
	if from.Cluster != w.token.Cluster {
		return refuse(controllerpb.ErrorCode_ERROR_CODE_INCONSISTENT_CLUSTER_ID, "the resume token belongs to another cluster than %s: omit it, or ask that cluster", s.cfg.ClusterID)
	}
	if err := s.checkServes(r.GetClusterId(), "the watcher", from.At.Lineage); err != nil {
		return err
	}
	release, err := s.admitWatcher()
	if err != nil {
		return err
	}
	defer release()
	switch {
	case r.GetResumeToken() == "":
		err = w.sendState()
	case from.Filter != w.token.Filter:
		err = w.reset("the resume token belongs to a watch of other topics")
	default:
		w.token, w.quiet = from, progressInterval // the first tick confirms the token
	}
	if err != nil {
		return err
	}
	return s.run(stream.Context(), w.catchUp, w.tick)
}

// watcher is the stream of one call of Watch.
type watcher struct {
	*Server
	stream  grpc.ServerStreamingServer[controllerpb.WatchResponse]
	filter  filter
	imageAt func(image.MetadataOffset) (*image.Image, bool)
	token   token
	// quiet is the time since the last message. ahead is the time for which the token has been ahead of this controller.
	quiet, ahead time.Duration
}

func (w *watcher) send(m *controllerpb.WatchResponse) error {
	w.quiet = 0
	return w.stream.Send(m)
}

func (w *watcher) sendToken(kind controllerpb.WatchKind) error {
	return w.send(&controllerpb.WatchResponse{Kind: kind, MetadataOffset: int64(w.token.At.Offset), ResumeToken: w.token.String()})
}

// sendState sends the newest image and the marker.
func (w *watcher) sendState() error {
	im := w.fsm.Image()
	var m *controllerpb.WatchResponse
	size := 0
	begin := func() {
		m, size = &controllerpb.WatchResponse{Kind: controllerpb.WatchKind_WATCH_KIND_STATE, MetadataOffset: int64(im.Offset())}, 0
	}
	begin()
	for it := range stateItems(im, w.filter) {
		if size >= watchMessageBytes {
			if err := w.send(m); err != nil {
				return err
			}
			begin()
		}
		addItem(m, it)
		size += proto.Size(it)
	}
	w.token.At, w.token.Sent = im.Position(), 0
	if err := w.send(m); err != nil {
		return err
	}
	return w.sendToken(controllerpb.WatchKind_WATCH_KIND_SYNCED)
}

// reset sends the reason why the watch cannot continue, and then the state.
func (w *watcher) reset(reason string) error {
	err := w.send(&controllerpb.WatchResponse{
		Kind: controllerpb.WatchKind_WATCH_KIND_RESET, MetadataOffset: int64(w.fsm.Image().Offset()),
		ResetReason: controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_OFFSET_OUT_OF_RANGE, "%s: discard your state, the current one follows", reason),
	})
	if err != nil {
		return err
	}
	return w.sendState()
}

// catchUp sends the changes after the token. It uses no image while it sends a change, so a watcher that stops reading
// there does not keep an old image in memory.
func (w *watcher) catchUp() error {
	for {
		at, newest := w.token.At, w.fsm.Image().Position()
		if at == newest || at.Compare(newest) > 0 { // in the second case, this controller will catch up
			return nil
		}
		e, items, lost, err := w.next(at, newest)
		switch {
		case err != nil:
			return status.Errorf(codes.Internal, "entry after metadata offset %d: %v", at.Offset, err)
		case lost != "":
			err = w.reset(lost)
		default:
			err = w.sendChange(e, items)
		}
		if err != nil {
			return err
		}
	}
}

// next returns the entry after a position, and its items. If they are not available, lost is the reason.
func (w *watcher) next(at, newest image.Position) (e *fsm.Entry, items []item, lost string, err error) {
	if at.Lineage != newest.Lineage {
		return nil, nil, fmt.Sprintf("the watch is in lineage %d, but an offline recovery of the quorum has started lineage %d", at.Lineage, newest.Lineage), nil
	}
	before, ok := w.imageAt(at.Offset)
	if ok && before.Position() != at {
		return nil, nil, fmt.Sprintf("the resume token belongs to another history of the metadata log at offset %d", at.Offset), nil
	}
	if entries, _ := w.fsm.After(at.Offset, 1); ok && len(entries) == 1 {
		if after, ok := w.imageAt(entries[0].LastOffset); ok {
			items, err = w.newest.itemsOf(entries[0], before, after)
			return entries[0], items, "", err
		}
	}
	return nil, nil, fmt.Sprintf("the position of the watch has expired: controller %d is at offset %d, and no longer has the changes after offset %d",
		w.cfg.NodeID, newest.Offset, at.Offset), nil
}

// sendChange sends the items of an entry that the watcher has not received yet.
func (w *watcher) sendChange(e *fsm.Entry, items []item) error {
	m, size := new(controllerpb.WatchResponse), 0
	flush := func() error {
		full := m
		m, size = new(controllerpb.WatchResponse), 0
		full.Kind, full.MetadataOffset, full.TimeMs = controllerpb.WatchKind_WATCH_KIND_CHANGE, int64(e.LastOffset), e.TimeMs
		full.ResumeToken = w.token.String()
		return w.send(full)
	}
	for ; int64(w.token.Sent) < int64(len(items)); w.token.Sent++ {
		it := items[w.token.Sent]
		if !isSelected(it, w.filter) {
			continue
		}
		if size >= watchMessageBytes {
			if err := flush(); err != nil {
				return err
			}
		}
		addItem(m, it)
		size += proto.Size(it)
	}
	w.token.At.Offset, w.token.At.Chain, w.token.Sent = e.LastOffset, e.Chain, 0
	if size == 0 {
		return nil
	}
	return flush()
}

// tick sends the position if the stream has been quiet for progressInterval.
func (w *watcher) tick() error {
	if newest := w.fsm.Image().Position(); w.token.At.Compare(newest) > 0 {
		if w.ahead += streamIdle; w.ahead < tokenAheadMax {
			return nil
		}
		return refusal(codes.Unavailable, controllerpb.ErrorCode_ERROR_CODE_OFFSET_NOT_AVAILABLE,
			"the resume token is at metadata offset %d, but controller %d has only reached %d: ask another controller, or omit the token",
			w.token.At.Offset, w.cfg.NodeID, newest.Offset)
	}
	if w.quiet += streamIdle; w.quiet < progressInterval {
		return nil
	}
	if err := w.catchUp(); err != nil || w.quiet == 0 { // progress must not confirm a token that was not checked
		return err
	}
	return w.sendToken(controllerpb.WatchKind_WATCH_KIND_PROGRESS)
}

// newestChange holds the items of the entry that was requested last. Watchers that keep up share them. Its lock also
// limits this work to one processor.
type newestChange struct {
	mu    sync.Mutex
	entry *fsm.Entry
	items []item
}

func (c *newestChange) itemsOf(e *fsm.Entry, before, after *image.Image) ([]item, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entry != e {
		decoded, err := record.DecodeEntry(e.Bytes)
		if err != nil {
			return nil, err
		}
		c.entry, c.items = e, changeItems(before, after, decoded)
	}
	return c.items, nil
}
