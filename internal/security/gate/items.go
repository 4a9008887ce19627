package gate

import (
	"errors"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// items checks the rights of a user on the single topics and configurations of a call. Handlers never receive a refused
// item, and their responses are filtered. A message type without a case in this file is refused.
type items struct {
	*security.Access
	im *image.Image
}

// items returns the checks for the newest metadata. ok is false if the call needs none.
func (c *call) items() (x items, ok bool) {
	if c.Authorizer == nil || c.caller.IsNode() || !c.rights.PerItem() {
		return x, false
	}
	if x.im = c.Image(); x.im == nil {
		x.im = image.Empty()
	}
	x.Access = c.Authorizer.Access(x.im, c.caller, c.method)
	return x, true
}

// serve runs the handler of a unary call for the allowed items of the request.
func (c *call) serve(request any, handle func() (any, error)) (any, error) {
	x, ok := c.items()
	if !ok {
		return handle()
	}
	switch r := request.(type) {
	case *controllerpb.CreateTopicsRequest:
		return each(&r.Topics, x.createdTopic, handle, func(r *controllerpb.CreateTopicsResponse) *[]*controllerpb.CreatableTopicResult { return &r.Topics })
	case *controllerpb.DeleteTopicsRequest:
		return each(&r.Topics, x.deletedTopic, handle, func(r *controllerpb.DeleteTopicsResponse) *[]*controllerpb.DeletableTopicResult { return &r.Topics })
	case *controllerpb.CreatePartitionsRequest:
		return each(&r.Topics, x.grownTopic, handle, func(r *controllerpb.CreatePartitionsResponse) *[]*controllerpb.CreatePartitionsTopicResult {
			return &r.Topics
		})
	case *controllerpb.AlterConfigsRequest:
		return each(&r.Resources, x.alteredConfig, handle, func(r *controllerpb.AlterConfigsResponse) *[]*controllerpb.AlterableResourceResult {
			return &r.Resources
		})
	case *controllerpb.DescribeConfigsRequest:
		return each(&r.Resources, x.describedConfig, handle, func(r *controllerpb.DescribeConfigsResponse) *[]*controllerpb.ConfigResourceDescription {
			return &r.Resources
		})
	}
	return handle()
}

// each calls handle while a list of the request contains only the allowed items. Then it inserts the results for the
// refused items into the response, in the order of the request. refuse returns nil for an allowed item.
//
// The handler runs even if no item is allowed. So a controller that is not active, and may have old ACLs, redirects the
// caller instead of refusing.
func each[Item, Result, Response any](list *[]Item, refuse func(Item) *Result, handle func() (any, error), resultsOf func(Response) *[]*Result) (any, error) {
	all := *list
	refused := make([]*Result, len(all))
	*list = nil
	for i, item := range all {
		if refused[i] = refuse(item); refused[i] == nil {
			*list = append(*list, item)
		}
	}
	response, err := handle()
	if err != nil {
		return nil, err // the handler may still use the request, so the list is not restored
	}
	results := resultsOf(response.(Response))
	handled := *results
	*list, *results = all, nil
	for _, result := range refused {
		if result == nil && len(handled) > 0 {
			result, handled = handled[0], handled[1:]
		}
		if result != nil {
			*results = append(*results, result)
		}
	}
	return response, nil
}

// check is [security.Access.Check] with the error in the form of a response.
func (x items) check(t acl.ResourceType, name string) *controllerpb.Error {
	if refused, ok := errors.AsType[*controllerpb.RefusedError](x.Check(t, name)); ok {
		return refused.Err
	}
	return nil
}

// topicByID returns the name of a topic. ok is false if the id is invalid or unknown.
func (x items) topicByID(id []byte) (name string, ok bool) {
	if uuid, err := image.UUIDFrom(id); err == nil {
		if t, ok := x.im.TopicByID(uuid); ok {
			return t.Name(), true
		}
	}
	return "", false
}

// checkID checks a topic by its id. It also refuses an unknown id, because the handler could find it in newer metadata.
func (x items) checkID(id []byte) *controllerpb.Error {
	if name, ok := x.topicByID(id); ok {
		return x.check(acl.Topic, name)
	}
	return controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_UNKNOWN_TOPIC_ID, "no topic has this id: `quorate topic list` shows all")
}

func (x items) createdTopic(t *controllerpb.CreatableTopic) *controllerpb.CreatableTopicResult {
	if e := x.check(acl.Topic, t.GetName()); e != nil {
		return &controllerpb.CreatableTopicResult{Name: t.GetName(), Error: e}
	}
	return nil
}

func (x items) deletedTopic(t *controllerpb.DeletableTopic) *controllerpb.DeletableTopicResult {
	var e *controllerpb.Error
	if t.Name != nil {
		e = x.check(acl.Topic, t.GetName()) // the handler rejects a name together with an id
	} else {
		e = x.checkID(t.GetTopicId())
	}
	if e != nil {
		return &controllerpb.DeletableTopicResult{Name: t.Name, TopicId: t.GetTopicId(), Error: e}
	}
	return nil
}

