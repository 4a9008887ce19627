package quorum

import (
	"strings"

	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Role is a group of callers of the GRPC listener. Each gRPC method requires one role.
type Role string

// The roles of gRPC callers. There is no authentication yet, so every caller has every role.
const (
	RoleController Role = "controller"
	RoleBroker     Role = "broker"
	RoleOperator   Role = "operator"
	RoleReader     Role = "reader"
)

// PrincipalAnonymous is the principal of a caller without authentication.
const PrincipalAnonymous = "ANONYMOUS"

// MethodRoles contains the role that each method of the project's gRPC services requires. A test checks that no method
// is missing.
var MethodRoles = map[string]Role{
	controllerpb.ControllerApi_RegisterController_FullMethodName: RoleController,

	controllerpb.BrokerApi_RegisterBroker_FullMethodName:      RoleBroker,
	controllerpb.BrokerApi_BrokerHeartbeat_FullMethodName:     RoleBroker,
	controllerpb.BrokerApi_AlterPartition_FullMethodName:      RoleBroker,
	controllerpb.BrokerApi_AllocateProducerIds_FullMethodName: RoleBroker,
	controllerpb.BrokerApi_ReportDeletions_FullMethodName:     RoleBroker,
	controllerpb.MetadataStream_Follow_FullMethodName:         RoleBroker,
	brokerpb.ReplicaApi_Fetch_FullMethodName:                  RoleBroker,

	controllerpb.OperatorApi_CreateTopics_FullMethodName:                RoleOperator,
	controllerpb.OperatorApi_DeleteTopics_FullMethodName:                RoleOperator,
	controllerpb.OperatorApi_CreatePartitions_FullMethodName:            RoleOperator,
	controllerpb.OperatorApi_AlterConfigs_FullMethodName:                RoleOperator,
	controllerpb.OperatorApi_ElectLeaders_FullMethodName:                RoleOperator,
	controllerpb.OperatorApi_AlterPartitionReassignments_FullMethodName: RoleOperator,
	controllerpb.OperatorApi_UnregisterBroker_FullMethodName:            RoleOperator,
	controllerpb.OperatorApi_UpdateFeatures_FullMethodName:              RoleOperator,
	controllerpb.OperatorApi_ConfirmLineage_FullMethodName:              RoleOperator,
	controllerpb.OperatorApi_AddController_FullMethodName:               RoleOperator,
	controllerpb.OperatorApi_RemoveController_FullMethodName:            RoleOperator,
	controllerpb.OperatorApi_TransferLeadership_FullMethodName:          RoleOperator,
	controllerpb.OperatorApi_CreateAcls_FullMethodName:                  RoleOperator,
	controllerpb.OperatorApi_DeleteAcls_FullMethodName:                  RoleOperator,
	controllerpb.OperatorApi_AlterUserScramCredentials_FullMethodName:   RoleOperator,
	controllerpb.OperatorApi_AlterClientQuotas_FullMethodName:           RoleOperator,

	controllerpb.ReaderApi_DescribeAcls_FullMethodName:        RoleReader,
	controllerpb.ReaderApi_ListUsers_FullMethodName:           RoleReader,
	controllerpb.ReaderApi_CheckAccess_FullMethodName:         RoleReader,
	controllerpb.ReaderApi_DescribeTopics_FullMethodName:      RoleReader,
	controllerpb.ReaderApi_ListBrokers_FullMethodName:         RoleReader,
	controllerpb.ReaderApi_ListReassignments_FullMethodName:   RoleReader,
	controllerpb.ReaderApi_DescribeConfigs_FullMethodName:     RoleReader,
	controllerpb.ReaderApi_ListDeletions_FullMethodName:       RoleReader,
	controllerpb.ReaderApi_CheckStop_FullMethodName:           RoleReader,
	controllerpb.ReaderApi_ReadLog_FullMethodName:             RoleReader,
	controllerpb.ReaderApi_ReadHistory_FullMethodName:         RoleReader,
	controllerpb.ReaderApi_DumpImage_FullMethodName:           RoleReader,
	controllerpb.ReaderApi_NodeStatus_FullMethodName:          RoleReader,
	controllerpb.ReaderApi_WaitMetadata_FullMethodName:        RoleReader,
	brokerpb.ReplicaStatusApi_DescribeReplicas_FullMethodName: RoleReader,
	controllerpb.ReaderApi_DescribeFeatures_FullMethodName:    RoleReader,
}

// isOpen reports whether a method belongs to the health service or the reflection service, which require no role.
func isOpen(method string) bool {
	return strings.HasPrefix(method, "/grpc.health.v1.") || strings.HasPrefix(method, "/grpc.reflection.")
}
