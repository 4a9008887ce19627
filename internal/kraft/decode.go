package kraft

import (
	"fmt"
	"math"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Record is one of Kafka's metadata records.
type Record struct {
	Type Type
	// Ours is the same change as a record of Quorate, or nil if Quorate has no such record. Features have the names of
	// [image.FeatureFromKafka]. Keys of configs and numbers of enumerations are Kafka's, and Quorate does not know all of them.
	Ours *metadatapb.Record
	// ID is the id of an ACL that is added or removed.
	ID image.UUID
	// Name is the id of a delegation token, or the topic whose ELRs are cleared. An empty topic means all topics.
	Name string
	// Directories are the log directories of a broker that registers, or whose directories change.
	Directories []image.UUID
	// Migrating is set if the record shows that a migration from ZooKeeper is in progress (KIP-866).
	Migrating bool
}

// Decode decodes the value of a metadata record. The result shares no memory with the value.
func Decode(value []byte) (Record, error) {
	d := &decoder{reader: reader{rest: value}}
	frame := d.uvarint()
	d.out.Type, d.version = Type(d.uvarint()), d.uvarint()
	known, ok := decoders[d.out.Type]
	switch {
	case d.err != nil:
		return Record{}, fmt.Errorf("a record of %d bytes has no valid header", len(value))
	case frame != frameVersion:
		return Record{}, fmt.Errorf("a record has the unknown frame version %d", frame)
	case !ok || d.version > known.version:
		return Record{}, fmt.Errorf("a record has the unknown type %d, version %d: it is damaged, or from a release after Kafka 4.4", d.out.Type, d.version)
	}
	if known.read(d); d.end() != nil {
		return Record{}, fmt.Errorf("a record of type %d, version %d is invalid: %w", d.out.Type, d.version, d.err)
	}
	return d.out, nil
}

type decoder struct {
	reader
	version uint64
	out     Record
}

// decoders contains the highest version of each type, and the function that reads its fields.
var decoders = map[Type]struct {
	version uint64
	read    func(*decoder)
}{
	TypeRegisterBroker:        {4, (*decoder).registerBroker},
	TypeUnregisterBroker:      {0, (*decoder).unregisterBroker},
	TypeTopic:                 {0, (*decoder).topic},
	TypePartition:             {2, (*decoder).partition},
	TypeConfig:                {0, (*decoder).config},
	TypePartitionChange:       {2, (*decoder).partitionChange},
	TypeFenceBroker:           {0, (*decoder).brokerChange},
	TypeUnfenceBroker:         {0, (*decoder).brokerChange},
	TypeRemoveTopic:           {0, (*decoder).removeTopic},
	TypeDelegationToken:       {0, (*decoder).delegationToken},
	TypeScramCredential:       {0, (*decoder).credential},
	TypeFeatureLevel:          {0, (*decoder).featureLevel},
	TypeClientQuota:           {0, (*decoder).quota},
	TypeProducerIDs:           {0, (*decoder).producerIDs},
	TypeBrokerChange:          {3, (*decoder).brokerChange},
	TypeACL:                   {0, (*decoder).acl},
	TypeRemoveACL:             {0, func(d *decoder) { d.out.ID = d.uuid(); d.tagged() }},
	TypeNoOp:                  {0, func(d *decoder) { d.tagged() }},
	TypeMigrationState:        {0, (*decoder).migrationState},
	TypeRemoveScramCredential: {0, (*decoder).removeCredential},
	TypeBeginTransaction:      {0, func(d *decoder) { d.tagged(func() { d.nullable() }) }},
	TypeEndTransaction:        {0, func(d *decoder) { d.tagged() }},
	TypeAbortTransaction:      {0, func(d *decoder) { d.tagged(func() { d.nullable() }) }},
	TypeRemoveDelegationToken: {0, (*decoder).name},
	TypeRegisterController:    {0, (*decoder).registerController},
	TypeClearELR:              {0, (*decoder).name},
	TypeUnregisterController:  {0, func(d *decoder) { d.int32(); d.tagged() }},
}

// since returns field if the record has at least this version, and otherwise nil.
func (d *decoder) since(version uint64, field func()) func() {
	if d.version < version {
		return nil
	}
	return field
}

// within returns v. The record is invalid if v is not in the range.
func (d *decoder) within(name string, v, low, high int32) int32 {
	if v < low || v > high {
		d.fail(fmt.Errorf("%s is %d, outside %d to %d", name, v, low, high))
		return low
	}
	return v
}

func (d *decoder) name() {
	d.out.Name = d.string()
	d.tagged()
}

func (d *decoder) listeners() []*metadatapb.Listener {
	return array(&d.reader, 7, func() *metadatapb.Listener {
		l := &metadatapb.Listener{Name: d.string(), Host: d.string(), Port: uint32(d.port())}
		l.SecurityProtocol = SecurityProtocols[d.within("the security protocol", d.int16(), 0, int32(len(SecurityProtocols)-1))]
		d.tagged()
		return l
	})
}

func (d *decoder) features() []*metadatapb.FeatureRange {
	return array(&d.reader, 6, func() *metadatapb.FeatureRange {
		f := &metadatapb.FeatureRange{Name: image.FeatureFromKafka(d.string()), Min: d.int16(), Max: d.int16()}
		d.tagged()
		return f
	})
}

func (d *decoder) logDirectories() { d.out.Directories = d.uuids() }

// skipDirectories reads a list of directories that may be null. Quorate has one directory for each broker, so it needs
// neither the directories of replicas nor cordoned directories.
func (d *decoder) skipDirectories() {
	if !d.null() {
		d.take(16 * d.length(16))
	}
}

func (d *decoder) registerBroker() {
	b := &metadatapb.RegisterBroker{BrokerId: d.int32(), DirectoryId: image.UUID{}.Bytes()}
	d.out.Migrating = d.version >= 2 && d.bool()
	b.IncarnationId, b.BrokerEpoch, b.Listeners, b.Features = d.uuid().Bytes(), d.int64(), d.listeners(), d.features()
	b.Rack, b.Fenced = d.nullable(), d.bool()
	b.InControlledShutdown = d.version >= 1 && d.bool()
	d.tagged(d.since(3, d.logDirectories), d.since(4, d.skipDirectories))
	if len(d.out.Directories) > 0 {
		b.DirectoryId = d.out.Directories[0].Bytes()
	}
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_RegisterBroker{RegisterBroker: b}}
}

