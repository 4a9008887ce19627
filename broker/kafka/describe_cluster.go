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
// It includes fenced brokers if the client requests them (KIP-1073). A controller returns the controllers instead.
//
// Errors: MISMATCHED_ENDPOINT_TYPE if the client requests the other kind of node, and UNSUPPORTED_ENDPOINT_TYPE for an
// unknown endpoint type.
func (s *Server) describeCluster(r *request) {
	req := r.body.(*kmsg.DescribeClusterRequest)
	resp := response[*kmsg.DescribeClusterResponse](r)
	resp.Brokers = []kmsg.DescribeClusterResponseBroker{}
	resp.ClusterID = s.backend.Metadata.ClusterID()
	asked, text := int8(endpointBrokers), "this listener describes brokers, endpoint type 1"
	if r.version >= 1 {
		asked = req.EndpointType
	}
	resp.EndpointType = endpointBrokers
	if s.backend.Controller != nil {
		resp.EndpointType, text = endpointControllers, "this listener describes controllers, endpoint type 2: use --bootstrap-controller"
	}
	switch {
	case asked != endpointBrokers && asked != endpointControllers:
		resp.ErrorCode, resp.ErrorMessage = kerr.UnsupportedEndpointType.Code, &text
	case asked != resp.EndpointType:
		resp.ErrorCode, resp.ErrorMessage = kerr.MismatchedEndpointType.Code, &text
	case asked == endpointControllers:
		s.describeControllers(resp)
	default:
		s.describeBrokers(resp, r.listener, r.version >= 2 && req.IncludeFencedBrokers)
	}
	if resp.ErrorCode == 0 && req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = r.guard.clusterOperations()
	}
	r.reply(resp)
}

func (s *Server) describeBrokers(resp *kmsg.DescribeClusterResponse, listener string, withFenced bool) {
	nodes := nodesOf(s.backend.Metadata.Image(), listener, withFenced)
	resp.ControllerID = s.controllerOf(nodes)
	for _, n := range nodes {
		b := kmsg.NewDescribeClusterResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack, b.IsFenced = int32(n.id), n.host, n.port, n.rack, n.fenced
		resp.Brokers = append(resp.Brokers, b)
	}
}
