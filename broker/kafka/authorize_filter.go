package kafka

import (
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/acl"
)

// finish turns the response of a handler into the response for the client.
func (g *guard) finish(resp kmsg.Response) kmsg.Response {
	if g.Access == nil {
		return resp // the API or its version is not served
	}
	if g.s.cfg.Authorizer != nil && !g.answered {
		g.filter(resp)
	}
	g.addGroupOperations(resp)
	return appendItems(resp, g.refused)
}

// filter removes what the client may not see from a response. These are resources that the request does not name.
// Handlers that list topics use visibleTopics instead, which saves building the hidden part.
func (g *guard) filter(resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		for i := range resp.Topics {
			if t := &resp.Topics[i]; len(t.Configs) > 0 && !g.Allows(acl.DescribeConfigs, acl.Topic, t.Topic) {
				t.ConfigErrorCode, t.Configs, t.NumPartitions, t.ReplicationFactor = kerr.TopicAuthorizationFailed.Code, t.Configs[:0], -1, -1
			}
		}
	case *kmsg.OffsetFetchResponse:
		g.filterOffsets(resp)
		g.filterOffsetsOfGroups(resp)
	case *kmsg.ConsumerGroupDescribeResponse:
		for i := range resp.Groups {
			g.filterConsumerGroup(&resp.Groups[i])
		}
	case *kmsg.ListGroupsResponse:
		resp.Groups = slices.DeleteFunc(resp.Groups, func(group kmsg.ListGroupsResponseGroup) bool { return !g.Sees(acl.Group, group.Group) })
	case *kmsg.ListTransactionsResponse:
		resp.TransactionStates = slices.DeleteFunc(resp.TransactionStates, func(t kmsg.ListTransactionsResponseTransactionState) bool {
			return !g.Sees(acl.TransactionalID, t.TransactionalID)
		})
	case *kmsg.DescribeTransactionsResponse:
		for i, state := range resp.TransactionStates {
			resp.TransactionStates[i].Topics = slices.DeleteFunc(state.Topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
				return !g.Sees(acl.Topic, t.Topic)
			})
		}
	}
}

// visibleTopics returns the topics of an image that the client may see, ordered by name.
func (g *guard) visibleTopics(im *image.Image) iter.Seq[image.Topic] {
	return func(yield func(image.Topic) bool) {
		for t := range im.DefaultPool().Topics() {
			if g.Sees(acl.Topic, t.Name()) && !yield(t) {
				return
			}
		}
	}
}

// filterOffsets checks the topics in an OffsetFetch response before version 8. If the client has requested all topics,
// forbidden ones are omitted. Otherwise their partitions have an error and no offset.
func (g *guard) filterOffsets(resp *kmsg.OffsetFetchResponse) {
	all := g.r.body.(*kmsg.OffsetFetchRequest).Topics == nil
	resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.OffsetFetchResponseTopic) bool {
		if all {
			return !g.Sees(acl.Topic, t.Topic)
		}
		if err := g.topic(t.Topic); err != nil {
			for i, p := range t.Partitions {
				t.Partitions[i] = kmsg.OffsetFetchResponseTopicPartition(refusedOffset(p.Partition, err))
			}
		}
		return false
	})
}

// filterOffsetsOfGroups is filterOffsets for the versions with several groups.
func (g *guard) filterOffsetsOfGroups(resp *kmsg.OffsetFetchResponse) {
	all := map[string]bool{}
	for _, group := range g.r.body.(*kmsg.OffsetFetchRequest).Groups {
		all[group.Group] = all[group.Group] || group.Topics == nil
	}
	for i, group := range resp.Groups {
		resp.Groups[i].Topics = slices.DeleteFunc(group.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool {
			if all[group.Group] {
				return t.Topic == "" || !g.Sees(acl.Topic, t.Topic) // a topic has no name if a repetition of the group gave its id
			}
			if err := g.topicOrID(t.Topic, t.TopicID); err != nil {
				for k, p := range t.Partitions {
					t.Partitions[k] = refusedOffset(p.Partition, err)
				}
			}
			return false
		})
	}
}

func refusedOffset(partition int32, err error) kmsg.OffsetFetchResponseGroupTopicPartition {
	return kmsg.OffsetFetchResponseGroupTopicPartition{Partition: partition, Offset: -1, LeaderEpoch: -1, Metadata: new(""), ErrorCode: codeOf(err)}
}

// filterConsumerGroup replaces the description of a group by an error if an assignment contains a forbidden topic, as
// Kafka does. Otherwise it omits forbidden topics from the subscriptions.
func (g *guard) filterConsumerGroup(group *kmsg.ConsumerGroupDescribeResponseGroup) {
	for i, m := range group.Members {
		for _, t := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) {
			if err := g.topic(t.Topic); err != nil {
				*group = kmsg.ConsumerGroupDescribeResponseGroup{Group: group.Group, ErrorCode: codeOf(err), ErrorMessage: messageOf(err)}
				group.Default()
				return
			}
		}
		// The coordinator's state shares the list.
		group.Members[i].SubscribedTopics = slices.DeleteFunc(slices.Clone(m.SubscribedTopics), func(name string) bool { return !g.Sees(acl.Topic, name) })
	}
}

// addGroupOperations adds the client's operations to the descriptions of groups if the client requests them (KIP-430).
func (g *guard) addGroupOperations(resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.DescribeGroupsResponse:
		for i, group := range resp.Groups {
			if group.ErrorCode == 0 && g.r.body.(*kmsg.DescribeGroupsRequest).IncludeAuthorizedOperations {
				resp.Groups[i].AuthorizedOperations = g.Operations(acl.Group, group.Group)
			}
		}
	case *kmsg.ConsumerGroupDescribeResponse:
		for i, group := range resp.Groups {
			if group.ErrorCode == 0 && g.r.body.(*kmsg.ConsumerGroupDescribeRequest).IncludeAuthorizedOperations {
				resp.Groups[i].AuthorizedOperations = g.Operations(acl.Group, group.Group)
			}
		}
	}
}

// clusterOperations returns the client's operations on the cluster, or none if the client may not describe the cluster.
func (g *guard) clusterOperations() int32 {
	if !g.Allows(acl.Describe, acl.Cluster, acl.ClusterName) {
		return 0
	}
	return g.Operations(acl.Cluster, acl.ClusterName)
}
