package client_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/alterpartition"
	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/client"
	"github.com/quorate/quorate/quorum/env"
	"github.com/quorate/quorate/quorum/env/envtest"
)

var (
	_ func(*client.Client) alterpartition.Controller = alterpartition.Via
	_ func(*client.Client) metadata.Open             = metadata.Via
)

const address = "controller:9093"

// controller is always active. Its only topic has the name of the forwarded principal.
type controller struct {
	controllerpb.UnimplementedReaderApiServer
	controllerpb.UnimplementedOperatorApiServer
}

func (controller) NodeStatus(context.Context, *controllerpb.NodeStatusRequest) (*controllerpb.NodeStatusResponse, error) {
	return &controllerpb.NodeStatusResponse{NodeId: 7, State: "active", ActiveController: &controllerpb.ActiveController{NodeId: 7, Address: address, ControllerEpoch: 1}}, nil
}

func (controller) CreateTopics(ctx context.Context, _ *controllerpb.CreateTopicsRequest) (*controllerpb.CreateTopicsResponse, error) {
	principal, err := client.ForwardedPrincipal(ctx)
	return &controllerpb.CreateTopicsResponse{Topics: []*controllerpb.CreatableTopicResult{{Name: principal}}}, err
}

// serve starts a controller. wrap and options add TLS.
func serve(t *testing.T, wrap func(net.Listener) net.Listener, options []grpc.ServerOption) env.Network {
	network := envtest.NewNetwork()
	t.Cleanup(network.Close)
	l, err := network.Host("controller").Listen(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(options...)
	controllerpb.RegisterReaderApiServer(server, controller{})
	controllerpb.RegisterOperatorApiServer(server, controller{})
	go func() { _ = server.Serve(wrap(l)) }()
	t.Cleanup(server.Stop)
	return network.Host("client")
}

// forward returns the principal that the controller receives.
func forward(t *testing.T, network env.Network, config *tls.Config, principal string) (string, error) {
	c, err := client.New(client.Config{Network: network, Controllers: []string{address}, TLS: config})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(client.WithPrincipal(t.Context(), principal), 5*time.Second)
	defer cancel()
	response, err := controllerpb.NewOperatorApiClient(c).CreateTopics(ctx, &controllerpb.CreateTopicsRequest{})
	if err != nil {
		return "", err
	}
	return response.GetTopics()[0].GetName(), nil
}

func TestPrincipalIsForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var counts client.Connections
		network := serve(t, func(l net.Listener) net.Listener { return counts.Count(l, nil) }, client.ServerOptions(nil))
		for principal, want := range map[string]string{"": "", "User:alice": "User:alice", "bob": "User:bob", "ANONYMOUS": "User:ANONYMOUS"} {
			if got, err := forward(t, network, nil, principal); got != want || err != nil {
				t.Errorf("%q arrives as %q, %v; want %q", principal, got, err, want)
			}
		}
	})
}

func TestTLSVerifiesTheController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := certstest.New(t, "kEvmTNkLQ0uWqJ3bE5p2xA")
		pem := ca.NewPair(t, certs.Request{Name: "controller", Hosts: []string{"controller"}}).KeystorePEM()
		pair, err := tls.X509KeyPair(pem, pem)
		if err != nil {
			t.Fatal(err)
		}
		server := &tls.Config{Certificates: []tls.Certificate{pair}}
		var counts client.Connections
		network := serve(t, func(l net.Listener) net.Listener { return counts.Count(l, server) }, client.ServerOptions(server))
		trusted := x509.NewCertPool()
		trusted.AppendCertsFromPEM(ca.CertificatePEM())

		if _, err := forward(t, network, &tls.Config{RootCAs: trusted}, ""); err != nil {
			t.Errorf("with the CA: %v", err)
		}
		synctest.Wait()
		if counts.Open() != 0 || counts.Foreign() != 0 {
			t.Errorf("%v open and %v foreign connections, want none", counts.Open(), counts.Foreign())
		}
		for reason, config := range map[string]*tls.Config{
			"unknown authority": {RootCAs: x509.NewCertPool()},
			"not other":         {RootCAs: trusted, ServerName: "other"},
		} {
			if _, err := forward(t, network, config, ""); !errors.Is(err, client.ErrNoController) || !strings.Contains(err.Error(), reason) {
				t.Errorf("got %v, want ErrNoController with %q", err, reason)
			}
		}
	})
}

func TestInvalidConfigIsRefused(t *testing.T) {
	for field, config := range map[string]client.Config{
		"Controllers":       {},
		"Dial":              {Controllers: []string{address}, Network: env.OS("").Network, Dial: new(net.Dialer).DialContext},
		"TLS":               {Controllers: []string{address}, TLS: &tls.Config{}, Files: client.Files{CA: "ca.pem", Certificate: "me.pem"}},
		"Files.CA":          {Controllers: []string{address}, Files: client.Files{Certificate: "me.pem"}},
		"Files.Certificate": {Controllers: []string{address}, Files: client.Files{CA: "ca.pem"}},
	} {
		if _, err := client.New(config); err == nil || !strings.Contains(err.Error(), field) || config.Validate() == nil {
			t.Errorf("got %v, want an error about %s", err, field)
		}
	}
}