func (x items) grownTopic(t *controllerpb.CreatePartitionsTopic) *controllerpb.CreatePartitionsTopicResult {
	if e := x.check(acl.Topic, t.GetName()); e != nil {
		return &controllerpb.CreatePartitionsTopicResult{Name: t.GetName(), Error: e}
	}
	return nil
}

func (x items) alteredConfig(r *controllerpb.AlterableResource) *controllerpb.AlterableResourceResult {
	if e := x.check(security.ConfigResource(r.GetType(), r.GetName())); e != nil {
		return &controllerpb.AlterableResourceResult{Type: r.GetType(), Name: r.GetName(), Error: e}
	}
	return nil
}

func (x items) describedConfig(r *controllerpb.ConfigResource) *controllerpb.ConfigResourceDescription {
	if e := x.check(security.ConfigResource(r.GetType(), r.GetName())); e != nil {
		return &controllerpb.ConfigResourceDescription{Type: r.GetType(), Name: r.GetName(), Error: e}
	}
	return nil
}

// checkNames refuses a whole request if it names a forbidden topic and the response has no field for this error. The
// result does not depend on whether the topic exists.
func (c *call) checkNames(request any) error {
	x, ok := c.items()
	if !ok {
		return nil
	}
	var names []string
	switch r := request.(type) {
	case *controllerpb.DescribeTopicsRequest:
		names = r.GetNames()
	case *controllerpb.ListReassignmentsRequest:
		names = r.GetTopics()
	case *controllerpb.ListDeletionsRequest, *controllerpb.CheckStopRequest, *brokerpb.DescribeReplicasRequest: // see filter
	case *controllerpb.CreateTopicsRequest, *controllerpb.DeleteTopicsRequest, *controllerpb.CreatePartitionsRequest,
		*controllerpb.AlterConfigsRequest, *controllerpb.DescribeConfigsRequest: // see serve
	default:
		return c.refuse(notAuthorized, "method %s has no check for its items", c.method)
	}
	for _, name := range names {
		if e := x.check(acl.Topic, name); e != nil {
			return statusOf(controllerpb.NewError(e.GetCode(), "topic %q: %s", name, controllerpb.Sentence(e.GetMessage())))
		}
	}
	return nil
}

// filter removes what the caller may not see from a response. request is nil for a stream.
func (c *call) filter(request, response any) {
	x, ok := c.items()
	if !ok {
		return
	}
	switch r := response.(type) {
	case *controllerpb.CreateTopicsResponse:
		for _, t := range r.GetTopics() {
			if !x.Allows(acl.DescribeConfigs, acl.Topic, t.GetName()) {
				t.Configs = nil
			}
			other, collides := x.im.CollidingTopic(t.GetName())
			if collides && t.GetError().GetCode() == controllerpb.ErrorCode_ERROR_CODE_INVALID_TOPIC_EXCEPTION && !x.Allows(acl.Describe, acl.Topic, other) {
				t.Error.Message = "the name is not available: choose another name"
			}
		}
	case *controllerpb.DescribeTopicsResponse:
		r.Topics = visible(x, r.Topics, (*controllerpb.TopicDescription).GetName)
		for _, t := range r.Topics {
			if !x.Allows(acl.DescribeConfigs, acl.Topic, t.GetName()) {
				t.Configs = nil
			}
		}
	case *controllerpb.ListReassignmentsResponse:
		r.Reassignments = visible(x, r.Reassignments, (*controllerpb.Reassignment).GetTopic)
	case *controllerpb.ListDeletionsResponse:
		r.Topics = visible(x, r.Topics, (*controllerpb.DeletingTopic).GetName)
	case *controllerpb.CheckStopResponse: // the total still includes hidden partitions, so a harmful stop never appears safe
		r.Harms = visible(x, r.Harms, (*controllerpb.StopHarm).GetTopic)
	case *brokerpb.DescribeReplicasResponse:
		asked, _ := request.(*brokerpb.DescribeReplicasRequest)
		x.filterReplicas(asked, r)
	}
}

func visible[T any](x items, list []T, topic func(T) string) []T {
	return slices.DeleteFunc(list, func(item T) bool { return !x.Sees(acl.Topic, topic(item)) })
}

// filterReplicas replaces forbidden replicas by errors if the request names them. Otherwise it omits them. The replicas
// of an unknown topic are visible only to callers whose right does not depend on the name.
func (x items) filterReplicas(request *brokerpb.DescribeReplicasRequest, r *brokerpb.DescribeReplicasResponse) {
	topic := func(h *brokerpb.HeldReplica) string { name, _ := x.topicByID(h.GetTopicId()); return name }
	if len(request.GetPartitions()) == 0 || request.GetFailing() {
		r.Replicas = visible(x, r.Replicas, topic)
		return
	}
	for i, h := range r.Replicas {
		if e := x.check(acl.Topic, topic(h)); e != nil {
			r.Replicas[i] = &brokerpb.HeldReplica{TopicId: h.GetTopicId(), Partition: h.GetPartition(), Error: e}
		}
	}
}
