package chaos

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/grpc"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	// retryPause is the pause before Kafka clients repeat a failed request, and between two checks of a condition.
	retryPause = 50 * time.Millisecond
	// metadataAge is the age at which Kafka clients may read the metadata again.
	metadataAge = 200 * time.Millisecond
)

// Client returns a Kafka client for the cluster. It finds new leaders quickly.
func (a Access) Client(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(a.options(opts)...)
}

func (a Access) options(opts []kgo.Opt) []kgo.Opt {
	network := a.TLS.Network(a.Network, certs.AnyHost)
	if a.SASL != nil {
		opts = append([]kgo.Opt{kgo.SASL(a.SASL)}, opts...)
	}
	return append([]kgo.Opt{
		kgo.SeedBrokers(a.Kafka...),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return network.Dial(ctx, address) }),
		kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(metadataAge),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }),
	}, opts...)
}

// controllers returns a client for the active controller.
func (a Access) controllers() (*client.Client, error) {
	return client.New(client.Config{Network: a.Network, Controllers: a.Controllers, ClusterID: a.ClusterID, TLS: a.TLS})
}

// pace waits until a client may take its next step. It returns false if ctx has ended.
func (a Access) pace(ctx context.Context) bool {
	if a.Pace != nil {
		a.Pace(ctx)
	}
	return ctx.Err() == nil
}

// sharedClients are the clients for the short requests of checks.
type sharedClients struct {
	kafka       *kgo.Client
	controllers *client.Client
}

// Share returns an Access whose checks reuse their connections until release is called.
func (a Access) Share() (shared Access, release func(), err error) {
	if a.shared != nil {
		return a, func() {}, nil
	}
	s := &sharedClients{}
	if s.controllers, err = a.controllers(); err != nil {
		return a, nil, err
	}
	if s.kafka, err = a.Client(); err != nil {
		return a, nil, errors.Join(err, s.controllers.Close())
	}
	a.shared = s
	return a, func() { s.kafka.Close(); _ = s.controllers.Close() }, nil
}

// describe returns the topics with these names, or all topics if no name is given.
func describe(ctx context.Context, c *client.Client, names ...string) (topics []*controllerpb.TopicDescription, err error) {
	err = c.Do(ctx, client.RepeatAlways, func(ctx context.Context, cc grpc.ClientConnInterface) error {
		topics = nil
		stream, err := controllerpb.NewReaderApiClient(cc).DescribeTopics(ctx, &controllerpb.DescribeTopicsRequest{Names: names})
		for err == nil {
			var part *controllerpb.DescribeTopicsResponse
			part, err = stream.Recv()
			topics = append(topics, part.GetTopics()...)
		}
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return err
	})
	return topics, err
}

// poll calls check repeatedly until it returns nil or ctx ends. It returns the last error of check.
func poll(ctx context.Context, check func(context.Context) error) error {
	pause := time.NewTicker(retryPause)
	defer pause.Stop()
	var last error
	for {
		err := check(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || last == nil {
			last = err // an error after the end of ctx hides the reason for which check failed before
		}
		select {
		case <-ctx.Done():
			return last
		case <-pause.C:
		}
	}
}

// Synced reports whether flush.messages is 1 for the topics that do not set it, see [Schedule.Synced].
func (a Access) Synced(ctx context.Context) (synced bool, err error) {
	c, err := a.Client()
	if err != nil {
		return false, err
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	brokers, err := admin.ListBrokers(ctx)
	if err != nil {
		return false, err
	}
	described, err := admin.DescribeBrokerConfigs(ctx, brokers.NodeIDs()...)
	for _, broker := range described {
		if broker.Err != nil || !slices.ContainsFunc(broker.Configs, func(c kadm.Config) bool { return c.Key == "log.flush.interval.messages" && c.MaybeValue() == "1" }) {
			return false, broker.Err
		}
	}
	return len(described) > 0, err
}
