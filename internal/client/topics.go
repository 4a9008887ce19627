package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Topic describes a topic. Only Name is required.
type Topic struct {
	Name string
	// ID is random by default. A caller who sets it can repeat CreateTopic after [ErrOutcomeUnknown].
	ID image.TopicID
	// Partitions and ReplicationFactor are the defaults of the cluster if they are 0.
	Partitions, ReplicationFactor int32
	// Pool contains the brokers that get the replicas. Empty means the Kafka brokers.
	Pool    string
	Configs map[string]string
}

// CreateTopic creates a topic. It returns the topic with its id and its numbers of partitions and replicas. If the active
// controller fails meanwhile, the request is repeated with the same id, so the topic is created at most once. With an
// error, the result is t with the id that was used.
func (c *Client) CreateTopic(ctx context.Context, t Topic) (Topic, error) {
	if t.ID.IsZero() {
		t.ID = randomUUID()
	}
	topic := &controllerpb.CreatableTopic{Name: t.Name, TopicId: t.ID.Bytes(), Pool: t.Pool}
	if t.Partitions != 0 {
		topic.Partitions = &t.Partitions
	}
	if t.ReplicationFactor != 0 {
		topic.ReplicationFactor = &t.ReplicationFactor
	}
	for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
		topic.Configs = append(topic.Configs, &controllerpb.ConfigEntry{Name: key, Value: new(t.Configs[key])})
	}
	create := func(validateOnly bool) (*controllerpb.CreatableTopicResult, error) {
		request := &controllerpb.CreateTopicsRequest{Topics: []*controllerpb.CreatableTopic{topic}, ValidateOnly: validateOnly, RequestId: t.ID.String()}
		response := new(controllerpb.CreateTopicsResponse)
		return changeOne(ctx, c, controllerpb.OperatorApi_CreateTopics_FullMethodName, request, response, response.GetTopics)
	}
	if t.Pool != "" { // a controller of release 0.2.0 would ignore the pool
		result, err := create(true)
		if err == nil && result.GetPool() != t.Pool {
			err = &Refusal{Code: controllerpb.ErrorCode_ERROR_CODE_UNSUPPORTED_VERSION, Message: "the active controller does not support pools: upgrade the controllers"}
		}
		if err != nil {
			return t, err
		}
	}
	result, err := create(false)
	if err == nil {
		t.Partitions, t.ReplicationFactor = result.GetPartitions(), result.GetReplicationFactor()
	}
	return t, err
}

// DeleteTopic deletes a topic. Its brokers remove the data afterwards.
func (c *Client) DeleteTopic(ctx context.Context, name string) error {
	request := &controllerpb.DeleteTopicsRequest{Topics: []*controllerpb.DeletableTopic{{Name: &name}}}
	response := new(controllerpb.DeleteTopicsResponse)
	_, err := changeOne(ctx, c, controllerpb.OperatorApi_DeleteTopics_FullMethodName, request, response, response.GetTopics)
	return err
}

// AddPartitions raises the number of partitions of a topic to total.
func (c *Client) AddPartitions(ctx context.Context, name string, total int32) error {
	request := &controllerpb.CreatePartitionsRequest{Topics: []*controllerpb.CreatePartitionsTopic{{Name: name, Count: total}}}
	response := new(controllerpb.CreatePartitionsResponse)
	_, err := changeOne(ctx, c, controllerpb.OperatorApi_CreatePartitions_FullMethodName, request, response, response.GetTopics)
	return err
}

// ConfigureTopic sets and removes configs of a topic in one step. Other configs stay unchanged.
func (c *Client) ConfigureTopic(ctx context.Context, name string, set map[string]string, unset ...string) error {
	topic := &controllerpb.AlterableResource{Type: metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, Name: name}
	for _, key := range slices.Sorted(maps.Keys(set)) {
		topic.Changes = append(topic.Changes, &controllerpb.ConfigChange{Name: key, Operation: controllerpb.ConfigOperation_CONFIG_OPERATION_SET, Value: new(set[key])})
	}
	for _, key := range unset {
		topic.Changes = append(topic.Changes, &controllerpb.ConfigChange{Name: key, Operation: controllerpb.ConfigOperation_CONFIG_OPERATION_DELETE})
	}
	request := &controllerpb.AlterConfigsRequest{Resources: []*controllerpb.AlterableResource{topic}}
	response := new(controllerpb.AlterConfigsResponse)
	_, err := changeOne(ctx, c, controllerpb.OperatorApi_AlterConfigs_FullMethodName, request, response, response.GetResources)
	return err
}

// DescribeTopic returns a topic with its configs and partitions. It contains every change that was committed before the
// call. For a topic that does not exist, the error is a [*Refusal] with UNKNOWN_TOPIC_OR_PARTITION.
func (c *Client) DescribeTopic(ctx context.Context, name string) (topic *controllerpb.TopicDescription, err error) {
	err = c.Do(ctx, RepeatAlways, func(ctx context.Context, cc grpc.ClientConnInterface) error {
		stream, err := controllerpb.NewReaderApiClient(cc).DescribeTopics(ctx, &controllerpb.DescribeTopicsRequest{Names: []string{name}})
		if err != nil {
			return err
		}
		first, err := stream.Recv() // a topic is never split
		if err != nil {
			return err
		}
		if len(first.GetTopics()) == 0 {
			return &Refusal{
				Code:    controllerpb.ErrorCode_ERROR_CODE_UNKNOWN_TOPIC_OR_PARTITION,
				Message: fmt.Sprintf("no topic has the name %q: `quorate topic list` shows all", controllerpb.Echo(name)),
			}
		}
		topic = first.GetTopics()[0]
		return nil
	})
	return topic, err
}

// itemResult is the result for one item of a request.
type itemResult interface{ GetError() *controllerpb.Error }

// changeOne sends a change with one item, and returns the item's result or its error as a [*Refusal]. results returns the
// list in response. A refusal of a repetition does not show what happened to the first attempt, so its outcome is unknown.
func changeOne[R itemResult](ctx context.Context, c *Client, method string, request, response any, results func() []R) (result R, err error) {
	repeat, mayBeApplied := mayRepeat(method, request), false
	err = c.Do(ctx, repeat, func(ctx context.Context, cc grpc.ClientConnInterface) error {
		err := cc.Invoke(ctx, method, request, response)
		r, refused := AsRefusal(err)
		if repeat != RepeatAlways && (refused && r.OutcomeUnknown || isTransport(err) && wasSent(ctx)) {
			mayBeApplied = true
		}
		return err
	})
	if r, refused := AsRefusal(err); refused && mayBeApplied {
		r.OutcomeUnknown = true
	}
	if err != nil {
		return result, err
	}
	if len(results()) != 1 {
		return result, errors.Join(ErrOutcomeUnknown, fmt.Errorf("client: the response has %d results for one item", len(results())))
	}
	result = results()[0]
	if e := result.GetError(); e.GetCode() != controllerpb.ErrorCode_ERROR_CODE_UNSPECIFIED {
		return result, &Refusal{Code: e.GetCode(), Message: e.GetMessage(), OutcomeUnknown: mayBeApplied}
	}
	return result, nil
}

// randomUUID returns a UUID of version 4 whose text does not begin with a dash, as Kafka's tools expect.
func randomUUID() (id image.UUID) {
	for id.IsZero() || id.String()[0] == '-' {
		_, _ = rand.Read(id[:]) // never fails
		id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	}
	return id
}
