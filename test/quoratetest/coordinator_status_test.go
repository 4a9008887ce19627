package quoratetest_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/internal/waittest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/test/quoratetest"
)

// A node with both roles reports the problems of its coordinators, as a broker without a controller does.
func TestEveryKindOfNodeReportsItsCoordinators(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newServers(t, underLoad(quoratetest.Set("offsets.topic.num.partitions", "50"))...)
		kafka := orPanic(kgo.NewClient(c.ClientOptions("")...))
		defer kafka.Close()
		admin, group := c.client(nil), "caf\xe9"
		for _, n := range c.Plan().Nodes[2:] {
			reader := controllerpb.NewReaderApiClient(orPanic(admin.Conn(grpcOf(n.Name()))))
			waittest.For(t, time.Minute, n.Name()+" coordinates a group that is too large", func() error {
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