func (d *decoder) brokerChange() {
	c := &metadatapb.BrokerRegistrationChange{BrokerId: d.int32(), BrokerEpoch: d.int64()}
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_BrokerRegistrationChange{BrokerRegistrationChange: c}}
	if d.out.Type != TypeBrokerChange {
		c.Fenced = new(d.out.Type == TypeFenceBroker)
		d.tagged()
		return
	}
	d.tagged(func() {
		if change := d.within("the change of fencing", d.int8(), -1, 1); change != 0 {
			c.Fenced = new(change == 1)
		}
	}, d.since(1, func() {
		if d.within("the change of the shutdown", d.int8(), 0, 1) == 1 {
			c.InControlledShutdown = new(true)
		}
	}), d.since(2, d.logDirectories), d.since(3, d.skipDirectories))
}

func (d *decoder) unregisterBroker() {
	u := &metadatapb.UnregisterBroker{BrokerId: d.int32(), BrokerEpoch: d.int64()}
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_UnregisterBroker{UnregisterBroker: u}}
	d.tagged()
}

func (d *decoder) registerController() {
	d.int32()
	d.uuid()
	d.bool()
	d.listeners()
	d.features()
	d.tagged()
}

func (d *decoder) topic() {
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_Topic{Topic: &metadatapb.Topic{Name: d.string(), TopicId: d.uuid().Bytes()}}}
	d.tagged()
}

func (d *decoder) removeTopic() {
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_RemoveTopic{RemoveTopic: &metadatapb.RemoveTopic{TopicId: d.uuid().Bytes()}}}
	d.tagged()
}

// list returns a function that reads a list of brokers. It leaves *to unchanged if the list is null.
func (d *decoder) list(to **metadatapb.BrokerIds) func() {
	return func() {
		if !d.null() {
			*to = &metadatapb.BrokerIds{Ids: d.ids()}
		}
	}
}

func (d *decoder) partition() {
	p := &metadatapb.Partition{
		Partition: d.int32(), TopicId: d.uuid().Bytes(), Replicas: d.ids(), Isr: d.ids(), RemovingReplicas: d.ids(), AddingReplicas: d.ids(),
		LeaderRecoveryState: metadatapb.LeaderRecoveryState_LEADER_RECOVERY_STATE_RECOVERED,
	}
	if leader := d.within("the leader", d.int32(), noLeader, math.MaxInt32); leader != noLeader {
		p.Leader = &leader
	}
	p.LeaderEpoch, p.PartitionEpoch = d.int32(), d.int32()
	if d.version >= 1 {
		d.skipDirectories()
	}
	var elr, lastKnown *metadatapb.BrokerIds
	d.tagged(func() {
		p.LeaderRecoveryState = metadatapb.LeaderRecoveryState(d.within("the recovery state", d.int8(), 0, 1) + 1)
	}, d.since(2, d.list(&elr)), d.since(2, d.list(&lastKnown)))
	p.Elr, p.LastKnownElr = elr.GetIds(), lastKnown.GetIds()
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_Partition{Partition: p}}
}

