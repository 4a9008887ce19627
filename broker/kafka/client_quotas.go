package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// describeClientQuotas returns the quotas of the entities that a filter selects in this broker's image (KIP-546). An
// invalid filter gets INVALID_REQUEST.
func (s *Server) describeClientQuotas(r *request) {
	r.replyBy(func() kmsg.Response {
		resp := response[*kmsg.DescribeClientQuotasResponse](r)
		matches, err := quotaFilter(r.body.(*kmsg.DescribeClientQuotasRequest))
		if err != nil {
			resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
			return resp
		}
		resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{} // Java clients fail on a null list
		var last image.QuotaEntity
		for id, value := range s.backend.Metadata.Image().ClientQuotas() {
			if !matches(id.Entity) {
				continue
			}
			if id.Entity != last {
				var entry kmsg.DescribeClientQuotasResponseEntry
				for _, p := range id.Entity.Parts() {
					entry.Entity = append(entry.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: p.Type, Name: p.Name})
				}
				resp.Entries, last = append(resp.Entries, entry), id.Entity
			}
			entry := &resp.Entries[len(resp.Entries)-1]
			entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: id.Key, Value: value})
		}
		return resp
	})
}

// quotaFilter returns a function that reports whether the request selects an entity. The entity must have a matching part
// for each component of the request. If the request is strict, the entity must have no other part.
func quotaFilter(req *kmsg.DescribeClientQuotasRequest) (func(image.QuotaEntity) bool, error) {
	var parts []*metadatapb.QuotaEntityPart
	anyName := map[string]bool{}
	for _, c := range req.Components {
		if c.MatchType < kmsg.QuotasMatchTypeExact || c.MatchType > kmsg.QuotasMatchTypeAny || (c.MatchType == kmsg.QuotasMatchTypeExact) != (c.Match != nil) {
			return nil, invalidRequest("match type %d does not fit the name: use 0 (exact) with a name, or 1 (default) or 2 (any) without one", c.MatchType)
		}
		parts = append(parts, &metadatapb.QuotaEntityPart{Type: c.EntityType, Name: c.Match})
		anyName[c.EntityType] = c.MatchType == kmsg.QuotasMatchTypeAny
	}
	wanted, err := image.QuotaEntityOf(parts)
	if err != nil && len(parts) > 0 {
		return nil, invalidRequest("%v", err)
	}
	matches := func(entityType string, got image.QuotaName) bool {
		if anyName[entityType] {
			return !got.IsZero()
		}
		want := *wanted.Part(entityType)
		return got == want || want.IsZero() && !req.Strict
	}
	return func(e image.QuotaEntity) bool {
		return matches(image.QuotaUser, e.User) && matches(image.QuotaClientID, e.ClientID) && matches(image.QuotaIP, e.IP)
	}, nil
}

// alterClientQuotas forwards changes of quotas to the active controller, which checks them (see forwardSecurity).
func (s *Server) alterClientQuotas(r *request) {
	req := r.body.(*kmsg.AlterClientQuotasRequest)
	ask := &controllerpb.AlterClientQuotasRequest{ValidateOnly: req.ValidateOnly, RequestId: newRequestID(s.backend.Metadata.BrokerID())}
	for _, entry := range req.Entries {
		c := &controllerpb.QuotaEntityChange{}
		for _, e := range entry.Entity {
			c.Entity = append(c.Entity, &metadatapb.QuotaEntityPart{Type: e.Type, Name: e.Name})
		}
		for _, op := range entry.Ops {
			change := &controllerpb.QuotaChange{Key: op.Key}
			if !op.Remove {
				change.Value = &op.Value
			}
			c.Changes = append(c.Changes, change)
		}
		ask.Entities = append(ask.Entities, c)
	}
	forwardSecurity(s, r, ask, s.backend.Admin.AlterClientQuotas, func(results []*controllerpb.ItemResult, failure error) {
		resp := response[*kmsg.AlterClientQuotasResponse](r)
		for i, c := range ask.Entities {
			err := itemResult(i, results, failure)
			entry := kmsg.AlterClientQuotasResponseEntry{ErrorCode: codeOf(err), ErrorMessage: messageOf(err)}
			for _, p := range c.Entity {
				entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: p.Type, Name: p.Name})
			}
			resp.Entries = append(resp.Entries, entry)
		}
		r.reply(resp)
	})
}
