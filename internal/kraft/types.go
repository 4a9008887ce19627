package kraft

// Type is the type of one of Kafka's metadata records.
type Type uint64

// The types have Kafka's numbers.
const (
	TypeRegisterBroker        Type = 0
	TypeUnregisterBroker      Type = 1
	TypeTopic                 Type = 2
	TypePartition             Type = 3
	TypeConfig                Type = 4
	TypePartitionChange       Type = 5
	TypeFenceBroker           Type = 7
	TypeUnfenceBroker         Type = 8
	TypeRemoveTopic           Type = 9
	TypeDelegationToken       Type = 10
	TypeScramCredential       Type = 11
	TypeFeatureLevel          Type = 12
	TypeClientQuota           Type = 14
	TypeProducerIDs           Type = 15
	TypeBrokerChange          Type = 17
	TypeACL                   Type = 18
	TypeRemoveACL             Type = 19
	TypeNoOp                  Type = 20
	TypeMigrationState        Type = 21
	TypeRemoveScramCredential Type = 22
	TypeBeginTransaction      Type = 23
	TypeEndTransaction        Type = 24
	TypeAbortTransaction      Type = 25
	TypeRemoveDelegationToken Type = 26
	TypeRegisterController    Type = 27
	TypeClearELR              Type = 28
	TypeUnregisterController  Type = 29
)

// frameVersion is the first number in each metadata record. The type and the version of the record follow.
const frameVersion = 1

// ControlType is the type of a control record, which Kafka's Raft implementation writes.
type ControlType int32

// The control types have Kafka's numbers.
const (
	ControlLeaderChange   ControlType = 2
	ControlSnapshotHeader ControlType = 3
	ControlSnapshotFooter ControlType = 4
	ControlVersion        ControlType = 5
	ControlVoters         ControlType = 6
)

// Special values of fields.
const (
	noLeader       = -1
	noLeaderChange = -2
	// Kafka's states of leader recovery are one lower than Quorate's.
	noRecoveryChange = -1
)
