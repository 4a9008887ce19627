package controller

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// AlterConfigs sets and removes dynamic configuration in one atomic decision. If a key is invalid, all changes of its
// resource are refused, but not those of other resources. A value that does not change is not written.
//
//	INVALID_REQUEST             a resource occurs more than once (all copies are refused), or its type is unknown
//	INVALID_REQUEST             an operation is unknown or has no value; or the whole configuration of the resource is
//	                            replaced, and an operation is not "set"
//	INVALID_CONFIG              a key is unknown or occurs twice, or a value is out of range
//	INVALID_CONFIG              items are added to or removed from a config that is not a list
//	INVALID_CONFIG              a config that applies to all brokers is set for one broker
//	INVALID_CONFIG              min.insync.replicas is removed for all brokers: it can only be changed
//	INVALID_CONFIG              cleanup.policy or unclean.leader.election.enable of an internal topic would change
//	UNSUPPORTED_VERSION         a config of a group, while group.version is 0: older releases cannot read it
//	UNSUPPORTED_VERSION         a flush setting or a key with the prefix "app.", while metadata.version is below 3
//	INVALID_CONFIG              a topic would have too many keys with the prefix "app."
//	UNKNOWN_TOPIC_OR_PARTITION  the topic does not exist
//	BROKER_ID_NOT_REGISTERED    the broker does not exist
//	POLICY_VIOLATION            the whole request has more records or bytes than one batch may have
//
// A request can replace the whole configuration of a resource (Kafka's older AlterConfigs). All values that the request
// does not contain are then removed.
//
// New values apply from the next decision on. The caller must then call [ApplyConfigs], which applies them to existing
// partitions. If a request asks only for validation, the response contains the records of both decisions.
func AlterConfigs(v View, req *controllerpb.AlterConfigsRequest) (Decision[*controllerpb.AlterConfigsResponse], error) {
	d := Decision[*controllerpb.AlterConfigsResponse]{Atomic: true, Response: &controllerpb.AlterConfigsResponse{}}
	if err := v.Limits.CheckAtomic(countChanges(req), 0); err != nil {
		return Decision[*controllerpb.AlterConfigsResponse]{}, err
	}
	type resource struct {
		kind metadatapb.ResourceType
		name string
	}
	copies := make(map[resource]int)
	for _, r := range req.GetResources() {
		copies[resource{r.GetType(), r.GetName()}]++
	}
	var records []*metadatapb.Record
	for _, r := range req.GetResources() {
		var written []*metadatapb.Record
		err := checkResource(v.Image, req, r)
		if n := copies[resource{r.GetType(), r.GetName()}]; n > 1 {
			err = controllerpb.NewError(codeInvalidRequest, "the resource %q is in the request %d times: list it once", r.GetName(), n)
		}
		if err == nil {
			written, err = alterResource(v.Image, r)
		}
		records = append(records, written...)
		d.Response.Resources = append(d.Response.Resources, &controllerpb.AlterableResourceResult{Type: r.GetType(), Name: r.GetName(), Error: err})
	}
	if err := v.Limits.CheckAtomic(len(records), sizeOf(records)); err != nil {
		return Decision[*controllerpb.AlterConfigsResponse]{}, err
	}
	if !req.GetValidateOnly() {
		d.Records = records
		return d, nil
	}
	applied, err := whatFollows(v, records)
	d.Response.Records = append(records, applied...)
	return d, err
}

// countChanges returns the number of changes in a request. A resource without changes counts as one, because the
// response also has a result for it.
func countChanges(req *controllerpb.AlterConfigsRequest) int {
	n := 0
	for _, r := range req.GetResources() {
		n += max(len(r.GetChanges()), 1)
	}
	return n
}

// whatFollows returns the records that [ApplyConfigs] will write after the given records.
func whatFollows(v View, records []*metadatapb.Record) ([]*metadatapb.Record, error) {
	affected := AffectedTopicsOf(records)
	if affected.IsNone() {
		return nil, nil
	}
	delta, offset := v.Image.Fork(), v.lastOffset()
	for _, r := range records {
		offset++
		if err := delta.Replay(offset, r); err != nil {
			return nil, err
		}
	}
	v.Image, v.NextOffset = delta.Seal(offset, v.Image.Chain()), offset+1
	d, err := ApplyConfigs(v, affected)
	return d.Records, err
}

