package forward

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/quorate/quorate/internal/security"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

var errNoResponse = errors.New("no response")

// recordingConn records the principal of each call and returns no response.
type recordingConn struct{ principals []string }

func (c *recordingConn) Invoke(ctx context.Context, _ string, _, _ any, _ ...grpc.CallOption) error {
	sent, _ := metadata.FromOutgoingContext(ctx)
	c.principals = append(c.principals, sent.Get("quorate-principal-bin")...)
	return errNoResponse
}

func (c *recordingConn) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errNoResponse
}

// Every request of a client is forwarded to the controller with the principal of that client.
func TestForwardedRequestsNameThePrincipal(t *testing.T) {
	conn := &recordingConn{}
	ad := &Admin{Operator: controllerpb.NewOperatorApiClient(conn)}
	ctx, alice := t.Context(), security.Caller{Principal: "User:alice"}
	calls := []func() error{
		func() error { _, err := ad.CreateTopics(ctx, alice, nil); return err },
		func() error { _, err := ad.DeleteTopics(ctx, alice, nil); return err },
		func() error { _, err := ad.CreatePartitions(ctx, alice, nil); return err },
		func() error { _, err := ad.AlterConfigs(ctx, alice, nil); return err },
		func() error { _, err := ad.ElectLeaders(ctx, alice, nil); return err },
		func() error { _, err := ad.AlterPartitionReassignments(ctx, alice, nil); return err },
		func() error { _, err := ad.UnregisterBroker(ctx, alice, nil); return err },
		func() error { _, err := ad.UpdateFeatures(ctx, alice, nil); return err },
		func() error { _, err := ad.CreateAcls(ctx, alice, nil); return err },
		func() error { _, err := ad.DeleteAcls(ctx, alice, nil); return err },
		func() error { _, err := ad.AlterUserScramCredentials(ctx, alice, nil); return err },
		func() error { _, err := ad.AlterClientQuotas(ctx, alice, nil); return err },
		func() error { _, err := ad.AddController(ctx, alice, nil); return err },
		func() error { _, err := ad.RemoveController(ctx, alice, nil); return err },
	}
	for i, call := range calls {
		if err := call(); !errors.Is(err, errNoResponse) {
			t.Fatalf("call %d: %v", i, err)
		}
		if len(conn.principals) != i+1 || conn.principals[i] != "User:alice" {
			t.Fatalf("call %d was made for %q", i, conn.principals)
		}
	}
}
