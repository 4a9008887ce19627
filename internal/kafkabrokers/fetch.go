package kafkabrokers

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	// fetchWaitMax limits how long a Fetch waits for records.
	fetchWaitMax = 5 * time.Second
	// claimWaitMax limits how long a controller that is not active waits for a new claim, if the broker knows the last
	// one. The broker then learns the result of an election at once, and does not ask in a tight loop.
	claimWaitMax = 100 * time.Millisecond
	// refusalPause delays the response to a refused Fetch, because the broker logs it and repeats the request.
	refusalPause = time.Second
	// responseBytesMax limits the records or the part of a snapshot in one response.
	responseBytesMax = 8 << 20
	// entriesMax limits the entries in one response.
	entriesMax = 512
)

// metadataTopic and metadataTopicID identify the metadata log in Kafka's requests. It has only partition 0.
const metadataTopic = "__cluster_metadata"

var metadataTopicID = [16]byte{15: 1}

// startAgain is the advice for a broker whose copy of the metadata log cannot be continued.
const startAgain = "stop the broker, remove its directory " + metadataTopic + "-0, and start it again"

// fetch sends the records from an offset on, or the id of a snapshot (KIP-595, KIP-630). It never returns an error, because
// the broker's Raft client ends the process for some error codes.
func (s *server) fetch(ctx context.Context, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	broker := req.ReplicaState.ID
	if why := s.takeNotice(broker); why != nil {
		return refusedFetch(why), nil
	}
	wait := min(time.Duration(req.MaxWaitMillis)*time.Millisecond, fetchWaitMax)
	resp, why := s.poll(ctx, req, wait)
	if why != nil {
		s.logRefusal(ctx, broker, why)
		env.Sleep(ctx, min(wait, refusalPause))
		return refusedFetch(why), nil
	}
	return resp, nil
}

// poll waits until there is something new for the broker, or until the time has passed.
func (s *server) poll(ctx context.Context, req *kmsg.FetchRequest, wait time.Duration) (*kmsg.FetchResponse, *controllerpb.Error) {
	if why := s.checkFetch(req); why != nil {
		return nil, why
	}
	if _, isOwn, _ := s.node.Claim(); !isOwn {
		wait = min(wait, claimWaitMax)
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for p := req.Topics[0].Partitions[0]; ; {
		claim, isOwn, changed := s.node.Claim()
		resp, isNews := s.redirect(claim, p.CurrentLeaderEpoch)
		if isOwn && !isNews {
			var why *controllerpb.Error
			if resp, isNews, why = s.read(ctx, req, claim); why != nil {
				return nil, why
			}
		}
		if isNews {
			return resp, nil
		}
		select {
		case <-changed:
		case <-timer.C:
			return resp, nil
		case <-ctx.Done():
			return resp, nil
		}
	}
}

// checkFetch returns the reason why no controller of this cluster would serve the request, or nil.
func (s *server) checkFetch(req *kmsg.FetchRequest) *controllerpb.Error {
	if len(req.Topics) != 1 || req.Topics[0].TopicID != metadataTopicID ||
		len(req.Topics[0].Partitions) != 1 || req.Topics[0].Partitions[0].Partition != 0 {
		return controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_UNKNOWN_TOPIC_ID, "a controller serves only partition 0 of %s: fetch other topics from a broker", metadataTopic)
	}
	if why := s.checkCluster(req.ClusterID); why != nil {
		return why
	}
	if _, ok := s.node.Metadata().Controller(image.BrokerID(req.ReplicaState.ID)); ok {
		return controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_INVALID_REGISTRATION,
			"node.id %d belongs to a controller, and a broker of Apache Kafka cannot share it: use another id", req.ReplicaState.ID)
	}
	return nil
}

func (s *server) checkCluster(id *string) *controllerpb.Error {
	if id == nil || *id == s.cfg.ClusterID {
		return nil
	}
	return controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_INCONSISTENT_CLUSTER_ID,
		"the broker was formatted for cluster %q, but this is cluster %q: correct its controller addresses, or format it again", *id, s.cfg.ClusterID)
}

// checkImage returns the reason why Kafka's brokers must not get this metadata, or nil.
func checkImage(im *image.Image) *controllerpb.Error {
	switch {
	case !im.AdmitsKafka():
		return controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_UNSUPPORTED_VERSION,
			"this cluster does not admit brokers of Apache Kafka: format its controllers with --release-version, or enable the feature %s with `quorate feature upgrade`",
			image.FeatureKafkaMetadataVersion)
	case im.Lineage().IsUnconfirmed():
		return controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_POLICY_VIOLATION,
			"the quorum was recovered offline, and a broker of Apache Kafka would delete the logs of lost topics: check the topics, run `quorate quorum recover --confirm`, and restart the broker")
	}
	return nil
}

