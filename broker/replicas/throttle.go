package replicas

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// throttle limits the bytes per second that a broker sends or receives for replicas outside the ISR (KIP-73). It is a
// token bucket for the bytes of one second. A fetch may take more than the bucket contains, and later fetches then wait.
// So batches of any size are copied.
type throttle struct {
	mu      sync.Mutex
	balance float64 // bytes; fetches wait until it is positive
	updated time.Time
}

// charge counts copied bytes. It reports whether the next fetch must wait. rate is in bytes per second.
func (t *throttle) charge(bytes int, rate float64, clock func() time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := clock()
	elapsed := max(now.Sub(t.updated), 0) // the time of day can go back
	t.balance, t.updated = min(t.balance+rate*elapsed.Seconds(), rate)-float64(bytes), now
	return t.balance <= 0
}

// throttleLeader counts bytes that the leader has sent to a follower, and reports whether further records must wait.
func (r *Replica) throttleLeader(follower image.BrokerID, bytes int) bool {
	rate, ok := r.throttledRate(follower, "leader.replication.throttled.rate", "leader.replication.throttled.replicas")
	return ok && r.deps.sent.charge(bytes, rate, r.deps.now)
}

// Throttle implements [replica.Replica].
func (fl followedLog) Throttle(bytes int) bool {
	r := fl.r
	rate, ok := r.throttledRate(r.deps.self, "follower.replication.throttled.rate", "follower.replication.throttled.replicas")
	return ok && r.deps.received.charge(bytes, rate, r.deps.now)
}

// throttledRate returns the value of the broker config rateKey. ok is true if the config is set, the topic config
// replicasKey lists this replica, and the follower is outside the ISR. Producers wait for the members of the ISR, so
// these are never throttled.
func (r *Replica) throttledRate(follower image.BrokerID, rateKey, replicasKey string) (rate float64, ok bool) {
	im := r.deps.brokers()
	list, ok := im.Config(metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, r.partitionLog.Name().Topic, replicasKey)
	if !ok {
		return 0, false
	}
	if p, _ := im.Partition(r.id); slices.Contains(p.ISR, follower) || !listsReplica(list, r.id.Partition, r.deps.self) {
		return 0, false
	}
	text, ok := im.Config(metadatapb.ResourceType_RESOURCE_TYPE_BROKER, strconv.Itoa(int(r.deps.self)), rateKey)
	if !ok {
		text, _ = im.Config(metadatapb.ResourceType_RESOURCE_TYPE_BROKER, "", rateKey)
	}
	rate, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	return rate, err == nil
}

// listsReplica reports whether a list of partition:broker pairs contains a replica. The list * contains all replicas.
func listsReplica(list string, partition int32, broker image.BrokerID) bool {
	wanted := fmt.Sprintf("%d:%d", partition, broker)
	for pair := range strings.SplitSeq(list, ",") {
		if pair = strings.TrimSpace(pair); pair == wanted || pair == "*" {
			return true
		}
	}
	return false
}
