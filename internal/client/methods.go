package client

import (
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Repeat specifies whether the client may send a request again if it was sent and not answered.
type Repeat int

const (
	// RepeatNever: the request must not be repeated, because the change would be made twice.
	RepeatNever Repeat = iota
	// RepeatOnce: the request may be repeated once, because the controller recognizes a repetition by ids or epochs, or
	// because a repetition has no effect.
	RepeatOnce
	// RepeatAlways: the request only reads, and may be repeated without limit.
	RepeatAlways
)

// repeats contains the rule for each method that may be repeated. Other methods must not be repeated.
var repeats = map[string]Repeat{
	controllerpb.BrokerApi_RegisterBroker_FullMethodName:  RepeatOnce, // recognised by incarnation id
	controllerpb.BrokerApi_BrokerHeartbeat_FullMethodName: RepeatOnce,
	// AlterPartition contains the partition epoch on which it is based. After the change, a repetition is answered with
	// the new state.
	controllerpb.BrokerApi_AlterPartition_FullMethodName:         RepeatOnce,
	controllerpb.BrokerApi_AllocateProducerIds_FullMethodName:    RepeatOnce, // at worst one block of ids is lost
	controllerpb.BrokerApi_ReportDamage_FullMethodName:           RepeatOnce,
	controllerpb.BrokerApi_ReportDeletions_FullMethodName:        RepeatOnce,
	controllerpb.BrokerApi_ReportLogEnds_FullMethodName:          RepeatOnce,
	controllerpb.ControllerApi_RegisterController_FullMethodName: RepeatOnce,
	controllerpb.OperatorApi_CreateTopics_FullMethodName:         RepeatOnce, // recognised by topic ids and request id
	// Setting the same value or target again has no effect. Cancelling twice is refused.
	controllerpb.OperatorApi_AlterConfigs_FullMethodName:                RepeatOnce,
	controllerpb.OperatorApi_AlterPartitionReassignments_FullMethodName: RepeatOnce,
	// Repeating these requests has no effect if the first one succeeded.
	controllerpb.OperatorApi_AddController_FullMethodName:             RepeatOnce,
	controllerpb.OperatorApi_RemoveController_FullMethodName:          RepeatOnce,
	controllerpb.OperatorApi_TransferLeadership_FullMethodName:        RepeatOnce,
	controllerpb.OperatorApi_UpdateFeatures_FullMethodName:            RepeatOnce, // a level that is already finalized is not written again
	controllerpb.OperatorApi_ConfirmLineage_FullMethodName:            RepeatOnce,
	controllerpb.OperatorApi_SkipLostOffsets_FullMethodName:           RepeatOnce,
	controllerpb.OperatorApi_ConfirmLosses_FullMethodName:             RepeatOnce,
	controllerpb.OperatorApi_CreateAcls_FullMethodName:                RepeatOnce,
	controllerpb.OperatorApi_AlterUserScramCredentials_FullMethodName: RepeatOnce,
	controllerpb.OperatorApi_AlterClientQuotas_FullMethodName:         RepeatOnce,
	controllerpb.ReaderApi_DescribeAcls_FullMethodName:                RepeatAlways,
	controllerpb.ReaderApi_ListUsers_FullMethodName:                   RepeatAlways,
	controllerpb.ReaderApi_CheckAccess_FullMethodName:                 RepeatAlways,
	controllerpb.ReaderApi_ListReassignments_FullMethodName:           RepeatAlways,
	controllerpb.ReaderApi_DescribeConfigs_FullMethodName:             RepeatAlways,
	controllerpb.ReaderApi_DescribeFeatures_FullMethodName:            RepeatAlways,
	controllerpb.ReaderApi_ListDeletions_FullMethodName:               RepeatAlways,
	controllerpb.ReaderApi_CheckStop_FullMethodName:                   RepeatAlways,
	controllerpb.ReaderApi_ReadLog_FullMethodName:                     RepeatAlways,
	controllerpb.ReaderApi_ReadHistory_FullMethodName:                 RepeatAlways,
	controllerpb.ReaderApi_DescribeTopics_FullMethodName:              RepeatAlways,
	controllerpb.ReaderApi_ListBrokers_FullMethodName:                 RepeatAlways,
	controllerpb.ReaderApi_DumpImage_FullMethodName:                   RepeatAlways,
	controllerpb.ReaderApi_NodeStatus_FullMethodName:                  RepeatAlways,
	controllerpb.ReaderApi_WaitMetadata_FullMethodName:                RepeatAlways,
}

// mayRepeat returns the rule for one request. It differs from the rule for the method in these cases:
//   - A request that is only validated may always be repeated.
//   - The creation of topics must not be repeated if the request has no topic ids.
//   - A transfer of the leadership must not be repeated if the request does not name the new leader.
//   - A cancellation of a reassignment and a deletion of a credential must not be repeated.
func mayRepeat(method string, request any) Repeat {
	if r, ok := request.(interface{ GetValidateOnly() bool }); ok && r.GetValidateOnly() {
		return RepeatAlways
	}
	switch r := request.(type) {
	case *controllerpb.CreateTopicsRequest:
		for _, t := range r.GetTopics() {
			if len(t.GetTopicId()) == 0 {
				return RepeatNever
			}
		}
	case *controllerpb.AlterUserScramCredentialsRequest:
		for _, u := range r.GetUsers() {
			if len(u.GetPasswords()) == 0 || len(u.GetDeletions()) > 0 {
				return RepeatNever
			}
		}
	case *controllerpb.TransferLeadershipRequest:
		if r.ControllerId == nil {
			return RepeatNever // the leadership would move a second time
		}
	case *controllerpb.AlterPartitionReassignmentsRequest:
		for _, p := range r.GetPartitions() {
			if p.GetReplicas() == nil {
				return RepeatNever
			}
		}
	}
	return repeats[method]
}