func checkResource(im *image.Image, req poolRequest, r *controllerpb.AlterableResource) *controllerpb.Error {
	switch r.GetType() {
	case metadatapb.ResourceType_RESOURCE_TYPE_TOPIC:
		if _, ok := topicFor(req, im, r.GetName()); !ok {
			return noTopicNamed(r.GetName())
		}
	case metadatapb.ResourceType_RESOURCE_TYPE_BROKER:
		if r.GetName() == "" {
			return nil
		}
		id, err := strconv.ParseInt(r.GetName(), 10, 32)
		if err != nil || strconv.FormatInt(id, 10) != r.GetName() {
			return controllerpb.NewError(codeInvalidRequest, "broker %q is not a number: name a broker by its id, or leave the name empty for all brokers", r.GetName())
		}
		if _, ok := brokerFor(req, im, image.BrokerID(id)); !ok {
			return notRegistered(image.BrokerID(id))
		}
	case metadatapb.ResourceType_RESOURCE_TYPE_GROUP:
		if r.GetName() == "" {
			return controllerpb.NewError(codeInvalidRequest, "the name of the group is empty: name a group")
		}
		if level := im.Feature(image.FeatureGroupVersion); level < groupConfigsLevel {
			return levelNeeded(image.FeatureGroupVersion, groupConfigsLevel, level)
		}
	case metadatapb.ResourceType_RESOURCE_TYPE_CLIENT_METRICS:
		if r.GetName() == "" || !im.AdmitsKafka() {
			return controllerpb.NewError(codeInvalidRequest, "a subscription to the metrics of clients needs a name, and brokers of Apache Kafka")
		}
	default:
		return controllerpb.NewError(codeInvalidRequest, "resources of type %d have no configs: only topics (2), brokers (4) and groups (32) have them", r.GetType())
	}
	return nil
}

// alterResource returns the records for one resource, ordered by key.
func alterResource(im *image.Image, r *controllerpb.AlterableResource) ([]*metadatapb.Record, *controllerpb.Error) {
	var records []*metadatapb.Record
	write := func(key string, value *string) {
		records = append(records, &metadatapb.Record{Kind: &metadatapb.Record_Config{Config: &metadatapb.Config{
			ResourceType: r.GetType(), ResourceName: r.GetName(), Key: key, Value: value,
		}}})
	}
	named := make(map[string]bool, len(r.GetChanges()))
	for _, c := range r.GetChanges() {
		s, err := changedConfig(im, r, c)
		if err != nil {
			return nil, err
		}
		if named[s.Name] {
			return nil, controllerpb.NewError(codeInvalidConfig, "config %q is in the request twice: list it once", s.Name)
		}
		named[s.Name] = true
		old, set := im.Config(r.GetType(), r.GetName(), s.Name)
		value, err := newValue(r, s, c, old)
		if err != nil {
			return nil, err
		}
		if isFixedConfig(r, s.Name) && (value == nil || *value != old) {
			return nil, controllerpb.NewError(codeInvalidConfig, "%s of the internal topic %s cannot be changed, because committed offsets or transactions could be lost", s.Name, r.GetName())
		}
		if set == (value != nil) && (!set || *value == old) {
			continue
		}
		if value != nil {
			if err := checkConfigLevel(im, s, *value); err != nil {
				return nil, err
			}
		}
		write(s.Name, value)
	}
	if r.GetReplace() {
		for key := range im.Configs(r.GetType(), r.GetName()) {
			if !keepsValue(r, key) && !isFixedConfig(r, key) && !named[key] {
				write(key, nil)
			}
		}
	}
	if err := checkAppKeys(appKeysAfter(im, r, records)); err != nil {
		return nil, err
	}
	slices.SortFunc(records, func(a, b *metadatapb.Record) int { return cmp.Compare(a.GetConfig().GetKey(), b.GetConfig().GetKey()) })
	return records, nil
}

// changedConfig returns the setting that a change refers to.
func changedConfig(im *image.Image, r *controllerpb.AlterableResource, c *controllerpb.ConfigChange) (*settings.Setting, *controllerpb.Error) {
	scope := configScope(r)
	if scope == settings.Broker && c.GetOperation() == controllerpb.ConfigOperation_CONFIG_OPERATION_DELETE {
		scope |= settings.Cluster // one broker never has such a value, so there is nothing to delete
	}
	s, err := findConfigIn(im, scope, c.GetName())
	if _, set := im.Config(r.GetType(), r.GetName(), c.GetName()); err != nil && set && c.GetOperation() == controllerpb.ConfigOperation_CONFIG_OPERATION_DELETE {
		return &settings.Setting{Name: c.GetName()}, nil // it was set for the other kind of brokers
	}
	if err != nil {
		return nil, controllerpb.NewError(codeInvalidConfig, "%v", err)
	}
	return s, nil
}

