package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// handler processes a request. It runs on the goroutine that reads the connection, so it must not block. There are
// four exceptions: a login blocks, forward blocks while too many forwarded requests are in progress, a Produce request
// blocks while the transaction coordinator verifies its transaction, and an [API] of a controller blocks. The handler must
// ensure that the request is answered exactly once.
type handler func(*Server, *request)

// entry describes one API that the listener serves.
type entry struct {
	key  int16
	name string
	// min and max are the lowest and the highest version that are served.
	min, max int16
	// advertisedMin is the lowest version in the response to ApiVersions.
	advertisedMin int16
	// bulk is set if a request may have up to RequestBytesMax bytes. The limit for other APIs is ControlBytesMax.
	bulk bool
	// serial is set if the connection reads no further request until the response to this one is sent. It is used for
	// APIs whose response may be large or late.
	serial bool
	// forwarded is set if the listener forwards requests to the active controller.
	forwarded bool
	// ofBrokers is set if only brokers use the API. Its requests have no quotas.
	ofBrokers bool
	// parks is set if the response can take minutes, because it depends on other clients.
	parks  bool
	handle handler
}

func (e *entry) newRequest() kmsg.Request { return kmsg.RequestForKey(e.key) }

// keysMax is larger than every API key in the table.
const keysMax = 128

// table contains the served APIs. The response to ApiVersions is built from it.
type table struct {
	entries []entry
	byKey   [keysMax]*entry
}

