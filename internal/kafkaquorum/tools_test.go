package kafkaquorum_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/internal/node"
)

// members returns the voters and the observers that DescribeQuorum reports.
func members(t *testing.T, to *kgo.Broker) string {
	t.Helper()
	resp := do[*kmsg.DescribeQuorumResponse](t, to, &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1),
	}}})
	if resp.ErrorCode != 0 {
		t.Fatalf("DescribeQuorum: %s", *resp.ErrorMessage)
	}
	ids := func(replicas []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) (out []int32) {
		for _, r := range replicas {
			out = append(out, r.ReplicaID)
		}
		slices.Sort(out)
		return out
	}
	return fmt.Sprint(ids(resp.Topics[0].Partitions[0].CurrentVoters), ids(resp.Topics[0].Partitions[0].Observers))
}

func TestToolsFindTheActiveController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, false)
		active, standby := r.active()
		time.Sleep(time.Second)
		other := r.dial(nil, addressOf(standby))
		cluster := do[*kmsg.DescribeClusterResponse](t, other, &kmsg.DescribeClusterRequest{EndpointType: 2})
		var addresses []string
		for _, c := range cluster.Brokers {
			addresses = append(addresses, fmt.Sprintf("%d@%s:%d", c.NodeID, c.Host, c.Port))
		}
		if cluster.ControllerID != active || cluster.ClusterID != r.id.String() || cluster.EndpointType != 2 || fmt.Sprint(addresses) != "[1@n1:3 2@n2:3 3@n3:3]" {
			t.Errorf("the controllers: %+v", cluster)
		}
		wantCode(t, "the brokers", do[*kmsg.DescribeClusterResponse](t, other, &kmsg.DescribeClusterRequest{EndpointType: 1}).ErrorCode, kerr.MismatchedEndpointType)
		if got := members(t, other); got != "[1 2 3] [9]" {
			t.Errorf("voters and observers: %s", got)
		}
		wantCode(t, "a change on a standby", create(t, other, "orders"), kerr.NotController)
		wantCode(t, "an envelope on a standby", do[*kmsg.EnvelopeResponse](t, other, envelope("alice", newTopic("orders", 1))).ErrorCode, kerr.NotController)

		leader := r.dial(nil, addressOf(active))
		wantCode(t, "a change", create(t, leader, "orders"), nil)
		wantCode(t, "a name that is not UTF-8", create(t, leader, "\xff"), kerr.InvalidRequest)
		metadata := do[*kmsg.MetadataResponse](t, r.dial(nil, "n9:1"), &kmsg.MetadataRequest{})
		if len(metadata.Topics) != 1 {
			t.Errorf("the broker has the topics %+v directly after the creation", metadata.Topics)
		}
		election := do[*kmsg.ElectLeadersResponse](t, leader, &kmsg.ElectLeadersRequest{TimeoutMillis: 1000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0}}}})
		wantCode(t, "an election", election.Topics[0].Partitions[0].ErrorCode, kerr.ElectionNotNeeded)
		for _, api := range do[*kmsg.ApiVersionsResponse](t, leader, &kmsg.ApiVersionsRequest{ClientSoftwareName: "a", ClientSoftwareVersion: "1"}).ApiKeys {
			if key := kmsg.Key(api.ApiKey); key == kmsg.Metadata || key == kmsg.Produce {
				t.Errorf("a controller offers %s", key.Name())
			}
		}
	})
}

// Kafka's brokers and tools repeat a request after NOT_CONTROLLER, so a change that may still be committed must not cause it.
func TestUnknownOutcomeIsATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, false)
		active, _ := r.active()
		leader := r.dial(nil, addressOf(active))
		wantCode(t, "a change", create(t, leader, "before"), nil)
		for id := int32(1); id <= 3; id++ {
			if id != active {
				r.network.Cut(fmt.Sprint("n", active), fmt.Sprint("n", id))
			}
		}
		wantCode(t, "without a majority", forward[*kmsg.CreateTopicsResponse](t, leader, "alice", newTopic("during", 1)).Topics[0].ErrorCode, kerr.RequestTimedOut)
		wantCode(t, "after the step-down", do[*kmsg.EnvelopeResponse](t, leader, envelope("alice", newTopic("after", 1))).ErrorCode, kerr.NotController)
	})
}

func TestVotersChangeThroughControllersAndBrokers(t *testing.T) {
	for _, through := range []string{"controller", "broker", "envelope"} {
		t.Run(through, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := start(t, false)
				broker := r.dial(nil, "n9:1")
				send := func(req kmsg.Request) kmsg.Response {
					active, _ := r.active()
					switch through {
					case "broker":
						return do[kmsg.Response](t, broker, req)
					case "envelope":
						return forward[kmsg.Response](t, r.dial(nil, addressOf(active)), "alice", req)
					}
					return do[kmsg.Response](t, r.dial(nil, addressOf(active)), req)
				}
				add := func(cluster string, directory [16]byte) int16 {
					return send(&kmsg.AddRaftVoterRequest{ClusterID: &cluster, TimeoutMillis: 30_000, VoterID: spare, VoterDirectoryID: directory}).(*kmsg.AddRaftVoterResponse).ErrorCode
				}
				remove := func(id int32, directory [16]byte) int16 {
					return send(&kmsg.RemoveRaftVoterRequest{VoterID: id, VoterDirectoryID: directory}).(*kmsg.RemoveRaftVoterResponse).ErrorCode
				}
				unregister := func() int16 {
					return send(&kmsg.UnregisterControllerRequest{ControllerID: spare}).(*kmsg.UnregisterControllerResponse).ErrorCode
				}
				wantCode(t, "unregister an unknown controller", unregister(), kerr.ControllerIDNotRegistered)
				wantCode(t, "a controller that does not run", add(r.id.String(), node.RandomUUID()), kerr.BrokerIDNotRegistered)
				r.run(spare, node.FormatOptions{NoInitialControllers: true})
				time.Sleep(5 * time.Second)
				wantCode(t, "another cluster", add("other", r.directories[spare]), kerr.InconsistentClusterID)
				wantCode(t, "another directory", add(r.id.String(), node.RandomUUID()), kerr.BrokerIDNotRegistered)
				wantCode(t, "the addition", add(r.id.String(), r.directories[spare]), nil)
				if got := members(t, broker); got != "[1 2 3 4] [9]" {
					t.Errorf("after the addition: %s", got)
				}
				wantCode(t, "unregister a voter", unregister(), kerr.InvalidRequest)
				wantCode(t, "the removal of another directory", remove(spare, node.RandomUUID()), kerr.VoterNotFound)
				wantCode(t, "the removal", remove(spare, r.directories[spare]), nil)
				wantCode(t, "unregister after the removal", unregister(), nil)
				if got := members(t, broker); got != "[1 2 3] [9]" {
					t.Errorf("after the removal: %s", got)
				}
			})
		})
	}
}
