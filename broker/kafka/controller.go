package kafka

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Controller is the backend of a server that runs on a controller (KIP-919). Such a server needs only Metadata, Settings
// and Admin of its [Backend]. Its listeners return connections that have completed their TLS handshake.
type Controller struct {
	// Active returns the active controller, or nil if none is known.
	Active func() *controllerpb.ActiveController
	// HasLoaded reports whether the controller has caught up with the quorum since its start.
	HasLoaded func() bool
	// APIs are the APIs that only brokers use.
	APIs []API
}

// API is an API of a controller that only brokers use. Its requests need the right CLUSTER_ACTION, and have no quotas.
type API struct {
	Key kmsg.Key
	// Min and Max are the lowest and the highest version that are served.
	Min, Max int16
	// Serve returns the response. It may block, and the connection is not read meanwhile. ctx ends with the
	// connection, and all its requests have the same Done channel. An error is sent for the whole request, under the same rules as an error of [Admin].
	Serve func(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
}

// controllerKeys are the APIs of brokers that controllers serve too.
var controllerKeys = []kmsg.Key{
	kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.DescribeCluster,
	kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
	kmsg.ElectLeaders, kmsg.AlterPartitionAssignments, kmsg.ListPartitionReassignments, kmsg.UpdateFeatures, kmsg.UnregisterBroker,
	kmsg.DescribeACLs, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.DescribeClientQuotas, kmsg.AlterClientQuotas,
	kmsg.DescribeUserSCRAMCredentials, kmsg.AlterUserSCRAMCredentials, kmsg.DescribeQuorum, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter,
	kmsg.UnregisterController,
}

// tableFor returns the APIs of a controller, or of a broker if c is nil.
func tableFor(c *Controller) table {
	all := newTable()
	if c == nil {
		return all
	}
	t := table{entries: slices.DeleteFunc(all.entries, func(e entry) bool { return !slices.Contains(controllerKeys, kmsg.Key(e.key)) })}
	t.entries = append(t.entries, brokersOnly(kmsg.Envelope, 0, 0, (*Server).envelope))
	for _, api := range c.APIs {
		t.entries = append(t.entries, brokersOnly(api.Key, api.Min, api.Max, api.handle))
	}
	slices.SortFunc(t.entries, func(a, b entry) int { return int(a.key - b.key) })
	for i := range t.entries {
		t.byKey[t.entries[i].key] = &t.entries[i]
	}
	return t
}

// brokersOnly returns the entry of an API that only brokers may use. The right is checked even if the API has no row in
// the table of rights, which then refuses every user.
func brokersOnly(key kmsg.Key, min, max int16, handle handler) entry {
	row := key.Name()
	if key == kmsg.Fetch {
		row = security.FetchMetadata
	}
	return entry{key: int16(key), name: key.Name(), min: min, max: max, advertisedMin: min, serial: true, ofBrokers: true,
		handle: func(s *Server, r *request) {
			im := s.backend.Metadata.Image()
			r.guard = guard{Access: s.cfg.Authorizer.Access(im, r.caller, row), s: s, r: r, im: im}
			switch {
			case !r.guard.Allows(acl.ClusterAction, acl.Cluster, acl.ClusterName) && !s.backend.Controller.HasLoaded():
				// The ACL may be missing here only for now, and a Kafka broker ends its process after a refused Fetch.
				s.warnOf(r, "this controller has not loaded the ACLs yet")
				r.hangUp(reasonLoading)
			case r.guard.whole(r.guard.Admit()):
				handle(s, r)
			}
		}}
}

// handle runs on the goroutine that reads the connection. So heartbeats never wait for the limit of forwarded requests,
// which users can reach.
func (api API) handle(s *Server, r *request) {
	resp, err := api.Serve(security.WithCaller(r.ctx, r.caller), r.body)
	if err != nil {
		resp = refusal(r.body, s.forwardError(err))
	}
	resp.SetVersion(r.version)
	r.reply(resp)
}

// forwardError is like the function forwardError. But a controller that is not active and has changed nothing returns
// NOT_CONTROLLER, so that the client repeats the request at the active controller.
func (s *Server) forwardError(err error) error {
	code, _ := controllerpb.CodeOf(err)
	if s.backend.Controller != nil && code == controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER && !errors.Is(err, client.ErrOutcomeUnknown) {
		return kerr.NotController
	}
	return forwardError(err)
}

// describeControllers adds the registered controllers to a DescribeCluster response. The controller id is -1 during an
// election.
func (s *Server) describeControllers(resp *kmsg.DescribeClusterResponse) {
	if active := s.backend.Controller.Active(); active != nil {
		resp.ControllerID = active.GetNodeId()
	}
	for c := range s.backend.Metadata.Image().Controllers() {
		for _, l := range c.Listeners {
			if l.Name == "GRPC" {
				b := kmsg.NewDescribeClusterResponseBroker()
				b.NodeID, b.Host, b.Port = int32(c.ID), l.Host, int32(l.Port)
				resp.Brokers = append(resp.Brokers, b)
			}
		}
	}
}