// newTable returns the served APIs. Their minimum versions are the same as in Kafka 4 (KIP-896). Also as in Kafka 4,
// ApiVersions advertises Produce from version 0 on (KAFKA-18659), because librdkafka before 2.0.3 compresses records
// only if a broker advertises the old versions.
func newTable() table {
	t := table{entries: []entry{
		{key: int16(kmsg.Produce), min: 3, max: 13, advertisedMin: 0, bulk: true, handle: (*Server).produce},
		{key: int16(kmsg.Fetch), min: 4, max: 18, advertisedMin: 4, serial: true, handle: (*Server).fetch},
		{key: int16(kmsg.ListOffsets), min: 1, max: 11, advertisedMin: 1, handle: (*Server).listOffsets},
		{key: int16(kmsg.Metadata), min: 0, max: 13, advertisedMin: 0, serial: true, handle: (*Server).metadata},
		{key: int16(kmsg.OffsetCommit), min: 2, max: 10, advertisedMin: 2, handle: (*Server).coordinate},
		{key: int16(kmsg.OffsetFetch), min: 1, max: 10, advertisedMin: 1, handle: (*Server).coordinate},
		{key: int16(kmsg.FindCoordinator), min: 0, max: 6, advertisedMin: 0, handle: (*Server).findCoordinator},
		{key: int16(kmsg.JoinGroup), min: 0, max: 9, advertisedMin: 0, parks: true, handle: (*Server).coordinate},
		{key: int16(kmsg.Heartbeat), min: 0, max: 4, advertisedMin: 0, handle: (*Server).coordinate},
		{key: int16(kmsg.LeaveGroup), min: 0, max: 5, advertisedMin: 0, handle: (*Server).coordinate},
		{key: int16(kmsg.SyncGroup), min: 0, max: 5, advertisedMin: 0, parks: true, handle: (*Server).coordinate},
		{key: int16(kmsg.DescribeGroups), min: 0, max: 6, advertisedMin: 0, serial: true, handle: (*Server).coordinate},
		{key: int16(kmsg.ListGroups), min: 0, max: 5, advertisedMin: 0, serial: true, handle: (*Server).coordinate},
		{key: int16(kmsg.SASLHandshake), min: 0, max: 1, advertisedMin: 0, serial: true, handle: (*Server).saslHandshake},
		{key: int16(kmsg.ApiVersions), min: 0, max: 4, advertisedMin: 0, handle: (*Server).apiVersions},
		{key: int16(kmsg.CreateTopics), min: 2, max: 7, advertisedMin: 2, forwarded: true, serial: true, handle: (*Server).createTopics},
		{key: int16(kmsg.DeleteTopics), min: 1, max: 6, advertisedMin: 1, forwarded: true, serial: true, handle: (*Server).deleteTopics},
		{key: int16(kmsg.DeleteRecords), min: 0, max: 2, advertisedMin: 0, handle: (*Server).deleteRecords},
		{key: int16(kmsg.InitProducerID), min: 0, max: 5, advertisedMin: 0, forwarded: true, serial: true, handle: (*Server).initProducerID},
		{key: int16(kmsg.OffsetForLeaderEpoch), min: 2, max: 4, advertisedMin: 2, handle: (*Server).offsetForLeaderEpoch},
		{key: int16(kmsg.AddPartitionsToTxn), min: 0, max: 3, advertisedMin: 0, serial: true, handle: (*Server).coordinateTransaction},
		{key: int16(kmsg.AddOffsetsToTxn), min: 0, max: 4, advertisedMin: 0, serial: true, handle: (*Server).coordinateTransaction},
		{key: int16(kmsg.EndTxn), min: 0, max: 5, advertisedMin: 0, serial: true, handle: (*Server).coordinateTransaction},
		{key: int16(kmsg.WriteTxnMarkers), min: 1, max: 2, advertisedMin: 1, serial: true, handle: (*Server).writeTxnMarkers},
		{key: int16(kmsg.TxnOffsetCommit), min: 0, max: 6, advertisedMin: 0, serial: true, handle: (*Server).txnOffsetCommit},
		{key: int16(kmsg.DescribeACLs), min: 1, max: 3, advertisedMin: 1, serial: true, handle: (*Server).describeACLs},
		{key: int16(kmsg.CreateACLs), min: 1, max: 3, advertisedMin: 1, forwarded: true, serial: true, handle: (*Server).createACLs},
		{key: int16(kmsg.DeleteACLs), min: 1, max: 3, advertisedMin: 1, forwarded: true, serial: true, handle: (*Server).deleteACLs},
		{key: int16(kmsg.DescribeConfigs), min: 1, max: 4, advertisedMin: 1, serial: true, handle: (*Server).describeConfigs},
		{key: int16(kmsg.AlterConfigs), min: 0, max: 2, advertisedMin: 0, forwarded: true, serial: true, handle: (*Server).alterConfigs},
		{key: int16(kmsg.DescribeLogDirs), min: 1, max: 4, advertisedMin: 1, serial: true, handle: (*Server).describeLogDirs},
		{key: int16(kmsg.SASLAuthenticate), min: 0, max: 2, advertisedMin: 0, serial: true, handle: (*Server).saslAuthenticate},
		{key: int16(kmsg.CreatePartitions), min: 0, max: 3, advertisedMin: 0, forwarded: true, serial: true, handle: (*Server).createPartitions},
		{key: int16(kmsg.DeleteGroups), min: 0, max: 2, advertisedMin: 0, handle: (*Server).coordinate},
		{key: int16(kmsg.ElectLeaders), min: 0, max: 2, advertisedMin: 0, forwarded: true, serial: true, handle: (*Server).electLeaders},
		{key: int16(kmsg.IncrementalAlterConfigs), min: 0, max: 1, advertisedMin: 0, forwarded: true, serial: true, handle: (*Server).incrementalAlterConfigs},
		{key: int16(kmsg.AlterPartitionAssignments), min: 0, max: 1, advertisedMin: 0, forwarded: true, serial: true, handle: (*Server).alterPartitionReassignments},
		{key: int16(kmsg.ListPartitionReassignments), min: 0, max: 0, advertisedMin: 0, serial: true, handle: (*Server).listPartitionReassignments},
		{key: int16(kmsg.OffsetDelete), min: 0, max: 0, advertisedMin: 0, handle: (*Server).coordinate},
		{key: int16(kmsg.DescribeClientQuotas), min: 0, max: 1, advertisedMin: 0, serial: true, handle: (*Server).describeClientQuotas},
		{key: int16(kmsg.AlterClientQuotas), min: 0, max: 1, advertisedMin: 0, forwarded: true, serial: true, handle: (*Server).alterClientQuotas},
		{key: int16(kmsg.DescribeUserSCRAMCredentials), min: 0, max: 0, advertisedMin: 0, serial: true, handle: (*Server).describeUserScramCredentials},
		{key: int16(kmsg.AlterUserSCRAMCredentials), min: 0, max: 0, advertisedMin: 0, forwarded: true, serial: true, handle: (*Server).alterUserScramCredentials},
		{key: int16(kmsg.DescribeQuorum), min: 0, max: 2, advertisedMin: 0, forwarded: true, handle: (*Server).describeQuorum},
		{key: int16(kmsg.UpdateFeatures), min: 0, max: 2, advertisedMin: 0, forwarded: true, serial: true, handle: (*Server).updateFeatures},
		{key: int16(kmsg.DescribeCluster), min: 0, max: 2, advertisedMin: 0, handle: (*Server).describeCluster},
		{key: int16(kmsg.DescribeProducers), min: 0, max: 0, advertisedMin: 0, serial: true, handle: (*Server).describeProducers},
		{key: int16(kmsg.UnregisterBroker), min: 0, max: 0, advertisedMin: 0, forwarded: true, serial: true, handle: (*Server).unregisterBroker},
		{key: int16(kmsg.DescribeTransactions), min: 0, max: 0, advertisedMin: 0, serial: true, handle: (*Server).describeTransactions},
		{key: int16(kmsg.ListTransactions), min: 0, max: 2, advertisedMin: 0, serial: true, handle: (*Server).listTransactions},
		{key: int16(kmsg.ConsumerGroupHeartbeat), min: 0, max: 1, advertisedMin: 0, handle: (*Server).consumerGroupHeartbeat},
		{key: int16(kmsg.ConsumerGroupDescribe), min: 0, max: 1, advertisedMin: 0, serial: true, handle: (*Server).coordinate},
		{key: int16(kmsg.ListConfigResources), min: 0, max: 1, advertisedMin: 0, serial: true, handle: (*Server).listConfigResources},
		{key: int16(kmsg.DescribeTopicPartitions), min: 0, max: 0, advertisedMin: 0, serial: true, handle: (*Server).describeTopicPartitions},
		{key: int16(kmsg.AddRaftVoter), min: 0, max: 1, advertisedMin: 0, forwarded: true, serial: true, handle: (*Server).addRaftVoter},
		{key: int16(kmsg.RemoveRaftVoter), min: 0, max: 0, advertisedMin: 0, forwarded: true, serial: true, handle: (*Server).removeRaftVoter},
		{key: int16(kmsg.UnregisterController), min: 0, max: 0, advertisedMin: 0, forwarded: true, serial: true, handle: (*Server).unregisterController},
	}}
	for i := range t.entries {
		e := &t.entries[i]
		e.name = kmsg.NameForKey(e.key)
		e.handle = authorized(throttled(e.handle))
		t.byKey[e.key] = e
	}
	return t
}

// find returns the entry for an API key, or nil if the API is not served.
func (t *table) find(key int16) *entry {
	if key < 0 || key >= keysMax {
		return nil
	}
	return t.byKey[key]
}
