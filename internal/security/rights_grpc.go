package security

import (
	"github.com/quorate/quorate/internal/security/acl"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// grpcRights contains the rows of the gRPC methods. Roles do not contain each other. Both roles may read, because they
// have the whole metadata log anyway.
var grpcRights = map[string]Rights{
	controllerpb.ControllerApi_RegisterController_FullMethodName: {Controllers: true},
	brokerpb.ProcessApi_DescribeProcess_FullMethodName:           {Controllers: true},

	controllerpb.BrokerApi_RegisterBroker_FullMethodName:      {Brokers: true},
	controllerpb.BrokerApi_BrokerHeartbeat_FullMethodName:     {Brokers: true},
	controllerpb.BrokerApi_AlterPartition_FullMethodName:      {Brokers: true},
	controllerpb.BrokerApi_AllocateProducerIds_FullMethodName: {Brokers: true},
	controllerpb.BrokerApi_ReportDeletions_FullMethodName:     {Brokers: true},
	controllerpb.BrokerApi_ReportLogEnds_FullMethodName:       {Brokers: true},
	controllerpb.MetadataStream_Follow_FullMethodName:         {Brokers: true},
	controllerpb.BrokerApi_ReportDamage_FullMethodName:        {Brokers: true},
	brokerpb.RepairApi_ReadCopy_FullMethodName:                {Brokers: true},
	brokerpb.ReplicaApi_Fetch_FullMethodName:                  {Brokers: true},
	brokerpb.TransactionApi_WriteMarkers_FullMethodName:       {Brokers: true},
	brokerpb.TransactionApi_FindOutcomes_FullMethodName:       {Brokers: true},
	brokerpb.TransactionApi_AddPartitions_FullMethodName:      {Brokers: true},

	// Brokers create the internal topics on their own behalf.
	controllerpb.OperatorApi_CreateTopics_FullMethodName:                forwarded(Rights{Topic: acl.Create, OrCluster: acl.Create, Brokers: true}),
	controllerpb.OperatorApi_DeleteTopics_FullMethodName:                forwarded(Rights{Topic: acl.Delete}),
	controllerpb.OperatorApi_CreatePartitions_FullMethodName:            forwarded(Rights{Topic: acl.Alter}),
	controllerpb.OperatorApi_AlterConfigs_FullMethodName:                forwarded(Rights{Topic: acl.AlterConfigs, Group: acl.AlterConfigs, BrokerConfig: acl.AlterConfigs}),
	controllerpb.OperatorApi_ElectLeaders_FullMethodName:                forwarded(Rights{Cluster: cluster(acl.Alter)}),
	controllerpb.OperatorApi_AlterPartitionReassignments_FullMethodName: forwarded(Rights{Cluster: cluster(acl.Alter)}),
	controllerpb.OperatorApi_UnregisterBroker_FullMethodName:            forwarded(Rights{Cluster: cluster(acl.Alter)}),
	controllerpb.OperatorApi_UpdateFeatures_FullMethodName:              forwarded(Rights{Cluster: cluster(acl.Alter)}),
	controllerpb.OperatorApi_CreateAcls_FullMethodName:                  forwarded(Rights{Cluster: cluster(acl.Alter)}),
	controllerpb.OperatorApi_DeleteAcls_FullMethodName:                  forwarded(Rights{Cluster: cluster(acl.Alter)}),
	controllerpb.OperatorApi_AlterUserScramCredentials_FullMethodName:   forwarded(Rights{Cluster: cluster(acl.Alter)}),
	controllerpb.OperatorApi_AlterClientQuotas_FullMethodName:           forwarded(Rights{Cluster: cluster(acl.AlterConfigs)}),

	// The key of an ordinary broker is not enough to change the quorum.
	controllerpb.OperatorApi_AddController_FullMethodName:      forwarded(Rights{Cluster: cluster(acl.Alter), OnlySuperBrokers: true}),
	controllerpb.OperatorApi_RemoveController_FullMethodName:   forwarded(Rights{Cluster: cluster(acl.Alter), OnlySuperBrokers: true}),
	controllerpb.OperatorApi_ConfirmLineage_FullMethodName:     {Administrative: true, Cluster: cluster(acl.Alter)},
	controllerpb.OperatorApi_ConfirmLosses_FullMethodName:      {Administrative: true, Cluster: cluster(acl.Alter)},
	controllerpb.OperatorApi_TransferLeadership_FullMethodName: {Administrative: true, Cluster: cluster(acl.Alter)},

	// A check reads whole logs from the disk, so the right to describe them is not enough.
	brokerpb.RepairApi_VerifyReplicas_FullMethodName:        {Administrative: true, Cluster: cluster(acl.Alter)},
	controllerpb.OperatorApi_SkipLostOffsets_FullMethodName: {Administrative: true, Cluster: cluster(acl.Alter)},

	controllerpb.ReaderApi_DescribeTopics_FullMethodName:      nodesOr(Rights{Topic: acl.Describe}),
	controllerpb.ReaderApi_ListReassignments_FullMethodName:   nodesOr(Rights{Topic: acl.Describe}),
	controllerpb.ReaderApi_ListDeletions_FullMethodName:       nodesOr(Rights{Topic: acl.Describe}),
	controllerpb.ReaderApi_DescribeConfigs_FullMethodName:     nodesOr(Rights{Topic: acl.DescribeConfigs, Group: acl.DescribeConfigs, BrokerConfig: acl.DescribeConfigs}),
	controllerpb.ReaderApi_CheckStop_FullMethodName:           nodesOr(Rights{Cluster: cluster(acl.Describe), Topic: acl.Describe}),
	brokerpb.ReplicaStatusApi_DescribeReplicas_FullMethodName: nodesOr(Rights{Cluster: cluster(acl.Describe), Topic: acl.Describe}),
	controllerpb.ReaderApi_ListBrokers_FullMethodName:         nodesOr(Rights{Cluster: cluster(acl.Describe)}),
	controllerpb.ReaderApi_DescribeFeatures_FullMethodName:    nodesOr(Rights{Cluster: cluster(acl.Describe)}),
	controllerpb.ReaderApi_NodeStatus_FullMethodName:          nodesOr(Rights{Cluster: cluster(acl.Describe)}),
	controllerpb.ReaderApi_WaitMetadata_FullMethodName:        nodesOr(Rights{Cluster: cluster(acl.Describe)}),
	controllerpb.ReaderApi_DescribeAcls_FullMethodName:        nodesOr(Rights{Cluster: cluster(acl.Describe)}),
	controllerpb.ReaderApi_ListUsers_FullMethodName:           nodesOr(Rights{Cluster: cluster(acl.Describe)}),
	controllerpb.ReaderApi_CheckAccess_FullMethodName:         nodesOr(Rights{Cluster: cluster(acl.Describe)}),

	// These show all topics and configurations.
	controllerpb.ReaderApi_ReadLog_FullMethodName:     nodesOr(Rights{Cluster: cluster(acl.Describe, acl.DescribeConfigs)}),
	controllerpb.ReaderApi_ReadHistory_FullMethodName: nodesOr(Rights{Cluster: cluster(acl.Describe, acl.DescribeConfigs)}),
	controllerpb.ReaderApi_DumpImage_FullMethodName:   nodesOr(Rights{Cluster: cluster(acl.Describe, acl.DescribeConfigs)}),

	// These show the same as ReadLog, and no secrets.
	controllerpb.ReaderApi_Watch_FullMethodName:        nodesOr(Rights{Lasting: true, Cluster: cluster(acl.Describe, acl.DescribeConfigs)}),
	controllerpb.MetadataStream_Observe_FullMethodName: nodesOr(Rights{Lasting: true, Cluster: cluster(acl.Describe, acl.DescribeConfigs)}),

	"/grpc.health.v1.Health/Check": {Open: true},
	"/grpc.health.v1.Health/List":  {Open: true},
	"/grpc.health.v1.Health/Watch": {Open: true},

	"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo":      {Cluster: cluster(acl.Describe)},
	"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo": {Cluster: cluster(acl.Describe)},
}

// forwarded returns the row of a change that users request directly or through a broker.
func forwarded(users Rights) Rights {
	users.Forwarded, users.Administrative = true, true
	return users
}

// nodesOr returns the row of a request that all nodes may send, and users with the given rights.
func nodesOr(users Rights) Rights {
	users.Controllers, users.Brokers = true, true
	return users
}
