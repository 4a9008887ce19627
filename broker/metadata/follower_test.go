package metadata

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/fsm/snapshot"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// fakeStream is a stream whose frames are sent by the test.
type fakeStream struct {
	ctx    context.Context
	frames chan *controllerpb.FollowFrame
}

func (s *fakeStream) Recv() (*controllerpb.FollowFrame, error) {
	select {
	case f, ok := <-s.frames:
		if !ok {
			return nil, io.ErrUnexpectedEOF
		}
		return f, nil
	case <-s.ctx.Done():
		return nil, s.ctx.Err()
	}
}

func (s *fakeStream) Close() {}

// send passes a frame to the stream, unless the follower has closed it.
func (s *fakeStream) send(frames ...*controllerpb.FollowFrame) bool {
	for _, f := range frames {
		select {
		case s.frames <- f:
		case <-s.ctx.Done():
			return false
		}
	}
	return true
}

// idle sends the position, as an idle controller does, until the follower closes the stream.
func (s *fakeStream) idle(position func() *controllerpb.FollowFrame) {
	for s.send(position()) {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-s.ctx.Done():
		}
	}
}

// fakeControllers has one function for the streams to each address.
type fakeControllers struct {
	mu      sync.Mutex
	opened  []string
	scripts map[string]func(*fakeStream, *controllerpb.FollowRequest)
	began   time.Time
	wg      sync.WaitGroup
}

func (fc *fakeControllers) open(ctx context.Context, address string, r *controllerpb.FollowRequest) (Stream, error) {
	fc.mu.Lock()
	fc.opened = append(fc.opened, fmt.Sprintf("%v %s after %d", time.Since(fc.began).Round(time.Millisecond), address, r.MetadataOffset))
	script := fc.scripts[address]
	fc.mu.Unlock()
	if script == nil {
		return nil, errors.New("connection refused")
	}
	s := &fakeStream{ctx: ctx, frames: make(chan *controllerpb.FollowFrame)}
	fc.wg.Go(func() { script(s, r) })
	return s, nil
}

// followFixture runs a follower for broker 0 with the controllers c1, c2 and c3 until the test ends.
func followFixture(t *testing.T, fc *fakeControllers, with ...func(*Follower)) (fo *Follower, stop func() error) {
	t.Helper()
	fc.began = time.Now()
	fo = New(Config{
		Controllers: []string{"c1", "c2", "c3"}, Taken: func(*image.Image) {}, CaughtUp: func() {},
		Now: time.Now, Logger: slog.New(slog.DiscardHandler),
	}, fc.open)
	for _, w := range with {
		w(fo)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- fo.Run(ctx, fo.least) }()
	return fo, func() error {
		cancel()
		err := <-done
		fc.wg.Wait()
		return err
	}
}

// serve sends the entries of the log that the follower does not have, and then idles.
func serve(ml *metadatatest.Log) func(*fakeStream, *controllerpb.FollowRequest) {
	return func(s *fakeStream, r *controllerpb.FollowRequest) {
		s.send(ml.Position())
		for _, e := range ml.Entries {
			if e.BaseOffset > r.MetadataOffset {
				s.send(metadatatest.EntryFrame(e))
			}
		}
		s.idle(ml.Position)
	}
}

func TestFollowerReplaysEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ml := metadatatest.NewLog().Topics(t, 3)
		fc := &fakeControllers{scripts: map[string]func(*fakeStream, *controllerpb.FollowRequest){"c1": serve(ml)}}
		var up atomic.Bool
		fo, stop := followFixture(t, fc, func(fo *Follower) { fo.caughtUp = func() { up.Store(true) } })
		time.Sleep(10 * time.Second)
		if im := fo.image(); im.Offset() != 5 || uint64(im.Chain()) != uint64(ml.Chain) || im.TopicCount() != 3 {
			t.Errorf("image at %d, chain %v, %d topics", im.Offset(), im.Chain(), im.TopicCount())
		}
		if !up.Load() {
			t.Error("did not report that the first position was reached")
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
		if d := cmp.Diff([]string{"0s c1 after -1"}, fc.opened); d != "" {
			t.Errorf("streams (-want +got):\n%s", d)
		}
	})
}

