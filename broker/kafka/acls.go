package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/acl"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// checkACLsEnforced returns SECURITY_DISABLED if this broker enforces no ACLs, as Kafka does. Otherwise a tool would
// report an ACL that protects nothing.
func (s *Server) checkACLsEnforced() error {
	if s.cfg.Authorizer != nil {
		return nil
	}
	return &wireError{code: kerr.SecurityDisabled, text: "No Authorizer is configured: set super.users on all nodes to enforce ACLs"}
}

// describeACLs returns the ACLs that a filter selects in this broker's image, grouped by resource pattern. An invalid
// filter gets INVALID_REQUEST.
func (s *Server) describeACLs(r *request) {
	req := r.body.(*kmsg.DescribeACLsRequest)
	filter := acl.Filter{
		Type: acl.ResourceType(req.ResourceType), Name: req.ResourceName, Pattern: acl.PatternType(req.ResourcePatternType),
		Principal: req.Principal, Host: req.Host, Operation: acl.Operation(req.Operation), Permission: acl.Permission(req.PermissionType),
	}
	r.replyBy(func() kmsg.Response {
		resp := response[*kmsg.DescribeACLsResponse](r)
		if err := s.checkACLsEnforced(); err != nil {
			resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
			return resp
		}
		if err := filter.Check(); err != nil {
			resp.ErrorCode, resp.ErrorMessage = kerr.InvalidRequest.Code, messageOf(err)
			return resp
		}
		positions := map[acl.Entry]int{}
		for e := range s.backend.Metadata.Image().ACLs().Matching(filter) {
			pattern := acl.Entry{Type: e.Type, Name: e.Name, Pattern: e.Pattern}
			if _, ok := positions[pattern]; !ok {
				positions[pattern] = len(resp.Resources)
				resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
					ResourceType: kmsg.ACLResourceType(e.Type), ResourceName: e.Name, ResourcePatternType: kmsg.ACLResourcePatternType(e.Pattern),
				})
			}
			resource := &resp.Resources[positions[pattern]]
			resource.ACLs = append(resource.ACLs, kmsg.DescribeACLsResponseResourceACL{
				Principal: e.Principal, Host: e.Host, Operation: kmsg.ACLOperation(e.Operation), PermissionType: kmsg.ACLPermissionType(e.Permission),
			})
		}
		return resp
	})
}

// createACLs forwards new ACLs to the active controller, which checks them (see forwardSecurity).
func (s *Server) createACLs(r *request) {
	ask := &controllerpb.CreateAclsRequest{RequestId: newRequestID(s.backend.Metadata.BrokerID())}
	for _, c := range r.body.(*kmsg.CreateACLsRequest).Creations {
		ask.Acls = append(ask.Acls, image.ACLRecord(acl.Entry{
			Type: acl.ResourceType(c.ResourceType), Name: c.ResourceName, Pattern: acl.PatternType(c.ResourcePatternType),
			Principal: c.Principal, Host: c.Host, Operation: acl.Operation(c.Operation), Permission: acl.Permission(c.PermissionType),
		}))
	}
	reply := func(results []*controllerpb.ItemResult, failure error) {
		resp := response[*kmsg.CreateACLsResponse](r)
		for i := range ask.Acls {
			err := itemResult(i, results, failure)
			resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{ErrorCode: codeOf(err), ErrorMessage: messageOf(err)})
		}
		r.reply(resp)
	}
	if err := s.checkACLsEnforced(); err != nil {
		reply(nil, err)
		return
	}
	forwardSecurity(s, r, ask, s.backend.Admin.CreateAcls, reply)
}

// deleteACLs forwards filters to the active controller, and returns the ACLs that it has removed for each filter (see
// forwardSecurity).
func (s *Server) deleteACLs(r *request) {
	ask := &controllerpb.DeleteAclsRequest{RequestId: newRequestID(s.backend.Metadata.BrokerID())}
	for _, f := range r.body.(*kmsg.DeleteACLsRequest).Filters {
		ask.Filters = append(ask.Filters, image.ACLFilterMessage(acl.Filter{
			Type: acl.ResourceType(f.ResourceType), Name: f.ResourceName, Pattern: acl.PatternType(f.ResourcePatternType),
			Principal: f.Principal, Host: f.Host, Operation: acl.Operation(f.Operation), Permission: acl.Permission(f.PermissionType),
		}))
	}
	reply := func(results []*controllerpb.DeleteAclsResult, failure error) {
		resp := response[*kmsg.DeleteACLsResponse](r)
		for i := range ask.Filters {
			err := itemResult(i, results, failure)
			resp.Results = append(resp.Results, kmsg.DeleteACLsResponseResult{ErrorCode: codeOf(err), ErrorMessage: messageOf(err)})
			if err != nil {
				continue
			}
			for _, a := range results[i].GetAcls() {
				resp.Results[i].MatchingACLs = append(resp.Results[i].MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
					ResourceType: kmsg.ACLResourceType(a.ResourceType), ResourceName: a.ResourceName, ResourcePatternType: kmsg.ACLResourcePatternType(a.PatternType),
					Principal: a.Principal, Host: a.Host, Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission),
				})
			}
		}
		r.reply(resp)
	}
	if err := s.checkACLsEnforced(); err != nil {
		reply(nil, err)
		return
	}
	forwardSecurity(s, r, ask, s.backend.Admin.DeleteAcls, reply)
}
