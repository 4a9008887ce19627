package main

import (
	"context"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/internal/client/clienttest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func TestStatus(t *testing.T) {
	w := newWorld(t)
	topic := orders()
	topic.Partitions = topic.Partitions[1:] // the response of a controller to a request for unhealthy partitions
	healthy := true
	w.handle(func(h *clienttest.Handlers) {
		h.ListReassignments = func(context.Context, *controllerpb.ListReassignmentsRequest) (*controllerpb.ListReassignmentsResponse, error) {
			return &controllerpb.ListReassignmentsResponse{MetadataOffset: 20}, nil
		}
		h.DescribeTopics = describing()
	})
	disk := func(c *clienttest.Controller, id int32, free int64) {
		s, _ := c.NodeStatus(t.Context(), nil)
		s = proto.Clone(s).(*controllerpb.NodeStatusResponse)
		s.NodeId, s.DiskSizeBytes, s.DiskFreeBytes = id, 100<<30, free
		c.Set(s)
	}
	for i, b := range w.brokers {
		disk(b, int32(i+1), 60<<30)
	}
	w.golden(t, "status.txt", func(t *testing.T, what string) {
		switch what {
		case "all controllers answer":
			third := clienttest.Start(t, clienttest.Handlers{})
			active, _ := w.active.NodeStatus(t.Context(), nil)
			status := proto.Clone(active).(*controllerpb.NodeStatusResponse)
			status.Members[2].GrpcAddress = third.Address
			w.active.Set(status)
			other := proto.Clone(status).(*controllerpb.NodeStatusResponse)
			other.NodeId, other.DirectoryId, other.State = 1003, id16(3), "follower"
			third.Set(other)
		case "broker 3 dies and the disk of broker 2 fills":
			healthy = false
			w.fenced[3] = true
			disk(w.brokers[1], 2, 2<<30)
			w.handle(func(h *clienttest.Handlers) { h.DescribeTopics = describing(topic) })
		case "the disk of controller 1001 fills":
			disk(w.active, 1001, 1<<30)
		case "controller 1001 and two brokers have insecure listeners":
			for c, name := range map[*clienttest.Controller]string{w.active: "RAFT", w.brokers[0]: "KAFKA", w.brokers[1]: "KAFKA"} {
				s, _ := c.NodeStatus(t.Context(), nil)
				s = proto.CloneOf(s)
				s.Listeners = []*controllerpb.ListenerStatus{{Name: name, Insecure: true}, {Name: "GRPC", SecurityProtocol: "PERMISSIVE"}}
				c.Set(s)
			}
		default:
			t.Fatal(what)
		}
	})
	if healthy {
		t.Error("nothing needs attention in the transcript")
	}
}