// The follower closes a stream that sends nothing for one second, or never starts, and connects to the active
// controller next.
func TestFollowerLeavesASilentController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ml := metadatatest.NewLog().Topics(t, 3)
		silent := func(s *fakeStream, _ *controllerpb.FollowRequest) {
			s.send(metadatatest.PositionFrame(5, 0, &controllerpb.ActiveController{Address: "c3", ControllerEpoch: 2}), metadatatest.EntryFrame(ml.Entries[0]))
		}
		fc := &fakeControllers{scripts: map[string]func(*fakeStream, *controllerpb.FollowRequest){"c1": silent, "c2": silent, "c3": serve(ml)}}
		fo, stop := followFixture(t, fc)
		time.Sleep(3 * time.Second)
		if fo.image().Offset() != 5 || *fo.serving.Load() != "c3" {
			t.Errorf("at %d, following %q", fo.image().Offset(), *fo.serving.Load())
		}
		stop()
		if d := cmp.Diff([]string{"0s c1 after -1", "1s c3 after 1"}, fc.opened); d != "" {
			t.Errorf("streams (-want +got):\n%s", d)
		}
	})
}

// The follower closes an idle stream if the controller stays behind the committed offset of the last heartbeat for one
// second.
func TestFollowerLeavesAControllerThatStaysBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		whole := metadatatest.NewLog().Topics(t, 3)
		behind := &metadatatest.Log{Entries: whole.Entries[:1], Offset: 1, Chain: record.Chain(whole.Entries[0].Chain)}
		fc := &fakeControllers{scripts: map[string]func(*fakeStream, *controllerpb.FollowRequest){"c1": serve(behind), "c2": serve(whole)}}
		fo, stop := followFixture(t, fc)
		time.Sleep(5 * time.Second)
		fo.quorum.observe(0, 5, &controllerpb.ActiveController{Address: "c2", ControllerEpoch: 2})
		time.Sleep(500 * time.Millisecond)
		fo.quorum.observe(0, 5, nil) // a later response does not restart the timeout
		time.Sleep(2 * time.Second)
		if fo.image().Offset() != 5 || *fo.serving.Load() != "c2" {
			t.Errorf("at %d, following %q", fo.image().Offset(), *fo.serving.Load())
		}
		stop()
		if d := cmp.Diff([]string{"0s c1 after -1", "6s c2 after 1"}, fc.opened); d != "" {
			t.Errorf("streams (-want +got):\n%s", d)
		}
	})
}

// If two positions have the same offset but different chains, the follower raises an alarm and keeps its image. The
// alarm ends when another controller has the same chain as the image.
func TestFollowerReportsADifferentChain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ml := metadatatest.NewLog().Topics(t, 2)
		agree := make(chan struct{})
		fc := &fakeControllers{scripts: map[string]func(*fakeStream, *controllerpb.FollowRequest){
			"c1": func(s *fakeStream, _ *controllerpb.FollowRequest) {
				s.send(ml.Position(), metadatatest.EntryFrame(ml.Entries[0]), metadatatest.PositionFrame(1, 4711, nil))
			},
			"c2": func(s *fakeStream, r *controllerpb.FollowRequest) {
				select {
				case <-agree:
					serve(ml)(s, r)
				case <-s.ctx.Done():
				}
			},
		}}
		fo, stop := followFixture(t, fc)
		time.Sleep(100 * time.Millisecond)
		if !strings.Contains(fo.Alarm(), "equal offset and unequal chain") || !strings.Contains(fo.Alarm(), "c1") {
			t.Errorf("alarm: %q", fo.Alarm())
		}
		if fo.image().Offset() != 1 {
			t.Errorf("image moved to %d", fo.image().Offset())
		}
		close(agree)
		time.Sleep(time.Second)
		if fo.Alarm() != "" || fo.image().Offset() != 3 {
			t.Errorf("at %d with alarm %q", fo.image().Offset(), fo.Alarm())
		}
		stop()
	})
}

