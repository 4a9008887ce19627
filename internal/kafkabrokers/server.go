package kafkabrokers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/loglimit"
	"github.com/quorate/quorate/internal/security"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum"
)

const (
	// refusalInterval is the shortest time between two log lines with the same reason.
	refusalInterval = 30 * time.Second
	// noticesMax limits the reasons that wait for the next Fetch of their broker.
	noticesMax = 256
)

// Config contains the identity and the environment of the controller.
type Config struct {
	ClusterID string
	NodeID    image.BrokerID
	Clock     env.Clock
	Logger    *slog.Logger
}

type server struct {
	cfg       Config
	node      *quorum.Node
	api       controllerpb.BrokerApiClient
	log       *loglimit.Logger
	snapshots snapshots
	// newest is the last translation. Brokers that have caught up request the same entries.
	newest atomic.Pointer[translation]

	mu sync.Mutex
	// notices contains the refusals that the next Fetch response delivers to the log of each broker.
	notices map[int32]*controllerpb.Error
}

// APIs returns the handlers for the brokers of a controller. Their versions are those of Kafka 4.0 to 4.4.
func APIs(n *quorum.Node, cfg Config) []kafka.API {
	s := &server{
		cfg: cfg, node: n, api: controllerpb.NewBrokerApiClient(n.Local()),
		log: loglimit.New(cfg.Logger, cfg.Clock.Now, refusalInterval), notices: map[int32]*controllerpb.Error{},
	}
	return []kafka.API{
		api(kmsg.Fetch, 17, 18, s.fetch),
		api(kmsg.FetchSnapshot, 1, 1, s.fetchSnapshot),
		api(kmsg.BrokerRegistration, 4, 4, s.register),
		api(kmsg.BrokerHeartbeat, 1, 2, s.heartbeat),
		api(kmsg.AlterPartition, 3, 3, s.alterPartition),
		api(kmsg.AllocateProducerIDs, 0, 0, s.allocateProducerIDs),
		api(kmsg.AssignReplicasToDirs, 0, 0, s.assignReplicasToDirs),
	}
}

func api[Q kmsg.Request, R kmsg.Response](key kmsg.Key, min, max int16, serve func(context.Context, Q) (R, error)) kafka.API {
	return kafka.API{Key: key, Min: min, Max: max, Serve: func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		return serve(ctx, req.(Q))
	}}
}

// logRefusal logs why a request of a broker was refused. It reports whether it has written a line.
func (s *server) logRefusal(ctx context.Context, broker int32, why *controllerpb.Error) bool {
	repeated, ok := s.log.Allow(fmt.Sprint(broker, why.GetCode()))
	if ok {
		s.cfg.Logger.Warn("refused a broker of Apache Kafka", "broker", broker, "principal", security.CallerOf(ctx).Principal,
			"code", why.GetCode().KafkaName(), "why", why.GetMessage(), "repeated", repeated)
	}
	return ok
}

// explain writes the reason of a refusal to the logs of the controller and of the broker, and returns err. It skips errors
// that a repeated request avoids.
func (s *server) explain(ctx context.Context, broker int32, err error) error {
	var refused *controllerpb.RefusedError
	if !errors.As(err, &refused) || refused.Err.GetCode().Retriable() || !s.logRefusal(ctx, broker, refused.Err) {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.notices) < noticesMax {
		s.notices[broker] = refused.Err
	}
	return err
}

// takeNotice returns and removes the refusal that waits for a broker, or nil.
func (s *server) takeNotice(broker int32) *controllerpb.Error {
	s.mu.Lock()
	defer s.mu.Unlock()
	why := s.notices[broker]
	delete(s.notices, broker)
	return why
}
