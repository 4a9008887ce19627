package broker

import (
	"context"
	"errors"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection"

	"github.com/quorate/quorate/internal/reader"
	"github.com/quorate/quorate/internal/security/gate"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// server is the gRPC server behind the GRPC listener. It serves the replica fetches of other brokers, reads of the
// broker's metadata and logs, health checks and reflection.
type server struct {
	grpc   *grpc.Server
	health *health.Server
}

func (b *Broker) gate() gate.Gate {
	return gate.Gate{TLS: b.cfg.TLS, Authorizer: b.cfg.Authorizer, Audit: b.cfg.Audit, Panics: b.cfg.Panics, Image: b.newest.Image}
}

func newServer(source reader.Source, register func(grpc.ServiceRegistrar), g gate.Gate) *server {
	s := &server{grpc: grpc.NewServer(append(g.ServerOptions(), grpc.WaitForHandlers(true))...), health: health.NewServer()}
	controllerpb.RegisterReaderApiServer(s.grpc, reader.New(source))
	register(s.grpc)
	healthpb.RegisterHealthServer(s.grpc, s.health)
	s.health.SetServingStatus("", healthpb.HealthCheckResponse_NOT_SERVING)
	reflection.Register(s.grpc)
	return s
}

// setReady sets the status that health checks return.
func (s *server) setReady(ready bool) {
	status := healthpb.HealthCheckResponse_NOT_SERVING
	if ready {
		status = healthpb.HealthCheckResponse_SERVING
	}
	s.health.SetServingStatus("", status)
}

// run serves requests until ctx ends. Then it interrupts all streams and waiting requests. Their callers continue with
// another broker.
func (s *server) run(ctx context.Context, ln net.Listener) error {
	stop := context.AfterFunc(ctx, s.grpc.Stop)
	defer stop()
	err := s.grpc.Serve(ln)
	if errors.Is(err, grpc.ErrServerStopped) || ctx.Err() != nil {
		return nil
	}
	return err
}
