package member

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/engine"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// hosting implements [engine.Storage]. The engine has one worker, so calls of the Store never overlap.
type hosting struct{ *storage }

func (h hosting) Scan(im *image.Image) (list []engine.Stored, _ error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, id := range slices.SortedFunc(maps.Keys(h.stored), image.PartitionID.Compare) {
		s := engine.Stored{ID: id}
		if t, ok := im.TopicByID(id.Topic); ok {
			s.Topic = t.Name()
		}
		list = append(list, s)
	}
	return list, nil
}

func (h hosting) Held() (topics []image.TopicID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id := range h.stored {
		topics = append(topics, id.Topic)
	}
	return topics
}

func (h hosting) Load(ctx context.Context, _ *image.Image, list []engine.Stored) (loaded []engine.Loaded, _ error) {
	unsynced := h.stop != metadatapb.StopKind_STOP_KIND_CLEAN && h.stop != metadatapb.StopKind_STOP_KIND_PROCESS_CRASH
	for _, s := range list {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		r, err := h.open(s.ID)
		if err != nil {
			return nil, err
		}
		end := r.end.Load()
		lost := max(0, r.high.Load()-end)
		loaded = append(loaded, engine.Loaded{Stored: s, End: end, Lost: lost, Unsynced: unsynced && lost > 0})
	}
	return loaded, nil
}

// open returns a replica, and opens its log if this is the first call.
func (h hosting) open(id image.PartitionID) (*replica, error) {
	h.mu.Lock()
	r := h.stored[id]
	h.mu.Unlock()
	if r != nil {
		return r, nil
	}
	if err := h.failed(); err != nil {
		return nil, err
	}
	log, err := h.store.Open(id)
	if err == nil && log == nil {
		err = errors.New("member: Store.Open has returned neither a Log nor an error")
	}
	if err == nil {
		r, err = newReplica(h.storage, id, log)
	}
	if err != nil {
		return nil, h.check(fmt.Sprintf("open %v", id), err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stored[id] = r
	return r, nil
}

func (h hosting) Open(_ *image.Image, s engine.Stored) (*engine.Partition, error) {
	r, err := h.open(s.ID)
	if err != nil {
		return nil, err
	}
	if end := r.end.Load(); r.high.Load() > end { // the engine has recorded the loss, so the next process must not find it again
		err = r.truncate(end)
	}
	return &r.p, err
}

func (h hosting) FinishLoading() { h.checked = true }

func (h hosting) Delete(list []engine.Stored) {
	for _, s := range list {
		h.mu.Lock()
		r, ok := h.stored[s.ID]
		h.mu.Unlock()
		if !ok || h.failed() != nil {
			continue
		}
		r.retire()
		if err := h.check(fmt.Sprintf("delete %v", s.ID), h.store.Delete(s.ID)); err != nil {
			h.host.NoteDeletion(s.ID.Topic, err)
			continue
		}
		h.forget(s.ID)
	}
}

func (h hosting) forget(id image.PartitionID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.stored, id)
}

// SetAside deletes the replicas that were moved to other members while this one was stopped. It keeps those of unknown
// topics. After an offline recovery of the quorum it keeps all, because the metadata may have lost their assignment.
func (h hosting) SetAside(im *image.Image, strays []engine.Stored) {
	var moved []engine.Stored
	for _, s := range strays {
		if _, ok := im.Partition(s.ID); ok && im.Lineage().Number == 0 {
			moved = append(moved, s)
			continue
		}
		h.cfg.Logger.Warn("the store has a replica that the metadata does not assign to this member; remove it if it is not needed", "partition", s.ID.String())
		h.mu.Lock()
		if h.stored[s.ID] == nil { // an open log must not be opened again
			delete(h.stored, s.ID)
		}
		h.mu.Unlock()
	}
	if len(moved) == 0 {
		return
	}
	if err := h.core.Links().Position.Sync(im); err != nil {
		h.core.Fail("write the metadata offset", err)
		return
	}
	h.Delete(moved)
}

func (h hosting) StopFetching(ids []image.PartitionID) {
	for _, id := range ids {
		if r := h.replica(id); r != nil {
			r.setFollower(nil)
		}
	}
}

func (h hosting) StartFetching(_ *image.Image, list []engine.Fetch) {
	for _, fetch := range list {
		r := fetch.Partition.Replica.(*replica)
		f := &Follower{role: role{r: r, epoch: fetch.Epoch}, leader: fetch.Leader}
		r.setFollower(f)
		h.follow = append(h.follow, f)
	}
}

func (h hosting) Applied(ctx context.Context, im *image.Image, local *image.BrokerChanges) {
	c := Changes{Image: im, Follow: h.follow, Fenced: wasFenced(h.core.Applied.Image(), im, h.cfg.ID)}
	h.follow = nil
	for _, l := range local.Leaders {
		if r := h.replica(l.ID); r != nil && r.p.Is(partition.RoleLeader, l.Partition.LeaderEpoch) {
			if leader := r.lead(l.Partition.LeaderEpoch); leader != nil {
				c.Lead = append(c.Lead, leader)
			}
		}
	}
	if h.failed() != nil {
		return
	}
	if err := h.store.Apply(ctx, c); ctx.Err() == nil || !errors.Is(err, ctx.Err()) {
		_ = h.check("apply metadata", err)
	}
}

// wasFenced reports whether a broker is fenced in an image, or was fenced and unfenced again since an older one. Only the
// time of its last change of state shows the second case.
func wasFenced(old, im *image.Image, id image.BrokerID) bool {
	now, ok := im.Broker(id)
	before, known := old.Broker(id)
	if !ok || now.Fenced || known && before.Epoch != now.Epoch {
		return true
	}
	return known && before.IsActive() && now.IsActive() && before.StateSinceMs != now.StateSinceMs
}

// A Store removes no data by itself, and has no settings. Its errors have already stopped the member.
func (hosting) WriteHighWatermarks() error                { return nil } // Open has this effect
func (hosting) HoldRemovals(bool)                         {}
func (hosting) Applying(*image.Image)                     {}
func (hosting) Configure(*image.Image, *engine.Partition) {}
func (hosting) LagChecked(*engine.Partition)              {}
func (hosting) IsDiskFailure(error) bool                  { return false }