// read returns the response of the active controller. isNews is false if it has neither records nor a snapshot.
func (s *server) read(ctx context.Context, req *kmsg.FetchRequest, claim *controllerpb.ActiveController) (resp *kmsg.FetchResponse, isNews bool, why *controllerpb.Error) {
	p, im, epoch := req.Topics[0].Partitions[0], s.node.Metadata(), int32(claim.GetControllerEpoch())
	if _, ok := im.Controller(image.BrokerID(claim.GetNodeId())); !ok {
		return unavailable(), false, nil // the voters would lack the leader
	}
	if why := checkImage(im); why != nil {
		return nil, false, why
	}
	end := int64(im.Offset()) + 1
	if p.CurrentLeaderEpoch > epoch || p.LastFetchedEpoch > epoch || p.FetchOffset > end {
		if _, err := s.node.Read(ctx, nil); err != nil {
			return unavailable(), true, nil // another controller has taken over
		}
		return nil, false, controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_OFFSET_OUT_OF_RANGE,
			"the broker's metadata log has epoch %d and ends at offset %d, but this quorum has epoch %d and offset %d, so that log is from another quorum: %s",
			max(p.CurrentLeaderEpoch, p.LastFetchedEpoch), p.FetchOffset, epoch, end, startAgain)
	}
	resp, out := fetchResponse(claim)
	out.HighWatermark = end
	if p.FetchOffset == end {
		return resp, false, nil
	}
	t, err := s.translateFrom(image.MetadataOffset(p.FetchOffset), int(min(req.MaxBytes, responseBytesMax)))
	if err == nil && t != nil {
		out.RecordBatches, out.HighWatermark = t.batches, max(end, int64(t.last)+1)
	} else if err == nil {
		var id snapshotID
		id, err = s.snapshots.offer(s.node, snapshotID{p.FetchOffset, epoch}, s.cfg.Clock.Now())
		out.SnapshotID.EndOffset, out.SnapshotID.Epoch = id.end, id.epoch
	}
	if err != nil {
		return nil, false, controllerpb.NewError(controllerpb.ErrorCode(kerr.UnknownServerError.Code), "the metadata after offset %d cannot be translated: %v", p.FetchOffset, err)
	}
	return resp, true, nil
}

// translateFrom returns the batches from an offset on, or nil if the broker needs a snapshot.
func (s *server) translateFrom(from image.MetadataOffset, bytesMax int) (*translation, error) {
	before, entries := s.node.Applied(from-1, entriesMax)
	if before == nil || !before.AdmitsKafka() || len(entries) == 0 {
		return nil, nil
	}
	if t := s.newest.Load(); t != nil && t.first == from && t.chain == before.Chain() && len(t.batches) <= bytesMax {
		return t, nil
	}
	t, err := translate(before, entries, bytesMax)
	if err == nil {
		s.newest.Store(t)
	}
	return t, err
}

// redirect returns the response for a broker that must ask the controller of the claim. isNews reports whether the broker
// does not know the claim yet.
//
// If the broker already knows the claim of another controller, the response is empty and has no error. After a fetch timeout,
// Kafka 4.0 asks only its bootstrap servers until one of them returns no error, and the active controller may not be among them.
func (s *server) redirect(claim *controllerpb.ActiveController, brokerEpoch int32) (resp *kmsg.FetchResponse, isNews bool) {
	epoch := int32(claim.GetControllerEpoch())
	if claim == nil || epoch < brokerEpoch {
		return unavailable(), false
	}
	resp, out := fetchResponse(claim)
	if brokerEpoch < epoch {
		out.ErrorCode = kerr.FencedLeaderEpoch.Code
	} else if claim.GetNodeId() == int32(s.cfg.NodeID) { // without an error, the broker would stay with a former leader
		out.ErrorCode = kerr.NotLeaderForPartition.Code
	}
	return resp, brokerEpoch < epoch
}

// unavailable returns the response after which a broker asks another controller, without a line in its log.
func unavailable() *kmsg.FetchResponse {
	resp := kmsg.NewPtrFetchResponse()
	resp.ErrorCode = kerr.BrokerNotAvailable.Code
	return resp
}

// refusedFetch returns a response that the broker writes to its log. It has no field for a message, so the reason is in
// the rack of an endpoint.
func refusedFetch(why *controllerpb.Error) *kmsg.FetchResponse {
	resp := kmsg.NewPtrFetchResponse()
	resp.ErrorCode = int16(why.GetCode())
	resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: -1, Rack: new("Quorate refuses this broker: " + why.GetMessage())}}
	return resp
}

// fetchResponse returns a response that names the leader, and its only partition.
func fetchResponse(claim *controllerpb.ActiveController) (*kmsg.FetchResponse, *kmsg.FetchResponseTopicPartition) {
	resp, p := kmsg.NewPtrFetchResponse(), kmsg.NewFetchResponseTopicPartition()
	p.HighWatermark, p.RecordBatches = -1, []byte{}
	p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = claim.GetNodeId(), int32(claim.GetControllerEpoch())
	resp.Topics = []kmsg.FetchResponseTopic{{TopicID: metadataTopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}}}
	host, port := hostPort(claim)
	resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: claim.GetNodeId(), Host: host, Port: int32(port)}}
	return resp, &resp.Topics[0].Partitions[0]
}

func hostPort(c *controllerpb.ActiveController) (string, uint16) {
	host, text, _ := net.SplitHostPort(c.GetAddress()) // the address was joined from a listener
	port, _ := strconv.ParseUint(text, 10, 16)
	return host, uint16(port)
}
