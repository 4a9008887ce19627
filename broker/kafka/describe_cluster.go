package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Endpoint types in a DescribeCluster request (KIP-919).
const (
	endpointBrokers     = 1
	endpointControllers = 2
)

// describeCluster returns the cluster id, the controller id and the live brokers, like a Metadata response (KIP-700).
// It includes fenced brokers if the client requests them (KIP-1073).
//
// Errors: MISMATCHED_ENDPOINT_TYPE if the client requests controllers, and UNSUPPORTED_ENDPOINT_TYPE for an unknown
// endpoint type.
func (s *Server) describeCluster(r *request) {
	req := r.body.(*kmsg.DescribeClusterRequest)
	im := s.backend.Metadata.Image()
	resp := response[*kmsg.DescribeClusterResponse](r)
	resp.Brokers = []kmsg.DescribeClusterResponseBroker{}
	resp.ClusterID = s.backend.Metadata.ClusterID()
	if r.version >= 1 && req.EndpointType != endpointBrokers {
		ke := kerr.UnsupportedEndpointType
		if req.EndpointType == endpointControllers {
			ke = kerr.MismatchedEndpointType
		}
		text := "this listener describes brokers, endpoint type 1"
		resp.ErrorCode, resp.ErrorMessage = ke.Code, &text
		r.reply(resp)
		return
	}
	nodes := nodesOf(im, r.listener, r.version >= 2 && req.IncludeFencedBrokers)
	resp.ControllerID = s.controllerOf(nodes)
	for _, n := range nodes {
		b := kmsg.NewDescribeClusterResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack, b.IsFenced = int32(n.id), n.host, n.port, n.rack, n.fenced
		resp.Brokers = append(resp.Brokers, b)
	}
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = r.guard.clusterOperations()
	}
	r.reply(resp)
}
