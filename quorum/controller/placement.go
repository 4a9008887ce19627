package controller

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
)

// placer distributes the replicas of one topic over racks first, then over brokers, and prefers unfenced brokers
// (Kafka: StripedReplicaPlacer). The same source of randomness gives the same placement.
//
//   - The first replica of each partition is on an unfenced broker. For each partition, the search for this broker
//     starts at the next rack.
//   - The other replicas are on the other racks, one on each. If there are more replicas than racks, the racks are used
//     again, including the rack of the first replica.
//   - In each rack, unfenced brokers are used before fenced ones. A partition has at most one replica on a broker.
//
// The first replica leads the new partition. In each rack, the first replicas are placed on the unfenced brokers in
// turn. So if all racks have the same number of unfenced brokers, each of these brokers leads one partition before any
// of them leads a second one.
//
// Kafka distributes leaders less evenly, because it also moves to the next broker of a rack when the rack gets another
// replica than the first. For example, with two racks of two brokers and two replicas for each partition, the first and
// the third partition have the same leader.
type placer struct {
	racks    []*placerRack
	rack     int // rack of the next partition's first replica
	epoch    int // number of partitions since the last shuffle
	unfenced int
	brokers  []placeable // registered and not shutting down
	rand     *rand.Rand
}

// placerRack holds the brokers of one rack.
type placerRack struct {
	unfenced, fenced placerList
}

// placerList contains the unfenced or the fenced brokers of one rack. It returns each broker at most once for the same
// partition. epoch is the number of the partition for which it was last used.
type placerList struct {
	brokers []image.BrokerID
	epoch   int // -1 before the first use
	index   int
	offset  int
}

// placeable is the part of a broker that placement needs.
type placeable struct {
	id     image.BrokerID
	rack   string
	fenced bool
}

// placeableBrokers returns the brokers of a pool except those in controlled shutdown (KIP-841). Fenced brokers are
// included, even if they have stopped.
func placeableBrokers(pool image.Pool) []placeable {
	var list []placeable
	for b := range pool.Brokers() {
		if !b.InControlledShutdown || b.Fenced {
			list = append(list, placeableBroker(b))
		}
	}
	return list
}

func placeableBroker(b image.Broker) placeable {
	p := placeable{id: b.ID, fenced: !b.IsActive()}
	if b.Rack != nil {
		// A broker without a rack is not in the rack with the empty name.
		p.rack = "r" + *b.Rack
	}
	return p
}

// newPlacer returns a placer for brokers, which must be ordered by id. It chooses the first rack, and the first broker
// of each rack, at random.
func newPlacer(brokers []placeable, source *rand.Rand) *placer {
	p := &placer{rand: source, brokers: brokers}
	byRack := make(map[string]*placerRack)
	var names []string
	for _, b := range brokers {
		r, ok := byRack[b.rack]
		if !ok {
			r = &placerRack{unfenced: placerList{epoch: -1}, fenced: placerList{epoch: -1}}
			byRack[b.rack] = r
			names = append(names, b.rack)
		}
		if b.fenced {
			r.fenced.brokers = append(r.fenced.brokers, b.id)
		} else {
			r.unfenced.brokers = append(r.unfenced.brokers, b.id)
			p.unfenced++
		}
	}
	slices.Sort(names)
	for _, name := range names {
		r := byRack[name]
		r.unfenced.offset, r.fenced.offset = p.draw(len(r.unfenced.brokers)), p.draw(len(r.fenced.brokers))
		p.racks = append(p.racks, r)
	}
	p.rack = p.draw(len(p.racks))
	return p
}

// brokersNamedMax limits the number of brokers in an error message.
const brokersNamedMax = 10

func (p *placer) names() string {
	var ids []string
	for _, b := range p.brokers[:min(len(p.brokers), brokersNamedMax)] {
		ids = append(ids, b.id.String())
	}
	text := strings.Join(ids, ", ")
	if more := len(p.brokers) - len(ids); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

func (p *placer) draw(n int) int {
	if n == 0 {
		return 0
	}
	return p.rand.IntN(n)
}

// place returns the replicas for each of count partitions, or an error.
func (p *placer) place(count int32, factor int) ([][]image.BrokerID, error) {
	switch {
	case factor <= 0:
		return nil, fmt.Errorf("replication factor is %d, must be at least 1", factor)
	case len(p.brokers) == 0:
		return nil, errors.New("every registered broker is shutting down, or none is registered: start one")
	case p.unfenced == 0:
		return nil, fmt.Errorf("all %d brokers (%s) are fenced: start one of them", len(p.brokers), p.names())
	case factor > len(p.brokers):
		return nil, fmt.Errorf("replication factor %d is larger than %d usable brokers (%s): start another broker, or request replication factor %[2]d",
			factor, len(p.brokers), p.names())
	}
	placed := make([][]image.BrokerID, count)
	for i := range placed {
		placed[i] = p.placePartition(factor)
	}
	return placed, nil
}

func (p *placer) placePartition(factor int) []image.BrokerID {
	p.shuffle()
	replicas := make([]image.BrokerID, 0, factor)
	leaderRack := -1
	for i := range p.racks {
		at := (p.rack + i) % len(p.racks)
		if id := p.racks[at].unfenced.next(p.epoch, len(p.racks)); id != image.NoBroker {
			replicas, leaderRack = append(replicas, id), at
			break
		}
	}
	skipped := false
	for at := p.rack; len(replicas) < factor; at = (at + 1) % len(p.racks) {
		if at == leaderRack && !skipped {
			skipped = true
			continue
		}
		r := p.racks[at]
		id := r.unfenced.next(p.epoch, len(p.racks))
		if id == image.NoBroker {
			id = r.fenced.next(p.epoch, len(p.racks))
		}
		if id != image.NoBroker {
			replicas = append(replicas, id)
		}
	}
	p.epoch++
	p.rack = (p.rack + 1) % len(p.racks)
	return replicas
}

// shuffle changes the order of racks and brokers at random when as many partitions were placed as there are unfenced
// brokers.
func (p *placer) shuffle() {
	if p.epoch != p.unfenced || p.unfenced <= 1 {
		return
	}
	p.rand.Shuffle(len(p.racks), func(i, j int) { p.racks[i], p.racks[j] = p.racks[j], p.racks[i] })
	for _, r := range p.racks {
		for _, l := range []*placerList{&r.unfenced, &r.fenced} {
			p.rand.Shuffle(len(l.brokers), func(i, j int) { l.brokers[i], l.brokers[j] = l.brokers[j], l.brokers[i] })
			l.epoch, l.index, l.offset = -1, 0, p.draw(len(l.brokers))
		}
	}
	p.epoch = 0
}

// next returns the next broker for the partition with the number epoch, or [image.NoBroker] if all brokers of the list
// were used for this partition. The broker with which a partition starts depends on epoch and on the number of racks.
func (l *placerList) next(epoch, racks int) image.BrokerID {
	if l.epoch != epoch {
		l.epoch, l.index = epoch, 0
	}
	if l.index >= len(l.brokers) {
		return image.NoBroker
	}
	id := l.brokers[(l.index+l.offset+epoch/racks+epoch%racks)%len(l.brokers)]
	l.index++
	return id
}