// The follower applies only entries that continue its image. An entry after a gap, with another chain, with a wrong
// frame header or with a record that cannot be replayed ends the stream.
func TestFollowerRefusesEntriesThatDoNotFollow(t *testing.T) {
	ml := metadatatest.NewLog().Topics(t, 3)
	other := metadatatest.NewLog()
	other.Append(t, &metadatapb.Record{Kind: &metadatapb.Record_Topic{Topic: &metadatapb.Topic{Name: "x", TopicId: image.UUID{9}.Bytes()}}},
		&metadatapb.Record{Kind: &metadatapb.Record_Topic{Topic: &metadatapb.Topic{Name: "y", TopicId: image.UUID{8}.Bytes()}}})
	onOther := other.Append(t, &metadatapb.Record{Kind: &metadatapb.Record_Topic{Topic: &metadatapb.Topic{Name: "z", TopicId: image.UUID{7}.Bytes()}}})
	wrongHeader := &controllerpb.EntryFrame{Entry: ml.Entries[1].Entry, Chain: 1}
	wrong := metadatatest.NewLog().Topics(t, 1)
	unreplayable := wrong.Append(t, &metadatapb.Record{Kind: &metadatapb.Record_RemoveTopic{RemoveTopic: &metadatapb.RemoveTopic{TopicId: image.UUID{66}.Bytes()}}})
	for _, tc := range []struct {
		name  string
		frame *controllerpb.EntryFrame
		want  error
	}{
		{"gap", ml.Entries[2], ErrStreamGap},
		{"repetition", ml.Entries[0], ErrStreamGap},
		{"other chain", onOther, ErrDiverged},
		{"wrong frame header", wrongHeader, ErrLogBroken},
		{"no message", &controllerpb.EntryFrame{Entry: []byte{0xff}}, ErrLogBroken},
		{"cannot be replayed", unreplayable, ErrLogBroken},
	} {
		t.Run(tc.name, func(t *testing.T) {
			at, err := ReplayEntry(image.Empty(), ml.Entries[0])
			if err != nil {
				t.Fatal(err)
			}
			if _, err := ReplayEntry(at, tc.frame); !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
		})
	}
}

// The broker does not act on metadata below the highest offset that it has ever applied.
func TestFollowerIsNotCurrentBelowTheAppliedOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ml := metadatatest.NewLog().Topics(t, 3)
		fc := &fakeControllers{scripts: map[string]func(*fakeStream, *controllerpb.FollowRequest){
			"c1": func(s *fakeStream, _ *controllerpb.FollowRequest) {
				s.send(ml.Position(), metadatatest.EntryFrame(ml.Entries[0]), metadatatest.EntryFrame(ml.Entries[1]), metadatatest.EntryFrame(ml.Entries[2]))
				time.Sleep(500 * time.Millisecond)
				s.send(metadatatest.EntryFrame(ml.Append(t, &metadatapb.Record{Kind: &metadatapb.Record_FeatureLevel{FeatureLevel: &metadatapb.FeatureLevel{Name: image.FeatureMetadataVersion, Level: 1}}})))
				s.idle(ml.Position)
			},
		}}
		up := make(chan time.Duration, 1)
		fo, stop := followFixture(t, fc, func(fo *Follower) {
			fo.least.Offset = 6
			fo.caughtUp = func() { up <- time.Since(fc.began) }
		})
		if at := <-up; at != 500*time.Millisecond || fo.image().Offset() != 6 {
			t.Errorf("up after %v at offset %d", at, fo.image().Offset())
		}
		stop()
	})
}

// A record of an unknown kind stops the follower, because without it the broker's image would diverge.
func TestFollowerStopsAtAnUnknownRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		entry := []byte{0x3a, 0x05, 0x1a, 0x03, 0xfa, 0x07, 0x00} // a decision with a record of no known field
		unknown := &controllerpb.EntryFrame{Entry: entry, Chain: uint64(record.ChainAfter(entry))}
		fc := &fakeControllers{scripts: map[string]func(*fakeStream, *controllerpb.FollowRequest){
			"c1": func(s *fakeStream, _ *controllerpb.FollowRequest) {
				s.send(metadatatest.PositionFrame(0, 1, nil), metadatatest.EntryFrame(unknown))
			},
		}}
		_, stop := followFixture(t, fc)
		time.Sleep(time.Minute)
		if err := stop(); !errors.Is(err, record.ErrUnknown) {
			t.Errorf("got %v", err)
		}
	})
}

