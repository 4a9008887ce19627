package inspect

import (
	"context"
	"slices"
	"sync"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// replicasPerRequest is the maximum number of partitions in one request. Brokers reject larger requests.
const replicasPerRequest = 1000

// ReplicaKey identifies the replica of a partition on one broker.
type ReplicaKey struct {
	TopicID   string // the 16 bytes of the topic id
	Partition int32
	Broker    int32
}

// Replicas contains the state of replicas as returned by the brokers that host them.
type Replicas struct {
	registered map[int32]*metadatapb.RegisterBroker

	mu   sync.Mutex
	held map[ReplicaKey]*brokerpb.HeldReplica
	// Silent contains, for each broker that has not answered, the reason.
	Silent map[int32]string
}

// Find returns the state of one replica. If the state is unknown, held is nil and why is the reason.
func (h *Replicas) Find(k ReplicaKey) (held *brokerpb.HeldReplica, why string) {
	if why, silent := h.Silent[k.Broker]; silent {
		return nil, why
	}
	held, ok := h.held[k]
	switch {
	case !ok:
		return nil, "was not asked"
	case held.GetError() != nil:
		return nil, "error: " + held.GetError().GetMessage()
	}
	return held, ""
}

// SilentBrokers returns the ids of the brokers that have not answered, in ascending order.
func (h *Replicas) SilentBrokers() []int32 {
	ids := make([]int32, 0, len(h.Silent))
	for id := range h.Silent {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// State returns the state of a broker in the metadata, for example "FENCED".
func (h *Replicas) State(id int32) string {
	if r, ok := h.registered[id]; ok {
		return BrokerState(r)
	}
	return "UNREGISTERED"
}

// FencedSince returns the Unix time in milliseconds at which a broker was fenced. ok is false if the broker is not
// fenced.
func (h *Replicas) FencedSince(id int32) (ms int64, ok bool) {
	r, known := h.registered[id]
	return r.GetStateSinceMs(), known && r.GetFenced()
}

// ReadReplicas asks the brokers for the state of the replicas in wanted. It asks several brokers at the same time. A
// broker that does not answer causes no error.
func ReadReplicas(ctx context.Context, c *client.Client, brokers []*controllerpb.BrokerDescription, wanted []ReplicaKey) *Replicas {
	h := &Replicas{registered: map[int32]*metadatapb.RegisterBroker{}, held: map[ReplicaKey]*brokerpb.HeldReplica{}, Silent: map[int32]string{}}
	for _, b := range brokers {
		h.registered[b.GetRegistration().GetBrokerId()] = b.GetRegistration()
	}
	byBroker := map[int32][]ReplicaKey{}
	for _, k := range wanted {
		byBroker[k.Broker] = append(byBroker[k.Broker], k)
	}
	places := make(chan struct{}, BrokersAtOnceMax)
	var wg sync.WaitGroup
	for id, keys := range byBroker {
		wg.Go(func() {
			places <- struct{}{}
			defer func() { <-places }()
			for part := range slices.Chunk(keys, replicasPerRequest) {
				if why := h.ask(ctx, c, id, part); why != "" {
					h.mu.Lock()
					h.Silent[id] = why
					h.mu.Unlock()
					return
				}
			}
		})
	}
	wg.Wait()
	return h
}

// ask asks one broker for the state of its replicas and stores the response. If the broker does not answer, ask returns
// the reason, otherwise "".
func (h *Replicas) ask(ctx context.Context, c *client.Client, id int32, keys []ReplicaKey) (why string) {
	registered, ok := h.registered[id]
	if !ok {
		return "is not registered"
	}
	if pool := registered.GetPool(); pool != "" {
		return "is in pool " + pool + " and does not describe its replicas"
	}
	if IsKafka(registered) {
		return "is a broker of Apache Kafka and does not describe its replicas"
	}
	address := NodeAddress(registered)
	cc, err := c.Conn(address)
	if address == "" || err != nil {
		return "names no GRPC listener"
	}
	request := &brokerpb.DescribeReplicasRequest{}
	for _, k := range keys {
		request.Partitions = append(request.Partitions, &brokerpb.ReplicaPartition{TopicId: []byte(k.TopicID), Partition: k.Partition})
	}
	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()
	resp, err := brokerpb.NewReplicaStatusApiClient(cc).DescribeReplicas(ctx, request)
	switch {
	case err != nil:
		return "does not answer"
	case resp.GetBrokerId() != id || len(resp.GetReplicas()) != len(keys):
		return "does not answer: another process is at its address"
	case resp.GetBrokerEpoch() != registered.GetBrokerEpoch():
		return "is being restarted"
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, r := range resp.GetReplicas() {
		h.held[keys[i]] = r
	}
	return ""
}

// IsKafka reports whether a broker is one of Apache Kafka.
func IsKafka(r *metadatapb.RegisterBroker) bool {
	return slices.ContainsFunc(r.GetFeatures(), func(f *metadatapb.FeatureRange) bool { return f.GetName() == image.FeatureKafkaMetadataVersion })
}

// BrokerState returns the state of a broker in the metadata, for example "FENCED".
func BrokerState(r *metadatapb.RegisterBroker) string {
	switch {
	case r.GetFenced():
		return "FENCED"
	case r.GetInControlledShutdown():
		return "CONTROLLED_SHUTDOWN"
	}
	return "UNFENCED"
}
