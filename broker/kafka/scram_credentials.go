package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// describeUserScramCredentials returns the mechanisms and iteration counts of users, ordered by name (KIP-554). A null
// or empty list means all users. Errors for one user:
//   - RESOURCE_NOT_FOUND: the user has no credential.
//   - DUPLICATE_RESOURCE: the request contains the user twice.
func (s *Server) describeUserScramCredentials(r *request) {
	r.replyBy(func() kmsg.Response {
		im := s.backend.Metadata.Image()
		var users []string
		copies := map[string]int{}
		for _, u := range r.body.(*kmsg.DescribeUserSCRAMCredentialsRequest).Users {
			users = append(users, u.Name)
			copies[u.Name]++
		}
		if len(users) == 0 {
			for c := range im.ScramCredentials() {
				users = append(users, c.User)
			}
		}
		slices.Sort(users)
		resp := response[*kmsg.DescribeUserSCRAMCredentialsResponse](r)
		for _, user := range slices.Compact(users) {
			resp.Results = append(resp.Results, describeUser(im, user, copies[user]))
		}
		return resp
	})
}

// describeUser returns the result for one user. copies is how often the request contains the user.
func describeUser(im *image.Image, user string, copies int) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	result := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: user}
	switch {
	case copies > 1:
		result.ErrorCode, result.ErrorMessage = kerr.DuplicateResource.Code, new("the user occurs twice in the request: name it once")
	case !im.HasUser(user):
		result.ErrorCode, result.ErrorMessage = kerr.ResourceNotFound.Code, new("the user has no credential")
	default:
		for _, m := range image.ScramMechanisms() {
			if c, ok := im.ScramCredential(user, m); ok {
				info := kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{Mechanism: int8(m), Iterations: c.Iterations}
				result.CredentialInfos = append(result.CredentialInfos, info)
			}
		}
	}
	return result
}

// alterUserScramCredentials forwards changes of credentials to the active controller (see forwardSecurity). The response
// has one result for each user. As in Kafka, a request may contain only one change for a user.
//
// A salted password is sufficient to log in. If one arrives from another machine without TLS, nothing is changed, and
// every user gets UNACCEPTABLE_CREDENTIAL.
func (s *Server) alterUserScramCredentials(r *request) {
	req := r.body.(*kmsg.AlterUserSCRAMCredentialsRequest)
	ask := &controllerpb.AlterUserScramCredentialsRequest{RequestId: newRequestID(s.backend.Metadata.BrokerID())}
	for _, d := range req.Deletions {
		ask.Users = append(ask.Users, &controllerpb.UserChange{User: d.Name, Deletions: []metadatapb.ScramMechanism{metadatapb.ScramMechanism(d.Mechanism)}})
	}
	for _, u := range req.Upsertions {
		// The bytes are copied, because they refer to the frame, whose buffer is reused when this handler returns.
		ask.Users = append(ask.Users, &controllerpb.UserChange{User: u.Name, Passwords: []*controllerpb.ScramPassword{{
			Mechanism: metadatapb.ScramMechanism(u.Mechanism), Iterations: u.Iterations, Salt: slices.Clone(u.Salt), SaltedPassword: slices.Clone(u.SaltedPassword),
		}}})
	}
	reply := func(results []*controllerpb.ItemResult, failure error) {
		resp := response[*kmsg.AlterUserSCRAMCredentialsResponse](r)
		answered := map[string]bool{}
		for i, u := range ask.Users {
			if err := itemResult(i, results, failure); !answered[u.User] {
				answered[u.User] = true
				resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{User: u.User, ErrorCode: codeOf(err), ErrorMessage: messageOf(err)})
			}
		}
		r.reply(resp)
	}
	if len(req.Upsertions) > 0 && !r.encrypted && !r.caller.Address.IsLoopback() {
		reply(nil, refused(kerr.UnacceptableCredential.Code,
			"the request sent a password over the network without TLS: choose another password, and send it to a listener with SSL or SASL_SSL"))
		return
	}
	forwardSecurity(s, r, ask, s.backend.Admin.AlterUserScramCredentials, reply)
}