// snapshotFrames returns the frames of a snapshot of the image at the end of the log.
func snapshotFrames(t testing.TB, ml *metadatatest.Log, cluster string, partBytes int) []*controllerpb.FollowFrame {
	t.Helper()
	im := image.Empty()
	for _, e := range ml.Entries {
		next, err := ReplayEntry(im, e)
		if err != nil {
			t.Fatal(err)
		}
		im = next
	}
	var b bytes.Buffer
	if err := snapshot.Write(&b, &metadatapb.SnapshotHeader{ClusterId: cluster}, im); err != nil {
		t.Fatal(err)
	}
	var frames []*controllerpb.FollowFrame
	for data := b.Bytes(); ; {
		n := min(partBytes, len(data))
		part := &controllerpb.SnapshotPart{Data: bytes.Clone(data[:n]), Last: n == len(data)}
		frames = append(frames, &controllerpb.FollowFrame{Frame: &controllerpb.FollowFrame_Snapshot{Snapshot: part}})
		if data = data[n:]; part.Last {
			return frames
		}
	}
}

// A snapshot replaces the image after its last part was read and checked, and entries continue from there. A snapshot
// that is incomplete, from another cluster or older than the image is discarded.
func TestFollowerAppliesOnlyCompleteSnapshots(t *testing.T) {
	const clusterID = "" // the cluster of the fixture has no id
	whole := metadatatest.NewLog().Topics(t, 5)
	older := metadatatest.NewLog().Topics(t, 1)
	torn := snapshotFrames(t, whole, clusterID, 40)
	torn[2].GetSnapshot().Data[3] ^= 1
	for _, tc := range []struct {
		name   string
		frames []*controllerpb.FollowFrame
		want   image.MetadataOffset
	}{
		{"whole", snapshotFrames(t, whole, clusterID, 40), 9},
		{"in one part", snapshotFrames(t, whole, clusterID, 1<<20), 9},
		{"flipped bit", torn, 3},
		{"ends early", snapshotFrames(t, whole, clusterID, 40)[:4], 3},
		{"another cluster", snapshotFrames(t, whole, "other", 40), 3},
		{"older", snapshotFrames(t, older, clusterID, 40), 3},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fc := &fakeControllers{scripts: map[string]func(*fakeStream, *controllerpb.FollowRequest){
					"c1": func(s *fakeStream, r *controllerpb.FollowRequest) {
						if r.MetadataOffset >= 0 {
							return // only once
						}
						s.send(whole.Position(), metadatatest.EntryFrame(whole.Entries[0]), metadatatest.EntryFrame(whole.Entries[1]))
						s.send(tc.frames...)
						s.idle(whole.Position)
					},
				}}
				fo, stop := followFixture(t, fc)
				time.Sleep(1500 * time.Millisecond)
				if got := fo.image().Offset(); got != tc.want {
					t.Errorf("image at %d, want %d", got, tc.want)
				}
				stop()
			})
		})
	}
}

// A restarted broker first reaches a controller with another log, which is shorter or longer than the applied one. It
// does not use that log, and catches up with the next controller.
func TestFollowerLeavesAnotherLogAtItsStart(t *testing.T) {
	for _, entries := range []int{1, 9} {
		synctest.Test(t, func(t *testing.T) {
			ml, other := metadatatest.NewLog().Topics(t, 3), metadatatest.NewLog()
			for i := range entries {
				other.Append(t, metadatatest.TopicRecord(fmt.Sprint("other", i), byte(100+i)))
			}
			last := ml.Entries[2]
			applied := image.Position{Offset: image.MetadataOffset(last.BaseOffset) + image.MetadataOffset(last.Records) - 1, Chain: image.Chain(last.Chain)}
			up := make(chan image.Position, 1)
			fc := &fakeControllers{scripts: map[string]func(*fakeStream, *controllerpb.FollowRequest){"c1": serve(other), "c2": serve(ml), "c3": serve(ml)}}
			_, stop := followFixture(t, fc, func(fo *Follower) {
				fo.least, fo.caughtUp = applied, func() { up <- fo.image().Position() }
			})
			defer stop()
			select {
			case at := <-up:
				if at != applied {
					t.Errorf("%d other entries: caught up at %v, want %v", entries, at, applied)
				}
			case <-time.After(5 * time.Second):
				t.Errorf("%d other entries: not caught up; streams: %v", entries, fc.opened)
			}
		})
	}
}
