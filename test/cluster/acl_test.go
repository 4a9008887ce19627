package cluster_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/test/cluster"
)

// When a command that changes ACLs returns, each broker enforces the change or is fenced. ACLs that deny everything to
// all users do not affect the nodes, and a super user can delete them.
func TestDenyHoldsOnEveryBroker(t *testing.T) {
	t.Parallel()
	c := &secureDev{Cluster: cluster.Start(t, cluster.Options{Controllers: 1, Brokers: 3, Secure: true})}
	alice := c.kafka(t, identity{user: dev.Alice, password: strings.TrimSpace(textOf(t, c.Dir, "alice", "password"))})
	expect := func(want error, brokers ...int) {
		t.Helper()
		for _, id := range brokers {
			resp, err := alice.Broker(id).RetriableRequest(t.Context(), &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}})
			noError(t, err)
			if got := kerr.ErrorForCode(resp.(*kmsg.MetadataResponse).Topics[0].ErrorCode); !errors.Is(got, want) {
				t.Errorf("broker %d: %v, want %v", id, got, want)
			}
		}
	}
	c.shell(t, "quorate topic create orders && quorate acl add --principal User:alice --operation read --topic orders", "added")
	expect(nil, 1, 2, 3)

	c.Pause(t, 3)
	c.shell(t, "quorate acl add --deny --principal 'User:*' --operation all --topic '*' --on-cluster && quorate broker describe 3", " FENCED")
	expect(kerr.TopicAuthorizationFailed, 1, 2)
	c.Resume(t, 3)
	c.AwaitBroker(t, 3, "UNFENCED")
	c.SameDumps(t)
	expect(kerr.TopicAuthorizationFailed, 3)

	c.shell(t, "! quorate acl check --principal User:alice --operation read --topic orders --node 3", `rule: DENY ALL on TOPIC "*"`)
	c.shell(t, "quorate acl check --principal User:admin --operation alter --on-cluster", "rule: super user")
	c.shell(t, "quorate acl delete --principal 'User:*' && quorate metadata log", "admin from 127.0.0.1: RemoveAcl")
	expect(nil, 1, 2, 3)
}