// newValue returns the new value of a key, or nil if the change removes it.
func newValue(r *controllerpb.AlterableResource, s *settings.Setting, c *controllerpb.ConfigChange, old string) (*string, *controllerpb.Error) {
	const (
		opSet      = controllerpb.ConfigOperation_CONFIG_OPERATION_SET
		opDelete   = controllerpb.ConfigOperation_CONFIG_OPERATION_DELETE
		opAppend   = controllerpb.ConfigOperation_CONFIG_OPERATION_APPEND
		opSubtract = controllerpb.ConfigOperation_CONFIG_OPERATION_SUBTRACT
	)
	scope, op := configScope(r), c.GetOperation()
	switch {
	case op < opSet || op > opSubtract || r.GetReplace() && op != opSet:
		return nil, controllerpb.NewError(codeInvalidRequest, "config operation %d on %q is unknown, or does not set a value although the request replaces all configs", op, s.Name)
	case op == opDelete && keepsValue(r, s.Name):
		return nil, controllerpb.NewError(codeInvalidConfig, "%s of all brokers is stored only in the metadata log and cannot be removed: set another value instead", s.Name)
	case op == opDelete:
		return nil, nil
	case c.Value == nil:
		return nil, controllerpb.NewError(codeInvalidRequest, "config %q has no value: give one, or delete the config", s.Name)
	}
	value := c.GetValue()
	if op == opAppend || op == opSubtract {
		if s.Type != settings.List && s.Type != settings.Replicas {
			return nil, controllerpb.NewError(codeInvalidConfig, "%s config %q is not a list: set it instead", scopeName(scope), s.Name)
		}
		value = alterList(old, value, op == opAppend)
	}
	if err := checkConfig(scope, s, value); err != nil {
		return nil, controllerpb.NewError(codeInvalidConfig, "%v", err)
	}
	return &value, nil
}

// keepsValue reports whether a config of a resource can be changed but not removed. This is true only for the
// cluster-wide default of min.insync.replicas: without it, controllers could use different values.
func keepsValue(r *controllerpb.AlterableResource, key string) bool {
	return configScope(r) == settings.Cluster && key == configMinInsyncReplicas
}

// alterList adds items to a comma-separated list if they are missing, or removes items from it.
func alterList(old, items string, add bool) string {
	var list []string
	if old != "" {
		list = strings.Split(old, ",")
	}
	for _, item := range strings.Split(items, ",") {
		at := slices.Index(list, item)
		if add && at < 0 {
			list = append(list, item)
		} else if !add && at >= 0 {
			list = slices.Delete(list, at, at+1)
		}
	}
	return strings.Join(list, ",")
}

// AffectedTopics is the set of topics whose existing partitions a change of configuration affects.
type AffectedTopics struct {
	// Everything is set if a value for all brokers has changed. This affects every topic without its own value.
	Everything bool
	// Topics contains the names of the topics whose own value has changed, each once. It is empty if Everything is set.
	Topics []string
}

// IsNone reports whether no topic is affected.
func (c AffectedTopics) IsNone() bool { return !c.Everything && len(c.Topics) == 0 }

// AffectedTopicsOf returns the topics that changes of min.insync.replicas and unclean.leader.election.enable affect.
func AffectedTopicsOf(records []*metadatapb.Record) AffectedTopics {
	var c AffectedTopics
	for _, r := range records {
		config := r.GetConfig()
		if key := config.GetKey(); key != configMinInsyncReplicas && key != configUncleanLeaderElection {
			continue
		}
		if config.GetResourceType() != metadatapb.ResourceType_RESOURCE_TYPE_TOPIC {
			return AffectedTopics{Everything: true}
		}
		if !slices.Contains(c.Topics, config.GetResourceName()) {
			c.Topics = append(c.Topics, config.GetResourceName())
		}
	}
	return c
}

// ApplyConfigs applies new values of min.insync.replicas and unclean.leader.election.enable to existing partitions of
// the affected topics. It reduces ELRs that are too large now (KAFKA-16540), and elects leaders for partitions without
// one. The decision may be split over several entries. If only a part of it was written, the next call returns the
// missing records.
func ApplyConfigs(v View, affected AffectedTopics) (Decision[Done], error) {
	const reason = metadatapb.ChangeReason_CHANGE_REASON_CONFIG
	var d Decision[Done]
	e := newElector(v)
	look := func(id image.PartitionID, p image.Partition) {
		c := e.changePartition(id, p, reason)
		if record, _ := c.build(); record != nil {
			d.Records = append(d.Records, record)
		}
	}
	if affected.Everything {
		for id, p := range v.Image.Leaderless() {
			look(id, p)
		}
		d.Records = append(d.Records, e.trimELRs(reason)...)
		return d, nil
	}
	for _, name := range affected.Topics {
		t, ok := v.Image.TopicByName(name)
		if !ok {
			continue
		}
		for i, p := range t.Partitions() {
			if len(p.ELR)+len(p.LastKnownELR) > 0 || p.Leader == image.NoBroker {
				look(image.PartitionID{Topic: t.ID(), Partition: i}, p)
			}
		}
	}
	return d, nil
}
