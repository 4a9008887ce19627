package inspect

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/secret"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Errors of [Kafka.Connect].
var (
	ErrNoBroker      = errors.New("no broker is in service")
	ErrNoCredentials = errors.New("every listener for Kafka clients needs a password or TLS")
)

// Login is the name and the password of a user. The zero value means none.
type Login struct {
	User     string
	Password secret.Secret
}

// Kafka holds the means by which a reader reaches the listeners for Kafka clients.
type Kafka struct {
	Network env.Network
	// TLS is nil if the reader cannot use TLS.
	TLS   *certs.Store
	Login Login
}

// Connect returns a client for the unfenced brokers of the default pool. It selects the most secure listener for which k has credentials.
// The caller must close the client.
func (k Kafka) Connect(ctx context.Context, brokers []*controllerpb.BrokerDescription, options ...kgo.Opt) (*kgo.Client, error) {
	brokers = slices.DeleteFunc(slices.Clone(brokers), func(b *controllerpb.BrokerDescription) bool {
		return b.GetRegistration().GetFenced() || b.GetRegistration().GetPool() != ""
	})
	if len(brokers) == 0 {
		return nil, ErrNoBroker
	}
	var seeds []string
	var useTLS, useSASL bool
	for _, protocol := range []string{"SASL_SSL", "SSL", "SASL_PLAINTEXT", "PLAINTEXT"} {
		needsTLS, needsSASL := strings.HasSuffix(protocol, "SSL"), strings.HasPrefix(protocol, "SASL")
		// While a listener is added in a rolling restart, only the old one reaches all brokers.
		if found := addresses(brokers, protocol); len(found) > len(seeds) && (!needsTLS || !k.TLS.DialsPlain()) && (!needsSASL || k.Login.User != "") {
			seeds, useTLS, useSASL = found, needsTLS, needsSASL
		}
	}
	if len(seeds) == 0 {
		return nil, ErrNoCredentials
	}
	network := k.Network
	if useTLS {
		network = k.TLS.Network(network, certs.AnyHost)
	}
	options = append(slices.Clone(options), kgo.SeedBrokers(seeds...), kgo.DisableClientMetrics(),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return network.Dial(ctx, address) }))
	if !useSASL {
		return kgo.NewClient(options...)
	}
	return logIn(ctx, k.Login.mechanisms(useTLS), options)
}

// addresses returns one address of each broker that has a client listener with a security protocol.
func addresses(brokers []*controllerpb.BrokerDescription, protocol string) (out []string) {
	for _, b := range brokers {
		listeners := slices.DeleteFunc(slices.Clone(b.GetRegistration().GetListeners()), func(l *metadatapb.Listener) bool {
			return cmp.Or(l.GetSecurityProtocol(), "PLAINTEXT") != protocol
		})
		if address := image.ClientAddress(listeners); address != "" {
			out = append(out, address)
		}
	}
	return out
}

// mechanisms returns the SASL mechanisms for a password, the strongest first. PLAIN sends the password, so it needs TLS.
func (l Login) mechanisms(withTLS bool) []sasl.Mechanism {
	auth := scram.Auth{User: l.User, Pass: string(l.Password.Reveal())}
	out := []sasl.Mechanism{auth.AsSha512Mechanism(), auth.AsSha256Mechanism()}
	if withTLS {
		out = append(out, plain.Auth{User: auth.User, Pass: auth.Pass}.AsMechanism())
	}
	return out
}

// logIn returns a client with the first mechanism that works. The metadata does not contain the mechanisms of a listener.
func logIn(ctx context.Context, mechanisms []sasl.Mechanism, options []kgo.Opt) (*kgo.Client, error) {
	refusal := kerr.UnsupportedSaslMechanism
	for _, m := range mechanisms {
		client, err := kgo.NewClient(append(options, kgo.SASL(m))...)
		if err != nil {
			return nil, err
		}
		switch err := client.Ping(ctx); {
		case errors.Is(err, kerr.SaslAuthenticationFailed):
			refusal = kerr.SaslAuthenticationFailed
		case !errors.Is(err, kerr.UnsupportedSaslMechanism):
			return client, nil // the caller's requests retry after other errors
		}
		client.Close()
	}
	return nil, refusal
}
