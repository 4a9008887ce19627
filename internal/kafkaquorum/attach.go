package kafkaquorum

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/forward"
	"github.com/quorate/quorate/internal/kafkabrokers"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum"
)

// shutdownMax limits how long a stopping controller waits for pending requests. It has already handed over its role.
const shutdownMax = time.Second

// Config configures the Kafka protocol of a controller.
type Config struct {
	ClusterID string
	NodeID    image.BrokerID
	// Controllers contains the GRPC addresses of some controllers, at least one.
	Controllers []string
	// Kafka contains the limits, the authorizer and the audit log.
	Kafka kafka.Config
	// TLS is the store of the GRPC listener, or nil.
	TLS *certs.Store
	// SASL is nil if the principal of a client comes from its certificate.
	SASL *sasl.Config
	// Metrics may be nil.
	Metrics *kafka.Metrics
	Env     *env.Env
	Logger  *slog.Logger
}

// Attach makes a controller serve Kafka's protocol while it runs. It must be called before Run.
func Attach(n *quorum.Node, cfg Config) {
	cfg.Kafka.ShutdownMax = shutdownMax
	n.Share(func(ctx context.Context, l net.Listener) (err error) {
		defer l.Close()
		listener := kafka.Listener{Listener: l, Name: "GRPC", TLS: cfg.TLS}
		if cfg.SASL != nil {
			if listener.SASL, err = sasl.Open(ctx, *cfg.SASL, cfg.Env, cfg.Logger); err != nil {
				return err
			}
		}
		peers, err := client.New(client.Config{Network: cfg.Env.Network, TLS: cfg.TLS, Controllers: cfg.Controllers, ClusterID: cfg.ClusterID})
		if err != nil {
			return err
		}
		backend := kafka.Backend{
			Metadata: view{n, &cfg}, Settings: n.Setting, Admin: newAdmin(n, &cfg, peers),
			Controller: &kafka.Controller{
				Active: n.ActiveController, HasLoaded: hasLoaded(n),
				APIs: kafkabrokers.APIs(n, kafkabrokers.Config{ClusterID: cfg.ClusterID, NodeID: cfg.NodeID, Clock: cfg.Env.Clock, Logger: cfg.Logger}),
			},
		}
		return errors.Join(kafka.NewServer(cfg.Kafka, backend, cfg.Env.Clock, cfg.Logger, cfg.Metrics).Run(ctx, listener), peers.Close())
	})
}

// hasLoaded returns a function that reports whether a controller is ready, or was ready at an earlier call.
func hasLoaded(n *quorum.Node) func() bool {
	var loaded atomic.Bool
	return func() bool {
		if ready, _ := n.Ready(); ready {
			loaded.Store(true)
		}
		return loaded.Load()
	}
}

// newAdmin returns the backend for changes. They stay in the process, because a controller's certificate does not permit
// it to act for a client. The description of the quorum comes from the active controller.
func newAdmin(n *quorum.Node, cfg *Config, peers *client.Client) *forward.Admin {
	return &forward.Admin{
		ID: cfg.NodeID, Operator: controllerpb.NewOperatorApiClient(n.Local()), Reader: controllerpb.NewReaderApiClient(peers),
		Newest: n.Metadata, Now: cfg.Env.Now,
		Connect: func(node certs.Target, address string) (grpc.ClientConnInterface, error) {
			return peers.ConnTo(node, address)
		},
		Applied: func(ctx context.Context, offset image.MetadataOffset) error {
			_, err := n.Wait(ctx, &controllerpb.WaitMetadataRequest{MetadataOffset: int64(offset)})
			return err
		},
	}
}

// view implements [kafka.Metadata].
type view struct {
	n   *quorum.Node
	cfg *Config
}

func (v view) Image() *image.Image      { return v.n.Metadata() }
func (v view) BrokerID() image.BrokerID { return v.cfg.NodeID }
func (v view) ClusterID() string        { return v.cfg.ClusterID }
