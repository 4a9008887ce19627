package security

import "github.com/quorate/quorate/internal/security/acl"

// FetchMetadata is the name of the row for a Fetch request to a controller, which reads the metadata log.
const FetchMetadata = "Fetch of metadata"

// kafkaRights contains the rows for Kafka APIs, by their names in package kmsg. The rights are the same as in Apache
// Kafka. broker/kafka/authorize.go finds the resources in each request.
var kafkaRights = map[string]Rights{
	"ApiVersions":      {Open: true},
	"SASLHandshake":    {Open: true},
	"SASLAuthenticate": {Open: true},
	"DescribeCluster":  {Open: true},

	// Records. The transactional id of a Produce request counts only if a batch is transactional.
	"Produce":              {Topic: acl.Write, TransactionalID: acl.Write},
	"Fetch":                {Topic: acl.Read},
	"ListOffsets":          {Topic: acl.Describe},
	"OffsetForLeaderEpoch": {Topic: acl.Describe},
	"DeleteRecords":        {Topic: acl.Delete, Administrative: true},
	"DescribeProducers":    {Topic: acl.Read},

	// Topics and configurations. A Metadata request that creates a topic also needs the rights of CreateTopics.
	"Metadata":                {Topic: acl.Describe},
	"DescribeTopicPartitions": {Topic: acl.Describe},
	"CreateTopics":            {Topic: acl.Create, OrCluster: acl.Create},
	"DeleteTopics":            {Topic: acl.Delete},
	"CreatePartitions":        {Topic: acl.Alter},
	"DescribeConfigs":         {Topic: acl.DescribeConfigs, Group: acl.DescribeConfigs, BrokerConfig: acl.DescribeConfigs},
	"AlterConfigs":            {Topic: acl.AlterConfigs, Group: acl.AlterConfigs, BrokerConfig: acl.AlterConfigs},
	"IncrementalAlterConfigs": {Topic: acl.AlterConfigs, Group: acl.AlterConfigs, BrokerConfig: acl.AlterConfigs},
	"ListConfigResources":     {Cluster: cluster(acl.DescribeConfigs)},

	// Groups.
	"FindCoordinator":        {Group: acl.Describe, TransactionalID: acl.Describe},
	"JoinGroup":              {Group: acl.Read},
	"SyncGroup":              {Group: acl.Read},
	"Heartbeat":              {Group: acl.Read},
	"LeaveGroup":             {Group: acl.Read},
	"ConsumerGroupHeartbeat": {Group: acl.Read, Topic: acl.Describe},
	"OffsetCommit":           {Group: acl.Read, Topic: acl.Read},
	"OffsetFetch":            {Group: acl.Describe, Topic: acl.Describe},
	"OffsetDelete":           {Group: acl.Delete, Topic: acl.Read, Administrative: true},
	"DescribeGroups":         {Group: acl.Describe},
	"ConsumerGroupDescribe":  {Group: acl.Describe, Topic: acl.Describe},
	"ListGroups":             {Group: acl.Describe, OrCluster: acl.Describe},
	"DeleteGroups":           {Group: acl.Delete, Administrative: true},

	// Transactions. Without a transactional id, InitProducerID needs its right on any one topic (KIP-679).
	"InitProducerID":       {TransactionalID: acl.Write, Topic: acl.Write, OrCluster: acl.IdempotentWrite},
	"AddPartitionsToTxn":   {TransactionalID: acl.Write, Topic: acl.Write},
	"AddOffsetsToTxn":      {TransactionalID: acl.Write, Group: acl.Read},
	"TxnOffsetCommit":      {TransactionalID: acl.Write, Group: acl.Read, Topic: acl.Read},
	"EndTxn":               {TransactionalID: acl.Write},
	"DescribeTransactions": {TransactionalID: acl.Describe, Topic: acl.Describe},
	"ListTransactions":     {TransactionalID: acl.Describe},
	"WriteTxnMarkers":      {Cluster: cluster(acl.Alter), OrCluster: acl.ClusterAction, Administrative: true},

	// The cluster. The active controller writes the audit line for each change that a broker forwards.
	"ElectLeaders":               {Cluster: cluster(acl.Alter)},
	"AlterPartitionAssignments":  {Cluster: cluster(acl.Alter)},
	"UpdateFeatures":             {Cluster: cluster(acl.Alter)},
	"UnregisterBroker":           {Cluster: cluster(acl.Alter)},
	"AddRaftVoter":               {Cluster: cluster(acl.Alter)},
	"RemoveRaftVoter":            {Cluster: cluster(acl.Alter)},
	"UnregisterController":       {Cluster: cluster(acl.Alter)},
	"ListPartitionReassignments": {Cluster: cluster(acl.Describe)},
	"DescribeQuorum":             {Cluster: cluster(acl.Describe)},
	"DescribeLogDirs":            {Cluster: cluster(acl.Describe)},

	// ACLs, users and quotas.
	"DescribeACLs":                 {Cluster: cluster(acl.Describe)},
	"CreateACLs":                   {Cluster: cluster(acl.Alter)},
	"DeleteACLs":                   {Cluster: cluster(acl.Alter)},
	"DescribeUserSCRAMCredentials": {Cluster: cluster(acl.Describe)},
	"AlterUserSCRAMCredentials":    {Cluster: cluster(acl.Alter)},
	"DescribeClientQuotas":         {Cluster: cluster(acl.DescribeConfigs)},
	"AlterClientQuotas":            {Cluster: cluster(acl.AlterConfigs)},

	// Requests of Kafka's brokers to controllers. The metadata log contains the SCRAM keys, and an envelope can name any user.
	FetchMetadata:          {Cluster: cluster(acl.ClusterAction)},
	"FetchSnapshot":        {Cluster: cluster(acl.ClusterAction)},
	"BrokerRegistration":   {Cluster: cluster(acl.ClusterAction)},
	"BrokerHeartbeat":      {Cluster: cluster(acl.ClusterAction)},
	"AlterPartition":       {Cluster: cluster(acl.ClusterAction)},
	"AllocateProducerIDs":  {Cluster: cluster(acl.ClusterAction)},
	"AssignReplicasToDirs": {Cluster: cluster(acl.ClusterAction)},
	"Envelope":             {Cluster: cluster(acl.ClusterAction)},
}
