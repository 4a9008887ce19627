package node_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/quorumtest"
)

// A node with both roles reports the problems of its coordinators, as a broker without a controller does.
func TestEveryKindOfNodeReportsItsCoordinators(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTLSCluster(t, "")
		kafka := orPanic(kgo.NewClient(kgo.SeedBrokers("n1"+kafkaPort),
			kgo.Dialer(func(_ context.Context, _, address string) (net.Conn, error) { return c.dial(nil, address) })))
		defer kafka.Close()
		admin, group := c.client(nil), "caf\xe9"
		for _, n := range c.nodes[2:] {
			reader := controllerpb.NewReaderApiClient(orPanic(admin.Conn(n.host + grpcPort)))
			quorumtest.Eventually(t, n.host+" coordinates a group that is too large", func() error {
				group += "x"
				_, err := (&kmsg.JoinGroupRequest{Group: group, SessionTimeoutMillis: 10_000, ProtocolType: "consumer",
					Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: make([]byte, 1<<20)}}}).RequestWith(t.Context(), kafka)
				problems := orPanic(reader.NodeStatus(t.Context(), &controllerpb.NodeStatusRequest{})).GetCoordinatorProblems()
				if len(problems) == 0 || !strings.Contains(problems[0].GetReason(), `"caf\xe9x`) {
					return fmt.Errorf("problems %v, error %v", problems, err)
				}
				return nil
			})
		}
	})
}
