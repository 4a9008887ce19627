package group

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// listGroups returns the groups that match the filters for state and type. An unknown state or type matches no group.
func (s *State) listGroups(req *kmsg.ListGroupsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListGroupsResponse)
	hasState, hasType := matcher(req.StatesFilter), matcher(req.TypesFilter)
	s.groups.Ascend(func(g group) bool {
		if l := g.listing(s); hasState(l.state) && hasType(l.groupType) {
			out := kmsg.NewListGroupsResponseGroup()
			out.Group, out.ProtocolType, out.GroupState, out.GroupType = g.groupID(), l.protocolType, l.state, l.groupType
			resp.Groups = append(resp.Groups, out)
		}
		return true
	})
	return resp
}

// matcher returns a function that reports whether a filter contains a name, in any case. An empty filter matches every
// name. The filter is searched only once for each name, because it can have 200,000 items.
func matcher(filter []string) func(name string) bool {
	results := map[string]bool{}
	return func(name string) bool {
		if _, ok := results[name]; !ok {
			results[name] = len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(f, name) })
		}
		return results[name]
	}
}

// describeGroups returns the state of classic groups. A group that does not exist, or uses the new protocol, has the
// state Dead, and from version 6 also the error GROUP_ID_NOT_FOUND.
func (s *State) describeGroups(req *kmsg.DescribeGroupsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
	for _, id := range req.Groups {
		out := kmsg.NewDescribeGroupsResponseGroup()
		out.Group = id
		if g, ok := s.find(id).(*classicGroup); ok {
			g.describe(s, &out)
		} else {
			out.State = "Dead"
			if req.Version >= 6 {
				out.ErrorCode = kerr.GroupIDNotFound.Code
				out.ErrorMessage = kmsg.StringPtr("group " + id + " is not a classic group on this coordinator")
			}
		}
		resp.Groups = append(resp.Groups, out)
	}
	return resp
}