func (d *decoder) partitionChange() {
	c := &metadatapb.PartitionChange{Partition: d.int32(), TopicId: d.uuid().Bytes()}
	leader := func() {
		switch id := d.within("the leader", d.int32(), noLeaderChange, math.MaxInt32); id {
		case noLeaderChange:
		case noLeader:
			c.Leader = &metadatapb.LeaderChange{}
		default:
			c.Leader = &metadatapb.LeaderChange{Leader: &id}
		}
	}
	recovery := func() {
		if state := d.within("the recovery state", d.int8(), noRecoveryChange, 1); state != noRecoveryChange {
			c.LeaderRecoveryState = new(metadatapb.LeaderRecoveryState(state + 1))
		}
	}
	d.tagged(d.list(&c.Isr), leader, d.list(&c.Replicas), d.list(&c.RemovingReplicas), d.list(&c.AddingReplicas), recovery,
		d.since(2, d.list(&c.Elr)), d.since(2, d.list(&c.LastKnownElr)), d.since(1, d.skipDirectories))
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_PartitionChange{PartitionChange: c}}
}

func (d *decoder) config() {
	c := &metadatapb.Config{ResourceType: metadatapb.ResourceType(d.int8()), ResourceName: d.string(), Key: d.string(), Value: d.nullable()}
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_Config{Config: c}}
	d.tagged()
}

func (d *decoder) featureLevel() {
	f := &metadatapb.FeatureLevel{Name: image.FeatureFromKafka(d.string()), Level: d.int16()}
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_FeatureLevel{FeatureLevel: f}}
	d.tagged()
}

func (d *decoder) producerIDs() {
	p := &metadatapb.ProducerIds{BrokerId: d.int32(), BrokerEpoch: d.int64(), NextProducerId: d.int64()}
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_ProducerIds{ProducerIds: p}}
	d.tagged()
}

func (d *decoder) acl() {
	d.out.ID = d.uuid()
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_Acl{Acl: &metadatapb.Acl{
		ResourceType: metadatapb.AclResourceType(d.int8()), ResourceName: d.string(), PatternType: metadatapb.AclPatternType(d.int8()),
		Principal: d.string(), Host: d.string(), Operation: metadatapb.AclOperation(d.int8()), Permission: metadatapb.AclPermission(d.int8()),
	}}}
	d.tagged()
}

func (d *decoder) credential() {
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_ScramCredential{ScramCredential: &metadatapb.ScramCredential{
		User: d.string(), Mechanism: metadatapb.ScramMechanism(d.int8()), Salt: d.bytes(), StoredKey: d.bytes(), ServerKey: d.bytes(), Iterations: d.int32(),
	}}}
	d.tagged()
}

func (d *decoder) removeCredential() {
	c := &metadatapb.RemoveScramCredential{User: d.string(), Mechanism: metadatapb.ScramMechanism(d.int8())}
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_RemoveScramCredential{RemoveScramCredential: c}}
	d.tagged()
}

func (d *decoder) quota() {
	q := &metadatapb.ClientQuota{Entity: array(&d.reader, 3, func() *metadatapb.QuotaEntityPart {
		part := &metadatapb.QuotaEntityPart{Type: d.string(), Name: d.nullable()}
		d.tagged()
		return part
	})}
	q.Key = d.string()
	if value, remove := math.Float64frombits(uint64(d.int64())), d.bool(); !remove {
		q.Value = &value
	}
	d.out.Ours = &metadatapb.Record{Kind: &metadatapb.Record_ClientQuota{ClientQuota: q}}
	d.tagged()
}

func (d *decoder) delegationToken() {
	d.string() // the owner
	d.string() // the requester
	array(&d.reader, 1, d.string)
	d.take(3 * 8) // three timestamps
	d.name()
}

func (d *decoder) migrationState() {
	const none, finished = 0, 3
	state := d.int8()
	d.out.Migrating = state != none && state != finished
	d.tagged()
}
